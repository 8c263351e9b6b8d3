package render

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestDeclaringOrOmittingReplicasNeedsNoRelease(t *testing.T) {
	original := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "spec": map[string]any{"replicas": int64(20)}}}
	template := original
	for _, defaulted := range []bool{true, false} {
		template = WithReplicas(template, 1, defaulted)
		manifest, err := Render(template, Target{})
		if err != nil {
			t.Fatal(err)
		}
		if _, scaled, _ := Replicas(manifest); scaled == defaulted || Fingerprint(template) != Fingerprint(original) {
			t.Errorf("defaulted: %t. The fingerprint has changed, or this manifest is wrong: %v", defaulted, manifest)
		}
	}
}
