package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	tree "go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// DecodeYAML fills the struct that into points to, by its JSON tags. The error names the line
// of every unknown field and of every value of the wrong form, and what was expected there.
func DecodeYAML(text []byte, into any) error {
	var document, second tree.Node
	documents := tree.NewDecoder(bytes.NewReader(text))
	if err := documents.Decode(&document); err != nil && !errors.Is(err, io.EOF) {
		return cmp.Or(badCharacter(text), fmt.Errorf("%w: check the indentation, quotes and brackets there", err))
	}
	if documents.Decode(&second) == nil && second.Content[0].Tag != "!!null" {
		return fmt.Errorf("line %d begins a second YAML document, but only one is allowed: remove the ---", second.Line)
	}
	err := yaml.UnmarshalStrict(text, into)
	if err == nil || len(document.Content) == 0 {
		return err
	}
	return cmp.Or(errors.Join(badCharacter(text), mistakes(document.Content[0], reflect.TypeOf(into), "")), err)
}

// badCharacter finds the first character that looks right in an editor, and is not.
func badCharacter(text []byte) error {
	for i, line := range strings.Split(string(text), "\n") {
		switch {
		case !utf8.ValidString(line) || strings.Contains(line, "\x00"):
			return fmt.Errorf("line %d is not UTF-8: save the file as UTF-8", i+1)
		case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
			return fmt.Errorf("line %d is indented with a tab, which YAML does not allow. Use spaces", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("line %d is a Markdown code fence: remove it", i+1)
		case strings.Contains(line, "\u00a0"):
			return fmt.Errorf("line %d has a no-break space: type a plain space", i+1)
		}
	}
	return nil
}

// mistakes compares the node at path with the type that it is to fill.
func mistakes(node *tree.Node, t reflect.Type, path string) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var found []error
	switch scalar := reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()); {
	case node.Kind == tree.AliasNode:
	case node.Kind == tree.MappingNode && t.Kind() == reflect.Struct && !scalar:
		names := fieldNames(t)
		for pair := range slices.Chunk(node.Content, 2) {
			key, at := pair[0], strings.TrimPrefix(path+"."+pair[0].Value, ".")
			if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, key.Value) }); i >= 0 {
				found = append(found, mistakes(pair[1], t.Field(i).Type, at))
			} else if key.Tag != "!!merge" {
				found = append(found, fmt.Errorf("line %d: unknown field %q, expected one of %s", key.Line, at, strings.Join(names, ", ")))
			}
		}
	case node.Kind == tree.SequenceNode && t.Kind() == reflect.Slice:
		for i, item := range node.Content {
			found = append(found, mistakes(item, t.Elem(), fmt.Sprintf("%s[%d]", path, i)))
		}
	default:
		// The value is not shown: a file that was named by mistake may hold a secret.
		if value, err := tree.Marshal(node); err == nil && yaml.Unmarshal(value, reflect.New(t).Interface()) != nil {
			return fmt.Errorf("line %d: %s must be %s", node.Line, cmp.Or(path, "the file"), form(t))
		}
	}
	return errors.Join(found...)
}

func fieldNames(t reflect.Type) []string {
	names := make([]string, t.NumField())
	for i := range names {
		names[i], _, _ = strings.Cut(t.Field(i).Tag.Get("json"), ",")
	}
	return names
}

// form says how a value of a type is written.
func form(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[resource.Quantity]():
		return "a size without a space or a B, such as 8Gi or 500Mi"
	case t == reflect.TypeFor[metav1.Duration]():
		return "a duration in h, m or s, such as 72h or 30m"
	case t.Kind() == reflect.Struct:
		return "a mapping (FIELD: VALUE) of " + strings.Join(fieldNames(t), ", ")
	case t.Kind() == reflect.Slice:
		return "a list, such as [a, b]"
	case t.Kind() == reflect.Bool:
		return "true or false, without quotes"
	case reflect.Zero(t).CanInt():
		return "a whole number without unit, separator or quotes, such as 1000"
	}
	return "a " + t.Kind().String()
}
