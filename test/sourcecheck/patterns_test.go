package sourcecheck

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
)

// searchFunctions maps the standard library's search functions to the index of the argument that they search for.
var searchFunctions = map[string]int{
	"strings.Contains": 1, "strings.Count": 1, "strings.Cut": 1, "strings.CutPrefix": 1, "strings.CutSuffix": 1,
	"strings.HasPrefix": 1, "strings.HasSuffix": 1, "strings.Index": 1, "strings.LastIndex": 1,
	"bytes.Contains": 1, "bytes.Count": 1, "bytes.HasPrefix": 1, "bytes.HasSuffix": 1,
	"regexp.Compile": 0, "regexp.Match": 0, "regexp.MatchString": 0, "regexp.MustCompile": 0,
}

// parameter is a parameter of a function or method. Methods of different types that share a name are not told apart.
type parameter struct {
	function string
	index    int
	variadic bool
}

// patternFinder finds the string literals that a package searches for in other text. It follows them through
// local variables, tables of cases and the package's own helpers. It goes by names, because type checking takes minutes.
type patternFinder struct {
	literals   map[*ast.BasicLit]bool
	parameters map[parameter]bool
}

func findPatterns(files []*ast.File) []*ast.BasicLit {
	finder := patternFinder{map[*ast.BasicLit]bool{}, map[parameter]bool{}}
	var scopes []*scope
	for _, file := range files {
		for _, declaration := range file.Decls {
			scopes = append(scopes, newScope(declaration))
		}
	}
	for known := -1; known < len(finder.parameters); {
		known = len(finder.parameters)
		for _, s := range scopes {
			for _, node := range s.uses {
				for _, pattern := range finder.patternsOf(node) {
					finder.follow(s, pattern, map[ast.Expr]bool{})
				}
			}
		}
	}
	return slices.SortedFunc(maps.Keys(finder.literals), func(a, b *ast.BasicLit) int { return int(a.Pos() - b.Pos()) })
}

// patternsOf returns the expressions that a call searches for, or that a comparison expects as a message.
func (f patternFinder) patternsOf(node ast.Expr) (patterns []ast.Expr) {
	switch e := node.(type) {
	case *ast.BinaryExpr:
		if call, ok := e.X.(*ast.CallExpr); lastName(e.X) == "Message" || ok && lastName(call.Fun) == "Error" {
			return []ast.Expr{e.Y}
		}
	case *ast.CallExpr:
		if index, ok := searchFunctions[types.ExprString(e.Fun)]; ok && index < len(e.Args) {
			return e.Args[index : index+1]
		}
		for index, argument := range e.Args {
			if f.parameters[parameter{lastName(e.Fun), index, true}] {
				return append(patterns, e.Args[index:]...)
			}
			if f.parameters[parameter{lastName(e.Fun), index, false}] {
				patterns = append(patterns, argument)
			}
		}
	}
	return patterns
}

// follow records the literals and parameters from which a pattern is built.
func (f patternFinder) follow(s *scope, pattern ast.Expr, visited map[ast.Expr]bool) {
	if visited[pattern] {
		return
	}
	visited[pattern] = true
	var parts []ast.Expr
	switch e := pattern.(type) {
	case *ast.BasicLit:
		f.literals[e] = true
	case *ast.Ident:
		if p, ok := s.parameters[e.Name]; ok {
			f.parameters[p] = true
		}
		parts = s.values[e.Name]
	case *ast.SelectorExpr:
		parts = s.values["."+e.Sel.Name]
	case *ast.BinaryExpr:
		parts = []ast.Expr{e.X, e.Y}
	case *ast.CompositeLit:
		parts = e.Elts
	case *ast.CallExpr:
		if slices.Contains([]string{"[]byte", "append", "fmt.Sprintf", "regexp.QuoteMeta"}, types.ExprString(e.Fun)) {
			parts = e.Args
		}
	}
	for _, part := range parts {
		f.follow(s, part, visited)
	}
}

// scope is one top-level declaration.
type scope struct {
	// uses has the calls and comparisons.
	uses       []ast.Expr
	parameters map[string]parameter
	// values has the expressions that are assigned to each variable, and to each field under the key ".name".
	values map[string][]ast.Expr
}

func newScope(declaration ast.Decl) *scope {
	s := &scope{parameters: map[string]parameter{}, values: map[string][]ast.Expr{}}
	for node := range ast.Preorder(declaration) {
		switch n := node.(type) {
		case *ast.CallExpr:
			s.uses = append(s.uses, n)
		case *ast.BinaryExpr:
			if n.Op == token.EQL || n.Op == token.NEQ {
				s.uses = append(s.uses, n)
			}
		case *ast.FuncDecl:
			s.addParameters(n.Name.Name, n.Type)
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				s.assign(n.Lhs[i], value)
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				s.assign(n.Names[i], value)
			}
		case *ast.RangeStmt:
			s.addRange(n)
		case *ast.CompositeLit:
			s.addTable(n)
		}
	}
	return s
}

func (s *scope) assign(variable, value ast.Expr) {
	name, ok := variable.(*ast.Ident)
	if !ok {
		return
	}
	s.values[name.Name] = append(s.values[name.Name], value)
	if function, ok := value.(*ast.FuncLit); ok {
		s.addParameters(name.Name, function.Type)
	}
}

func (s *scope) addParameters(function string, signature *ast.FuncType) {
	index := 0
	for _, field := range signature.Params.List {
		_, variadic := field.Type.(*ast.Ellipsis)
		for _, name := range field.Names {
			s.parameters[name.Name] = parameter{function, index, variadic}
			index++
		}
	}
}

func (s *scope) addRange(loop *ast.RangeStmt) {
	s.assign(loop.Value, loop.X)
	for _, collection := range append([]ast.Expr{loop.X}, s.values[lastName(loop.X)]...) {
		if literal, ok := collection.(*ast.CompositeLit); ok {
			for _, element := range literal.Elts {
				if pair, ok := element.(*ast.KeyValueExpr); ok {
					s.assign(loop.Key, pair.Key)
					s.assign(loop.Value, pair.Value)
				}
			}
		}
	}
}

// addTable records the fields of a slice or map of anonymous structs.
func (s *scope) addTable(table *ast.CompositeLit) {
	var fields []string
	if table.Type != nil {
		for node := range ast.Preorder(table.Type) {
			if field, ok := node.(*ast.Field); ok {
				for _, name := range field.Names {
					fields = append(fields, name.Name)
				}
			}
		}
	}
	for _, element := range table.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			element = pair.Value
		}
		row, ok := element.(*ast.CompositeLit)
		for i := 0; ok && i < min(len(row.Elts), len(fields)); i++ {
			name, value := fields[i], row.Elts[i]
			if pair, keyed := value.(*ast.KeyValueExpr); keyed {
				name, value = lastName(pair.Key), pair.Value
			}
			s.values["."+name] = append(s.values["."+name], value)
		}
	}
}
