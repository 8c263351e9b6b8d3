package sourcecheck

import (
	"go/ast"
	"maps"
	"strings"
	"testing"
)

const (
	maxMethods = 20
	// These two limits may only fall.
	maxLargeTypes       = 68
	maxMethodsOfLargest = 82
)

// methodCounts counts the methods of each type of the product. A wrapper, which is a struct that only embeds another type of
// its package, shares all of that type's state, so its methods count for that type.
func methodCounts(source *tree) map[string]int {
	counts := map[string]int{}
	for directory, files := range source.packages {
		if strings.HasPrefix(directory, "test/") || directory == "failover/sim" {
			continue
		}
		own, wraps := map[string]int{}, map[string]string{}
		for _, file := range files {
			if ast.IsGenerated(file) || strings.HasSuffix(source.position(file).Filename, "_test.go") {
				continue
			}
			ast.Inspect(file, func(node ast.Node) bool {
				if f, ok := node.(*ast.FuncDecl); ok && f.Recv != nil {
					own[localType(f.Recv.List[0].Type)]++
				} else if spec, ok := node.(*ast.TypeSpec); ok {
					if s, ok := spec.Type.(*ast.StructType); ok && s.Fields.NumFields() == 1 && s.Fields.List[0].Names == nil {
						wraps[spec.Name.Name] = localType(s.Fields.List[0].Type)
					}
				}
				return true
			})
		}
		for name, count := range own {
			for wraps[name] != "" {
				name = wraps[name]
			}
			counts[directory+"."+name] += count
		}
	}
	return counts
}

// localType is empty for a type of another package.
func localType(expression ast.Expr) string {
	switch e := expression.(type) {
	case *ast.StarExpr:
		return localType(e.X)
	case *ast.IndexExpr:
		return localType(e.X)
	case *ast.IndexListExpr:
		return localType(e.X)
	case *ast.Ident:
		return e.Name
	}
	return ""
}

func TestLargeTypesDoNotGrow(t *testing.T) {
	large := methodCounts(checkout(t))
	maps.DeleteFunc(large, func(_ string, count int) bool { return count <= maxMethods })
	if len(large) > maxLargeTypes {
		t.Errorf("%d types have more than %d methods, and the limit is %d. Divide one by the state that it owns: %v", len(large), maxMethods, maxLargeTypes, large)
	}
	for name, count := range large {
		if count > maxMethodsOfLargest {
			t.Errorf("%s has %d methods with its wrappers, and the limit is %d", name, count, maxMethodsOfLargest)
		}
	}
}

func TestAWrapperCountsForTheTypeThatItWraps(t *testing.T) {
	got := methodCounts(exampleTree(t, map[string]string{
		"a/a.go": "package a; type A struct{ x int }; type W struct{ *A }; type P struct{ *A; y int }; func (A) a() {}; func (*W) w() {}; func (P) p() {}",
	}))
	if want := map[string]int{"a.A": 2, "a.P": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
