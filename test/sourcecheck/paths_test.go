package sourcecheck

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func leavesCheckout(directory, relative string) bool {
	return !path.IsAbs(relative) && strings.HasPrefix(path.Join(directory, relative)+"/", "../")
}

// constantPath evaluates literals, package-level names, + and Join. Every other expression becomes the element "_".
func constantPath(expression ast.Expr, globals map[string]ast.Expr) string {
	switch e := expression.(type) {
	case *ast.BasicLit:
		value, _ := stringValue(e)
		return value
	case *ast.Ident:
		if value, ok := globals[e.Name]; ok {
			return constantPath(value, globals)
		}
	case *ast.BinaryExpr:
		return constantPath(e.X, globals) + constantPath(e.Y, globals)
	case *ast.CallExpr:
		if name := types.ExprString(e.Fun); name == "filepath.Join" || name == "path.Join" {
			var elements []string
			for _, argument := range e.Args {
				elements = append(elements, constantPath(argument, globals))
			}
			return strings.Join(elements, "/")
		}
	}
	return "_"
}

func globalsOf(files []*ast.File) map[string]ast.Expr {
	globals := map[string]ast.Expr{}
	for _, file := range files {
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && (group.Tok == token.CONST || group.Tok == token.VAR) {
				for _, spec := range group.Specs {
					for i, value := range spec.(*ast.ValueSpec).Values {
						globals[spec.(*ast.ValueSpec).Names[i].Name] = value
					}
				}
			}
		}
	}
	return globals
}

// outsidePathsInGo resolves paths against the package's directory, in which its tests run.
func (s *tree) outsidePathsInGo() (found []string) {
	for directory, files := range s.packages {
		globals := globalsOf(files)
		for _, file := range files {
			ast.Inspect(file, func(node ast.Node) bool {
				expression, ok := node.(ast.Expr)
				if _, isName := node.(*ast.Ident); !ok || isName {
					return true
				}
				value := constantPath(expression, globals)
				if strings.HasPrefix(value, "../") && leavesCheckout(directory, value) {
					found = append(found, fmt.Sprintf("%s: %s", s.position(node), value))
				}
				return value == "_"
			})
		}
	}
	return found
}

var (
	// scriptPath matches a change of directory, or a path that begins in a parent of the working directory, the checkout or the script's directory.
	scriptPath = regexp.MustCompile(`(?:\bcd|-C) ([\w/-]+|\$\(\w+\))|(\$\(dirname "\$0"\)/|\$\(CURDIR\)/|\$PWD/|^|[\s"'=(,])(\.\.(?:/[\w.-]+)*)(?:$|[\s"'/),])`)
	script     = regexp.MustCompile(`^(Makefile|\.ci/.*|.*\.(mk|sh))$`)
)

// outsidePathsInScripts assumes that each line starts in the checkout's root, unless the script changes to its own directory.
func (s *tree) outsidePathsInScripts() (found []string) {
	for name, text := range s.texts {
		if !script.MatchString(name) {
			continue
		}
		start := "."
		if strings.Contains(text, `cd "$(dirname "$0")"`) {
			start = path.Dir(name)
		}
		for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
			if strings.Contains(line, "ln -s") {
				continue // The target is relative to the link.
			}
			directory := start
			for _, match := range scriptPath.FindAllStringSubmatch(line, -1) {
				if strings.HasPrefix(match[1], "$") {
					break // The directory is in a variable.
				}
				base := directory
				switch {
				case match[1] != "":
					directory = path.Join(directory, match[1])
					continue
				case strings.Contains(match[2], "dirname"):
					base = path.Dir(name)
				case strings.Contains(match[2], "CURDIR"):
					base = "."
				}
				if leavesCheckout(base, match[3]) {
					found = append(found, name+": "+match[3])
				}
			}
		}
	}
	return found
}

func (s *tree) outsidePaths() []string {
	return slices.Sorted(slices.Values(append(s.outsidePathsInGo(), s.outsidePathsInScripts()...)))
}

// A commit must test the same inputs on every machine.
func TestNoPathLeavesTheCheckout(t *testing.T) {
	for _, found := range checkout(t).outsidePaths() {
		t.Errorf("%s is outside the checkout. Take the path from a flag or a variable that is empty by default.", found)
	}
}

func TestPathsThatLeaveTheCheckoutAreFound(t *testing.T) {
	for _, c := range []struct {
		file, content string
		want          int
	}{
		{"a/b/c_test.go", `package c; const root = "../.."; var d = filepath.Join(root, "..", "inputs")`, 1},
		{"a/b/c_test.go", `package c; const root = "../.."; func f() { open(root + "/../inputs/" + name) }`, 1},
		{"a/b/c_test.go", `package c; func f() { open("../../../inputs") }`, 1},
		{"a/b/c_test.go", `package c; const root = "../.."; var d = filepath.Join(root, "bin", name)`, 0},
		{"make/a.mk", `inputs = $(wildcard ../inputs/$(1))`, 1},
		{"make/a.mk", `inputs = $(CURDIR)/../inputs`, 1},
		{"make/a.mk", "\tcd a/b && \\\n\tgo build -o ../../bin/ ./...", 0},
		{"make/a.mk", "\tgo build -C $(MODULE) -o ../../bin/c .", 0},
		{"a/b.sh", `cd "$(dirname "$0")/.."`, 0},
		{"a/b.sh", `cat "$(dirname "$0")/../../inputs"`, 1},
	} {
		if got := exampleTree(t, map[string]string{c.file: c.content}).outsidePaths(); len(got) != c.want {
			t.Errorf("%s: found %q, want %d paths", c.content, got, c.want)
		}
	}
}
