package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"
)

// source is the product's Go code, without tests. It is parsed but not type-checked, which takes about a second.
type source struct {
	root      fs.FS
	positions *token.FileSet
	files     []sourceFile
	constants []constant
	// descriptions is the content of descriptionsFile.
	descriptions struct {
		Conditions map[string]string `json:"conditions"`
		Config     map[string]string `json:"config"`
		Keys       map[string]string `json:"keys"`
		Reasons    map[string]string `json:"reasons"`
	}
}

// descriptionsFile describes what has no comment that suits users. Its entries take precedence over comments.
const descriptionsFile = "test/reference/descriptions.yaml"

type sourceFile struct {
	*ast.File
	directory string
}

// constant is a package-level constant whose value is a string literal.
type constant struct {
	directory, name, typeName, value string
	// comment is the constant's own comment, or a preceding one in its block that names it.
	comment string
}

var skippedDirectories = []string{"bin", "node_modules", "sim", "test", "testdata"}

func parseSource(root fs.FS) (*source, error) {
	s := &source{root: root, positions: token.NewFileSet()}
	return s, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (slices.Contains(skippedDirectories, entry.Name()) || strings.ContainsAny(entry.Name()[:1], "._")):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.Contains(name, ".pb."):
			return nil
		}
		return s.parse(name)
	})
}

func (s *source) parse(name string) error {
	text, err := fs.ReadFile(s.root, name)
	if err != nil {
		return err
	}
	file, err := parser.ParseFile(s.positions, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	s.files = append(s.files, sourceFile{file, path.Dir(name)})
	for _, declaration := range file.Decls {
		if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
			s.addConstants(path.Dir(name), group)
		}
	}
	return nil
}

func (s *source) addConstants(directory string, group *ast.GenDecl) {
	comment := group.Doc.Text()
	for _, spec := range group.Specs {
		spec := spec.(*ast.ValueSpec)
		own := spec.Doc.Text() + spec.Comment.Text()
		if own != "" {
			comment = own
		}
		for i, value := range spec.Values {
			c := constant{directory: directory, name: spec.Names[i].Name, typeName: lastName(spec.Type), value: literal(value)}
			if own != "" || len(group.Specs) == 1 || slices.Contains(identifier.FindAllString(comment, -1), c.name) {
				c.comment = comment
			}
			if c.value != "" {
				s.constants = append(s.constants, c)
			}
		}
	}
}

var identifier = regexp.MustCompile(`\w+`)

// withValues replaces the Go names of a package's constants in a comment with the values that users see.
func (s *source) withValues(directory, comment string) string {
	return identifier.ReplaceAllStringFunc(comment, func(word string) string {
		// A name without an inner capital letter may be an ordinary word, unless the comment starts with it.
		if strings.ToLower(word[1:]) == word[1:] && !strings.HasPrefix(comment, word+" ") {
			return word
		}
		if value := s.constantValue(directory, word); value != "" {
			return spans(value)
		}
		return word
	})
}

func (s *source) constantValue(directory, name string) string {
	for _, c := range s.constants {
		if c.name == name && c.directory == directory {
			return c.value
		}
	}
	return ""
}

func (s *source) readYAML(name string, into any) error {
	text, err := fs.ReadFile(s.root, name)
	if err != nil {
		return err
	}
	return yaml.Unmarshal(text, into)
}

// literal returns the value of a string literal, and "" for any other expression.
func literal(e ast.Expr) string {
	if basic, ok := e.(*ast.BasicLit); ok && basic.Kind == token.STRING {
		value, _ := strconv.Unquote(basic.Value) // the parser has checked the literal
		return value
	}
	return ""
}

// lastName returns Name for the expressions Name and x.Name, and "" for any other.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// function is a declared function, or a function literal that is assigned to a variable.
type function struct {
	parameters []string
	variadic   bool
	body       *ast.BlockStmt
}

// functionsOf returns the functions of a file by name.
func functionsOf(file *ast.File) map[string]function {
	functions := map[string]function{}
	add := func(name string, signature *ast.FuncType, body *ast.BlockStmt) {
		f := function{body: body}
		for _, field := range signature.Params.List {
			_, f.variadic = field.Type.(*ast.Ellipsis)
			for _, parameter := range field.Names {
				f.parameters = append(f.parameters, parameter.Name)
			}
		}
		functions[name] = f
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			add(node.Name.Name, node.Type, node.Body)
		case *ast.AssignStmt:
			if f, ok := node.Rhs[0].(*ast.FuncLit); ok {
				add(lastName(node.Lhs[0]), f.Type, f.Body)
			}
		}
	}
	return functions
}
