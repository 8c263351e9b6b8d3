package sizelimit

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

var exponent = regexp.MustCompile(`[eE][+-]?0*([0-9]+)$`)

// measurement is one size in an object.
type measurement struct {
	// pattern is the same for the corresponding sizes of all entries of a list or a map.
	pattern   string
	path      *field.Path
	size, max int
	// unit completes the phrase "the limit is 64".
	unit string
}

// Check returns the first field of object that is too large, or nil. The error does not repeat the field's value.
// stored is the previous version of the object, or nil. A field may stay as large as it is there.
func (l Limits) Check(object, stored map[string]any) *field.Error {
	var largestStored map[string]int
	for m := range l.oversized(object) {
		if largestStored == nil {
			largestStored = map[string]int{}
			for old := range l.oversized(stored) {
				largestStored[old.pattern] = max(largestStored[old.pattern], old.size)
			}
		}
		if m.size > largestStored[m.pattern] {
			return m.error()
		}
	}
	// A section that is already too large may grow, so that an oversized field does not block a change of another field.
	for _, section := range []string{"spec", "status"} {
		if size := jsonSize(object[section]); size > maxSectionBytes && jsonSize(stored[section]) <= maxSectionBytes {
			return measurement{path: field.NewPath(section), size: size, max: maxSectionBytes, unit: "bytes"}.error()
		}
	}
	return nil
}

func (m measurement) error() *field.Error {
	problem := field.TooLong(m.path, nil, m.max)
	if m.unit == "entries" {
		problem = field.TooMany(m.path, m.size, m.max)
	} else {
		problem.Detail = fmt.Sprintf("may not be more than %d %s, but has %d", m.max, m.unit, m.size)
	}
	return problem
}

// oversized yields the sizes that exceed their limits. It yields a list or a map before its entries.
func (l Limits) oversized(object map[string]any) iter.Seq[measurement] {
	return func(yield func(measurement) bool) {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if name != "status" && !l.walk(name, field.NewPath(name), object[name], yield) {
				return
			}
		}
	}
}

// walk returns false once yield has done so.
func (l Limits) walk(pattern string, path *field.Path, value any, yield func(measurement) bool) bool {
	limit := l[pattern]
	for _, m := range limit.measure(value) {
		if m.pattern, m.path = pattern+" "+m.unit, path; m.size > m.max && !yield(m) {
			return false
		}
	}
	switch value := value.(type) {
	case []any:
		for i := 0; limit.unit == listEntries && i < len(value); i++ {
			if !l.walk(pattern+"[]", path.Index(i), value[i], yield) {
				return false
			}
		}
	case map[string]any:
		if limit.unit == jsonBytes {
			return true
		}
		for _, key := range slices.Sorted(maps.Keys(value)) {
			childPattern, childPath := pattern+"."+key, path.Child(key)
			if limit.unit == mapEntries {
				childPattern, childPath = pattern+"{}", path.Key(key)
			}
			if !l.walk(childPattern, childPath, value[key], yield) {
				return false
			}
		}
	}
	return true
}

// measure returns nothing for a value of the wrong type, which the CRD's schema refuses.
func (l limit) measure(value any) []measurement {
	text, _ := value.(string)
	switch l.unit {
	case characters:
		return []measurement{{size: utf8.RuneCountInString(text), max: l.max, unit: "characters"}}
	case quantity:
		sizes := []measurement{{size: len(text), max: l.max, unit: "characters"}}
		if found := exponent.FindStringSubmatch(text); found != nil {
			sizes = append(sizes, measurement{size: len(found[1]), max: maxExponentDigits, unit: "digits in the exponent"})
		}
		return sizes
	case listEntries:
		list, _ := value.([]any)
		return []measurement{{size: len(list), max: l.max, unit: "entries"}}
	case mapEntries:
		entries, _ := value.(map[string]any)
		longest := 0
		for key := range entries {
			longest = max(longest, utf8.RuneCountInString(key))
		}
		return []measurement{{size: len(entries), max: l.max, unit: "entries"}, {size: longest, max: maxKeyLength, unit: "characters in a key"}}
	case jsonBytes:
		return []measurement{{size: jsonSize(value), max: l.max, unit: "bytes"}}
	}
	return nil
}

func jsonSize(value any) int {
	text, _ := json.Marshal(value) // The value was decoded from JSON.
	return len(text)
}
