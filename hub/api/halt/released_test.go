package halt

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/test/released"
)

// A workload that a released agent has stopped must start again as it was declared.
func TestReleasedStoppedWorkload(t *testing.T) {
	declared := func() *unstructured.Unstructured {
		return &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": map[string]any{"name": "storefront"},
			"spec": map[string]any{"replicas": int64(3), "persistentVolumeClaimRetentionPolicy": map[string]any{"whenScaled": "Delete"}},
		}}
	}
	released.SampleObject(t, "tripod-agent-stopped-workload.yaml", func(*testing.T) *unstructured.Unstructured {
		workload := declared()
		Stop(workload, "standby")
		Stop(workload, "volumes")
		return workload
	}, func(t *testing.T, stored *unstructured.Unstructured) {
		Release(stored, "standby")
		Release(stored, "volumes")
		if diff := cmp.Diff(declared(), stored); diff != "" {
			t.Errorf("the workload starts with other values (-want +got):\n%s", diff)
		}
	})
}
