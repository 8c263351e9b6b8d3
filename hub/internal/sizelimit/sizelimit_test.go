package sizelimit

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/crds"
)

func limitedKinds(t *testing.T) []*apiextensionsv1.CustomResourceDefinition {
	all, err := crds.All()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(all, func(crd *apiextensionsv1.CustomResourceDefinition) bool {
		return slices.Contains(Exempt, crd.Spec.Names.Plural)
	})
}

func TestEveryStringListAndMapOfASpecHasALimit(t *testing.T) {
	for _, crd := range limitedKinds(t) {
		if _, unbounded := For(crd); len(unbounded) > 0 {
			t.Errorf("the fields %q of %s have no limit. Add the marker MaxLength, MaxItems or MaxProperties, or an entry to bySuffix", unbounded, crd.Name)
		}
	}
}

func TestNewUnboundedFieldsAreFound(t *testing.T) {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := yaml.Unmarshal([]byte(`spec: {versions: [{schema: {openAPIV3Schema: {properties: {spec: {properties: {
  count: {type: integer}, name: {type: string, maxLength: 63}, text: {type: string}, raw: {type: object, x-kubernetes-preserve-unknown-fields: true},
  list: {type: array, items: {type: string}}, map: {type: object, additionalProperties: {type: string}}}}}}}}]}`), crd); err != nil {
		t.Fatal(err)
	}
	_, got := For(crd)
	if diff := cmp.Diff([]string{"spec.list", "spec.list[]", "spec.map", "spec.map{}", "spec.raw", "spec.text"}, got); diff != "" {
		t.Error(diff)
	}
}

// objectWith returns an object whose only field has a pattern and a size.
func objectWith(pattern string, u unit, size int) map[string]any {
	var value any
	switch u {
	case characters:
		value = strings.Repeat("界", size)
	case quantity:
		value = strings.Repeat("1", size)
	case listEntries:
		value = make([]any, size)
	case mapEntries:
		entries := map[string]any{}
		for i := range size {
			entries[fmt.Sprint(i)] = nil
		}
		value = entries
	case jsonBytes:
		value = map[string]any{"a": strings.Repeat("x", size-len(`{"a":""}`))}
	}
	for _, step := range slices.Backward(strings.Split(strings.NewReplacer("[]", ".[]", "{}", ".key").Replace(pattern), ".")) {
		if step == "[]" {
			value = []any{value}
		} else {
			value = map[string]any{step: value}
		}
	}
	return value.(map[string]any)
}

func TestEveryLimitIsExactAndSparesStoredObjects(t *testing.T) {
	for _, crd := range limitedKinds(t) {
		limits, _ := For(crd)
		for pattern, l := range limits {
			sized := func(excess int) map[string]any { return objectWith(pattern, l.unit, l.max+excess) }
			path := strings.NewReplacer("[]", "[0]", "{}", "[key]").Replace(pattern)
			for name, c := range map[string]struct {
				object, stored map[string]any
				refused        bool
			}{
				"at the limit": {sized(0), nil, false}, "above the limit": {sized(1), nil, true}, "growing beyond the limit": {sized(1), sized(0), true},
				"unchanged": {sized(2), sized(2), false}, "shrinking": {sized(1), sized(2), false}, "growing further": {sized(2), sized(1), true},
			} {
				if problem := limits.Check(c.object, c.stored); (problem != nil) != c.refused || c.refused && problem.Field != path {
					t.Errorf("%s %s, %s: got %v", crd.Name, pattern, name, problem)
				}
			}
		}
	}
}

func TestKeysExponentsAndSectionsAreLimited(t *testing.T) {
	limits, large := Limits{"spec.hard": {7, mapEntries}, "spec.hard{}": {maxTokenLength, quantity}}, strings.Repeat("x", maxSectionBytes)
	hard := func(key, value string) map[string]any {
		return map[string]any{"spec": map[string]any{"hard": map[string]any{key: value}}}
	}
	for name, c := range map[string]struct {
		object, stored map[string]any
		refusedField   string
	}{
		"a long key":                  {hard(strings.Repeat("k", maxKeyLength+1), "1"), nil, "spec.hard"},
		"a large exponent":            {hard("pods", "1e-999999999"), nil, "spec.hard[pods]"},
		"a usual exponent":            {hard("pods", "1E+012"), nil, ""},
		"a large spec":                {map[string]any{"spec": large}, hard("pods", "1"), "spec"},
		"a large status":              {map[string]any{"status": large}, nil, "status"},
		"an edit of a too large spec": {map[string]any{"spec": large + "x"}, map[string]any{"spec": large}, ""},
	} {
		problem := limits.Check(c.object, c.stored)
		if (problem == nil) != (c.refusedField == "") || problem != nil && (problem.Field != c.refusedField || len(problem.Error()) > 200) {
			t.Errorf("%s: got %.200v", name, problem)
		}
	}
}
