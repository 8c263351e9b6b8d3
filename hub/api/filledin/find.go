package filledin

import (
	"reflect"
	"strconv"
)

// Write is one request and what it has made.
type Write struct {
	// Object is the result, with its defaults.
	Object map[string]any
	// Said is the manifest of the request, or its patch, in which null takes a field back.
	Said map[string]any
	// Before is what was declared until now, if Said is only a part; else nil.
	Before map[string]any
	// Default returns a manifest as the server would fill it in.
	Default func(map[string]any) (map[string]any, error)
}

// Find returns what the server has filled in. A field is left out of the declared ones only if
// the server's defaults bring it back, so the declared object always means the same as Object.
func (w Write) Find() (Fields, error) {
	declared, _ := mentioned(w.Object, w.Said, w.Before).(map[string]any)
	for {
		fields := Fields{}
		fields.collect("", w.Object, declared)
		if len(fields) == 0 {
			return nil, nil
		}
		restored, err := w.Default(declared)
		if err != nil {
			return nil, err
		}
		if !addMissing(declared, restored, w.Object) {
			return fields, nil
		}
	}
}

// mentioned is the part of value that was said now or declared before. Lists keep their length.
func mentioned(value, said, before any) any {
	switch v := value.(type) {
	case map[string]any:
		part := map[string]any{}
		saidFields, _ := said.(map[string]any)
		for name, field := range v {
			if now, named := saidFields[name]; now != nil || !named && child(before, name) != nil {
				part[name] = mentioned(field, now, child(before, name))
			}
		}
		return part
	case []any:
		part := make([]any, len(v))
		for i := range v {
			part[i] = mentioned(v[i], child(said, strconv.Itoa(i)), child(before, strconv.Itoa(i)))
		}
		return part
	}
	return value
}

// addMissing declares the fields that the defaults have not restored, and says whether there were
// any. A field with parts is added empty: the next round sees which parts the defaults make.
func addMissing(declared, restored, whole any) (added bool) {
	switch w := whole.(type) {
	case map[string]any:
		fields := declared.(map[string]any)
		for name, field := range w {
			if _, has := fields[name]; has {
				added = addMissing(fields[name], child(restored, name), field) || added
			} else if !reflect.DeepEqual(child(restored, name), field) {
				fields[name], added = mentioned(field, nil, nil), true
			}
		}
	case []any:
		for i := range w {
			added = addMissing(declared.([]any)[i], child(restored, strconv.Itoa(i)), w[i]) || added
		}
	}
	return added
}

func (f Fields) collect(pointer string, whole, declared any) {
	switch w := whole.(type) {
	case map[string]any:
		for name, field := range w {
			if part := child(declared, name); part != nil {
				f.collect(pointer+"/"+escape.Replace(name), field, part)
			} else if field != nil {
				f[pointer+"/"+escape.Replace(name)] = field
			}
		}
	case []any:
		for i := range w {
			f.collect(pointer+"/"+strconv.Itoa(i), w[i], declared.([]any)[i])
		}
	}
}
