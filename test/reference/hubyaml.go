package main

import (
	"cmp"
	"go/ast"
	"path"
	"reflect"
	"strings"
)

const modulePrefix = "tripod.dev/tripod/"

// configTypes has the names that the page uses for Go types.
var configTypes = map[string]string{
	"bool": "boolean", "int": "integer", "int32": "integer", "int64": "integer", "uint32": "integer", "float64": "number",
	"Duration": "duration", "Quantity": "quantity", "RawMessage": "object",
}

func writeHubConfig(p *page, code *source) error {
	p.text("This page lists the fields of `hub.yaml`, the file that configures one hub member. The member refuses to start if the file has an unknown field.")
	p.text("A duration is written as `90s` or `72h`, and a quantity as `8Gi`. In a field's path, `[]` stands for an item of a list.")
	p.table("Field", "Type", "Description")
	file, config := code.findStruct("hub", "Config")
	writeConfigFields(p, code, "", file, config)
	return nil
}

func writeConfigFields(p *page, code *source, prefix string, file sourceFile, parent *ast.StructType) {
	// Comments use the Go names of fields. The first word of a comment and names with several capitals are replaced.
	keys := map[string]string{}
	for _, field := range parent.Fields.List {
		if key := jsonKey(field); key != "" {
			keys[field.Names[0].Name] = key
		}
	}
	var comment string
	for _, field := range parent.Fields.List {
		key := jsonKey(field)
		if key == "" {
			continue
		}
		name := field.Names[0].Name
		if own := field.Doc.Text() + field.Comment.Text(); own != "" || !strings.Contains(comment, name) {
			comment = own
		}
		description := identifier.ReplaceAllStringFunc(comment, func(word string) string {
			if strings.HasPrefix(comment, word+" ") || word[1:] != strings.ToLower(word[1:]) && word != strings.ToUpper(word) {
				return cmp.Or(spans(keys[word]), word)
			}
			return word
		})
		kind, suffix, element := unwrap(field.Type)
		nestedFile, nested := code.findStruct(packageOf(file, element), lastName(element))
		if nested != nil {
			kind += "object"
		} else {
			kind += cmp.Or(configTypes[lastName(element)], lastName(element))
		}
		p.row(spans(prefix+key), kind, p.required(prefix+key, cmp.Or(code.descriptions.Config[prefix+key], description)))
		if nested != nil {
			writeConfigFields(p, code, prefix+key+suffix+".", nestedFile, nested)
		}
	}
}

func jsonKey(field *ast.Field) string {
	if field.Tag == nil || len(field.Names) == 0 {
		return ""
	}
	key, _, _ := strings.Cut(reflect.StructTag(literal(field.Tag)).Get("json"), ",")
	return strings.TrimPrefix(key, "-")
}

// unwrap separates a pointer, list or map from the type of its elements.
func unwrap(e ast.Expr) (kind, suffix string, element ast.Expr) {
	switch e := e.(type) {
	case *ast.StarExpr:
		return unwrap(e.X)
	case *ast.ArrayType:
		return "list of ", "[]", e.Elt
	case *ast.MapType:
		return "map of ", ".*", e.Value
	}
	return "", "", e
}

// packageOf returns the directory of the package that declares a type which the file names.
func packageOf(file sourceFile, typeName ast.Expr) string {
	qualified, ok := typeName.(*ast.SelectorExpr)
	if !ok {
		return file.directory
	}
	for _, spec := range file.Imports {
		imported := literal(spec.Path)
		if name := lastName(qualified.X); path.Base(imported) == name || spec.Name != nil && spec.Name.Name == name {
			return strings.TrimPrefix(imported, modulePrefix)
		}
	}
	return ""
}

func (s *source) findStruct(directory, name string) (sourceFile, *ast.StructType) {
	for _, file := range s.files {
		if file.directory != directory {
			continue
		}
		for node := range ast.Preorder(file.File) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == name {
				fields, _ := spec.Type.(*ast.StructType)
				return file, fields
			}
		}
	}
	return sourceFile{}, nil
}
