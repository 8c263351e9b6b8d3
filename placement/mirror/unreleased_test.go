package mirror

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestAFailedReleaseIsClearedBeforeTheClustersReport(t *testing.T) {
	template := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "Deployment"}}
	template.SetGeneration(2)
	for _, failed := range []bool{true, false} {
		status := Unreleased(template, nil, false, failed, "")
		if template.Object["status"] = status; ShowsFailedRelease(template) != failed || (number(status, "observedGeneration") == 2) != failed {
			t.Errorf("failed: %t, status: %v", failed, status)
		}
	}
}
