package standby

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Namespace is what a cluster gets that lacks a namespace of the hub: one that is lent to the
// hub's, with the labels that people have written there, as for a placement.
func Namespace(inHub metav1.Object) *unstructured.Unstructured {
	labels := map[string]string{v1alpha1.LabelHubNamespace: string(inHub.GetUID())}
	for name, value := range inHub.GetLabels() {
		if !strings.HasPrefix(name, v1alpha1.GroupVersion.Group+"/") {
			labels[name] = value
		}
	}
	namespace := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Namespace"}}
	namespace.SetName(inHub.GetName())
	namespace.SetLabels(labels)
	return namespace
}
