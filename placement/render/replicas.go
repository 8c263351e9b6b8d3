package render

import (
	"bytes"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/filledin"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// shared gives obj the cluster's share of the template's replicas. A number that the hub has filled
// in is divided as any other, and is left out where a cluster gets all of it.
func shared(obj, template *unstructured.Unstructured, share v1alpha1.PlacementDecision) *unstructured.Unstructured {
	switch n, scaled, _ := unstructured.NestedInt64(template.Object, "spec", "replicas"); {
	case scaled && shareOf(template, share, n) == n && !declaresReplicas(template, n):
		unstructured.RemoveNestedField(obj.Object, "spec", "replicas")
	case scaled:
		_ = unstructured.SetNestedField(obj.Object, shareOf(template, share, n), "spec", "replicas") // spec is a map
	}
	return obj
}

func shareOf(template *unstructured.Unstructured, share v1alpha1.PlacementDecision, all int64) int64 {
	if n := placement.ReplicasFor(share, placement.ReferenceOf(template)); n != nil {
		return int64(*n)
	}
	return all
}

// declaresReplicas is false where the hub has filled the number in: it is then the clusters' own,
// for an autoscaler to set. Of a template that an older hub has stored, kubectl's notes tell.
func declaresReplicas(obj *unstructured.Unstructured, n int64) bool {
	annotations := obj.GetAnnotations()
	if filled := filledin.Of(annotations); filled != nil {
		return filled["/spec/replicas"] != any(n)
	}
	if applied := annotations["kubectl.kubernetes.io/last-applied-configuration"]; n != 1 || applied != "" {
		return n != 1 || strings.Contains(applied, `"replicas":`)
	}
	managers := obj.GetManagedFields()
	return len(managers) == 0 || slices.ContainsFunc(managers, func(m metav1.ManagedFieldsEntry) bool {
		return m.FieldsV1 != nil && bytes.Contains(m.FieldsV1.GetRawBytes(), []byte(`"f:replicas"`))
	})
}
