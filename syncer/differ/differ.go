// Package differ compares JSON values.
package differ

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// Paths names the fields below path that differ, without their values, which may be secret.
func Paths(path string, before, after any) []string {
	if reflect.DeepEqual(before, after) {
		return nil
	}
	var out []string
	switch b := before.(type) {
	case map[string]any:
		if a, ok := after.(map[string]any); ok {
			all := maps.Clone(b)
			maps.Copy(all, a)
			for _, key := range slices.Sorted(maps.Keys(all)) {
				out = append(out, Paths(path+"."+key, b[key], a[key])...)
			}
			return out
		}
	case []any:
		if a, ok := after.([]any); ok && len(a) == len(b) {
			for i := range a {
				out = append(out, Paths(fmt.Sprintf("%s[%d]", path, i), b[i], a[i])...)
			}
			return out
		}
	}
	return []string{path}
}
