package render

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/gate"
	"tripod.dev/tripod/placement"
)

// reduce applies a reduced share. It runs after the overrides, which may set a replica count of their own.
// The setters fail only if spec is not a map, and the cluster rejects such a manifest anyway.
func reduce(obj, template *unstructured.Unstructured, share v1alpha1.PlacementDecision) {
	if share.ReducedToPercent == nil {
		return
	}
	_, scaled, _ := Replicas(template)
	replicas, declared, _ := unstructured.NestedInt64(obj.Object, "spec", "replicas")
	switch ref := placement.ReferenceOf(obj); {
	case placement.IsJob(ref) && obj.GetLabels()[gate.LabelKueueQueue] == "": // Kueue would resume its Jobs.
		_ = unstructured.SetNestedField(obj.Object, true, "spec", "suspend")
	case placement.IsAutoscaler(ref) && !share.Stopped(): // An autoscaler ignores a workload without replicas.
		for _, bound := range []string{"minReplicas", "maxReplicas"} {
			if n, found, _ := unstructured.NestedInt64(obj.Object, "spec", bound); found {
				_ = unstructured.SetNestedField(obj.Object, share.Reduce(n), "spec", bound)
			}
		}
	case declared, scaled && share.Stopped():
		_ = unstructured.SetNestedField(obj.Object, share.Reduce(replicas), "spec", "replicas")
	}
}
