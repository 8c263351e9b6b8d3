package admit

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestOnlyNewDatasetsGetAVerificationSchedule(t *testing.T) {
	dataset := func(spec string) *unstructured.Unstructured {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{kind: Dataset, spec: "+spec+"}"), o); err != nil {
			t.Fatal(err)
		}
		return o
	}
	const weekly = v1alpha1.DefaultVerificationSchedule
	const unset, off, standard = "{driver: mysql}", "{driver: mysql, verification: {}}", "{driver: mysql, verification: {schedule: '" + weekly + "'}}"
	const daily = "{driver: mysql, verification: {schedule: '@daily'}}"
	for _, test := range []struct{ before, after, want string }{
		{"", unset, weekly}, {"", off, ""}, {"", daily, "@daily"}, {"", "{driver: restore}", ""}, {"", "{driver: 7}", ""},
		{unset, unset, ""}, {standard, unset, weekly}, {standard, off, ""}, {daily, unset, ""},
	} {
		var before runtime.Object
		after, operation := dataset(test.after), admission.Create
		if test.before != "" {
			before, operation = dataset(test.before), admission.Update
		}
		err := newVerificationDefaults().Admit(t.Context(), admission.NewAttributesRecord(after, before, v1alpha1.GroupVersion.WithKind("Dataset"),
			"shop", "db", v1alpha1.GroupVersion.WithResource("datasets"), "", operation, nil, false, nil), nil)
		if got, _, _ := unstructured.NestedString(after.Object, "spec", "verification", "schedule"); got != test.want || err != nil {
			t.Errorf("%+v: got %q and the error %v", test, got, err)
		}
	}
}
