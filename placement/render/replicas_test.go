package render

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/filledin"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestReplicasThatAreLeftOut(t *testing.T) {
	const applied = "kubectl.kubernetes.io/last-applied-configuration"
	for name, test := range map[string]struct {
		annotation, value string
		share             *int32
		want              any
	}{
		"are the cluster's":                  {filledin.Annotation, `{"/spec/replicas":1}`, nil, nil},
		"also where the one replica runs":    {filledin.Annotation, `{"/spec/replicas":1}`, new(int32(1)), nil},
		"do not multiply when divided":       {filledin.Annotation, `{"/spec/replicas":1}`, new(int32(0)), int64(0)},
		"differ from a 1 that was written":   {filledin.Annotation, `{"/spec/paused":false}`, nil, int64(1)},
		"are known of an older hub's object": {applied, `{"spec":{}}`, nil, nil},
		"and so is its 1 that was written":   {applied, `{"spec":{"replicas":1}}`, nil, int64(1)},
	} {
		template := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "spec": map[string]any{"replicas": int64(1)}}}
		template.SetAnnotations(map[string]string{test.annotation: test.value})
		object, err := Render(template, Target{Share: v1alpha1.PlacementDecision{Replicas: test.share}})
		if err != nil {
			t.Fatal(err)
		}
		if got, _, _ := unstructured.NestedFieldNoCopy(object.Object, "spec", "replicas"); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
