package admit

import (
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestADriverRefusesOnlyWhatIsNewlyWrong(t *testing.T) {
	check := newDatasetCheck([]string{"shelf"}, func(d *v1alpha1.Dataset) field.ErrorList {
		return catalog.EachParameter(d, func(name, _ string) error {
			if name != "size" {
				return errors.New("shelf knows only size")
			}
			return nil
		})
	})
	with := func(names ...string) runtime.Object {
		parameters := map[string]any{}
		for _, name := range names {
			parameters[name] = "1"
		}
		return &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"driver": "shelf",
			"members": []any{map[string]any{"cluster": "north-1", "parameters": parameters}}}}}
	}
	for name, c := range map[string]struct {
		stored, asked runtime.Object
		want          string
	}{
		"a known parameter is admitted":     {asked: with("size")},
		"an unknown one is named":           {asked: with("colour"), want: "spec.members[0].parameters[colour]"},
		"one that is stored already passes": {stored: with("colour"), asked: with("colour", "size")},
		"and excuses no other":              {stored: with("colour"), asked: with("colour", "weight"), want: "[weight]"},
	} {
		err := check.Validate(t.Context(), admission.NewAttributesRecord(c.asked, c.stored, v1alpha1.GroupVersion.WithKind("Dataset"), "pay", "db",
			v1alpha1.GroupVersion.WithResource("datasets"), "", admission.Update, nil, false, nil), nil)
		if (err == nil) != (c.want == "") || err != nil && (!apierrors.IsInvalid(err) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
