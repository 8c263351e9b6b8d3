// Package sourcecheck checks rules about the repository's own source that no linter knows. `make precheck` runs it.
package sourcecheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
)

// tree is the source of a checkout. Paths are relative to its root.
type tree struct {
	positions *token.FileSet
	// packages has the Go files by directory, tests included.
	packages map[string][]*ast.File
	// texts has the content of scripts, makefiles, manifests and C files by path.
	texts map[string]string
}

var (
	skippedDirectory = regexp.MustCompile(`^(\.git|_.*|bin|test/released/[0-9a-f]{7}|.*/(node_modules|\.build|dist|testdata))$`)
	textFile         = regexp.MustCompile(`^(Makefile|\.ci/.*|.*\.(mk|sh|yaml|tpl|c|sql))$`)
)

func readTree(files fs.FS) (*tree, error) {
	source := &tree{positions: token.NewFileSet(), packages: map[string][]*ast.File{}, texts: map[string]string{}}
	return source, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		isGo := strings.HasSuffix(name, ".go")
		switch {
		case err != nil:
			return err
		case entry.IsDir() && skippedDirectory.MatchString(name):
			return fs.SkipDir
		case entry.IsDir() || !isGo && !textFile.MatchString(name):
			return nil
		}
		content, err := fs.ReadFile(files, name)
		if err != nil || !isGo {
			source.texts[name] = string(content)
			return err
		}
		file, err := parser.ParseFile(source.positions, name, content, parser.SkipObjectResolution|parser.ParseComments)
		source.packages[path.Dir(name)] = append(source.packages[path.Dir(name)], file)
		return err
	})
}

var readCheckout = sync.OnceValues(func() (*tree, error) { return readTree(os.DirFS("../..")) })

func checkout(t *testing.T) *tree {
	t.Helper()
	source, err := readCheckout()
	if err != nil {
		t.Fatal(err)
	}
	return source
}

func exampleTree(t *testing.T, contents map[string]string) *tree {
	t.Helper()
	files := fstest.MapFS{}
	for name, content := range contents {
		files[name] = &fstest.MapFile{Data: []byte(content)}
	}
	source, err := readTree(files)
	if err != nil {
		t.Fatal(err)
	}
	return source
}

func (s *tree) position(node ast.Node) token.Position { return s.positions.Position(node.Pos()) }

// stringValue returns the value of a string literal, and false for any other node.
func stringValue(node ast.Node) (string, bool) {
	literal, ok := node.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	value, err := strconv.Unquote(literal.Value)
	return value, err == nil
}

// lastName returns f for the expressions f and x.f, and an empty string for any other.
func lastName(expression ast.Expr) string {
	switch e := expression.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
