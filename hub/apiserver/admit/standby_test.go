package admit

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestOnlyNewStandbyApplicationsDefaultToAtMostOnce(t *testing.T) {
	application := func(spec string) runtime.Object {
		if spec == "" {
			return nil
		}
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{kind: Application, spec: "+spec+"}"), o); err != nil {
			t.Fatal(err)
		}
		return o
	}
	const unset, perCluster = "{standby: {}}", "{standby: {cronJobs: PerCluster}}"
	for _, test := range []struct{ before, after, want string }{
		{"", unset, "AtMostOnce"}, {"{}", unset, "AtMostOnce"}, {"", perCluster, "PerCluster"}, {"", "{}", ""},
		{unset, unset, ""}, {perCluster, unset, "PerCluster"}, {"{standby: {cronJobs: AtMostOnce}}", unset, "AtMostOnce"},
	} {
		after := application(test.after)
		err := newStandbyDefaults().Admit(t.Context(), admission.NewAttributesRecord(after, application(test.before), v1alpha1.GroupVersion.WithKind("Application"),
			"shop", "shop", v1alpha1.GroupVersion.WithResource("applications"), "", admission.Update, nil, false, nil), nil)
		if got, _ := standbyOf(after)["cronJobs"].(string); got != test.want || err != nil {
			t.Errorf("%+v: got %q and the error %v", test, got, err)
		}
	}
}
