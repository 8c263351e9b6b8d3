package workload

import (
	"bytes"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/filledin"
)

// DeclaresReplicas is false if the hub has filled in the replica count n, which an autoscaler in the cluster may then set.
// For a template that an older hub has stored, it reads kubectl's annotation and the managed fields.
func DeclaresReplicas(obj *unstructured.Unstructured, n int64) bool {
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
