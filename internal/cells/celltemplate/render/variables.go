package render

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const namePattern = `[A-Za-z_][-A-Za-z0-9_]*`

var (
	variableName = regexp.MustCompile(`^` + namePattern + `$`)
	// A reference has its name in the first group if it is numeric, and otherwise in the second.
	reference = regexp.MustCompile(`\$\{\{(` + namePattern + `)\}\}|\$\{(` + namePattern + `)\}`)
)

// variables are those of one cell.
type variables struct {
	values map[string]string
	// cells tell a value that this cell has omitted from a shell variable.
	cells []v1alpha1.Cell
}

func variablesOf(k *v1alpha1.KeySpace, instance v1alpha1.CellInstance) (variables, error) {
	values := map[string]string{}
	for name, start := range k.Spec.Template.Counters {
		values[name] = strconv.FormatInt(int64(start)+int64(instance.Index), 10)
	}
	maps.Copy(values, k.Cell(instance.Name).Values)
	builtIn := map[string]string{"cell": instance.Name, "index": strconv.Itoa(int(instance.Index)), "home": instance.Home}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		source := "spec.template.counters"
		if _, set := k.Cell(instance.Name).Values[name]; set {
			source = "the values of cell " + instance.Name
		}
		if _, reserved := builtIn[name]; reserved {
			return variables{}, fmt.Errorf("%q is not a valid variable name in %s, because a built-in variable has that name. Choose another name", name, source)
		}
		if !variableName.MatchString(name) {
			return variables{}, fmt.Errorf("%q is not a valid variable name in %s. Begin with a letter, and use only letters, digits, - and _", name, source)
		}
	}
	maps.Copy(values, builtIn)
	return variables{values, k.Spec.Cells}, nil
}

// expand replaces the references in decoded JSON. A value can therefore never change the structure of a manifest.
func (v variables) expand(value any) (_ any, err error) {
	switch value := value.(type) {
	case string:
		return v.expandScalar(value)
	case []any:
		out := make([]any, len(value))
		for i := range value {
			if out[i], err = v.expand(value[i]); err != nil {
				return nil, err
			}
		}
		return out, nil
	case map[string]any:
		out := make(map[string]any, len(value))
		for _, key := range slices.Sorted(maps.Keys(value)) {
			name, err := v.expandText(key)
			if err != nil {
				return nil, err
			}
			if _, duplicate := out[name]; duplicate {
				return nil, fmt.Errorf("has the key %q twice in one map: rename one of them", name)
			}
			if out[name], err = v.expand(value[key]); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return value, nil
}

func (v variables) expandScalar(text string) (any, error) {
	if match := reference.FindStringSubmatch(text); match != nil && match[0] == text {
		if value, declared := v.values[match[1]]; declared {
			number, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("uses the integer variable %s, but its value %q is not an integer. Correct the value, or write ${%s} for text",
					text, value, match[1])
			}
			return number, nil
		}
	}
	return v.expandText(text)
}

func (v variables) expandText(text string) (_ string, err error) {
	text = reference.ReplaceAllStringFunc(text, func(found string) string {
		match := reference.FindStringSubmatch(found)
		name := cmp.Or(match[1], match[2])
		value, declared := v.values[name]
		switch {
		case declared && match[1] == "":
			return value
		case declared:
			err = fmt.Errorf("uses the integer variable %s inside a string: write ${%s} there", found, name)
		case slices.ContainsFunc(v.cells, func(c v1alpha1.Cell) bool { _, set := c.Values[name]; return set }):
			err = fmt.Errorf("uses the variable %s, which only other cells define: add %s to this cell's values", found, name)
		}
		return found
	})
	return text, err
}
