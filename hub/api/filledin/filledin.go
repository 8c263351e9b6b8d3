// Package filledin tells what the hub's API server has filled into a template from what a person
// wrote. Field managers cannot: a client that does not apply on the server owns the defaults, too.
// So the hub compares each request with the object that it has become, and notes the difference.
package filledin

import (
	"reflect"
	"strconv"
	"strings"

	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// Annotation holds a template's Fields as JSON.
const Annotation = "tripod.dev/filled-in"

// Fields are values by their JSON pointer. A field counts as filled in only while it has that
// value, so a note that is out of date hides nothing that a person has changed.
type Fields map[string]any

// Of reads an object's annotations; nil if they have no Fields.
func Of(annotations map[string]string) Fields {
	var fields map[string]any
	if text := annotations[Annotation]; text == "" || utiljson.Unmarshal([]byte(text), &fields) != nil {
		return nil
	}
	return fields
}

// RemoveFrom leaves of an object what was declared.
func (f Fields) RemoveFrom(object map[string]any) {
	for pointer, filled := range f {
		var parent, value any = nil, object
		var name string
		for token := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
			parent, name = value, unescape.Replace(token)
			value = child(parent, name)
		}
		if fields, ok := parent.(map[string]any); ok && reflect.DeepEqual(value, filled) {
			delete(fields, name)
		}
	}
}

var escape, unescape = strings.NewReplacer("~", "~0", "/", "~1"), strings.NewReplacer("~1", "/", "~0", "~")

func child(parent any, name string) any {
	switch p := parent.(type) {
	case map[string]any:
		return p[name]
	case []any:
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(p) {
			return p[i]
		}
	}
	return nil
}
