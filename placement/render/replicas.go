package render

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/internal/release/workload"
)

// shared gives obj the cluster's share of the template's replicas. A number that the hub has filled
// in is divided as any other, and is left out where a cluster gets all of it.
func shared(obj, template *unstructured.Unstructured, share v1alpha1.PlacementDecision) *unstructured.Unstructured {
	switch n, scaled, _ := unstructured.NestedInt64(template.Object, "spec", "replicas"); {
	case scaled && shareOf(template, share, n) == n && !workload.DeclaresReplicas(template, n):
		unstructured.RemoveNestedField(obj.Object, "spec", "replicas")
	case scaled:
		_ = unstructured.SetNestedField(obj.Object, shareOf(template, share, n), "spec", "replicas") // spec is a map
	}
	applyBounds(obj, share)
	return obj
}

func shareOf(template *unstructured.Unstructured, share v1alpha1.PlacementDecision, all int64) int64 {
	if n := placement.ReplicasFor(share, placement.ReferenceOf(template)); n != nil {
		return int64(*n)
	}
	return all
}

// applyBounds gives a divided autoscaler the cluster's bounds, and leaves its workload's replica count to it. Where the
// bounds are zero, the workload keeps its count of zero, which disables the autoscaler.
func applyBounds(obj *unstructured.Unstructured, share v1alpha1.PlacementDecision) {
	ref := placement.ReferenceOf(obj)
	switch bounds := placement.BoundsFor(share, ref); {
	case bounds == nil:
	case placement.IsAutoscaler(ref):
		_ = unstructured.SetNestedField(obj.Object, int64(max(1, bounds.MinReplicas)), "spec", "minReplicas") // spec is a map
		_ = unstructured.SetNestedField(obj.Object, int64(max(1, bounds.MaxReplicas)), "spec", "maxReplicas")
	case bounds.MaxReplicas > 0:
		unstructured.RemoveNestedField(obj.Object, "spec", "replicas")
	}
}
