package render

import (
	"crypto/sha256"
	"encoding/json"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/filledin"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/internal/release/workload"
)

// annotationConfigRevision in a pod template makes a change of the pods' configuration replace the pods.
const annotationConfigRevision = "tripod.dev/config-revision"

// OverridesDigest is equal for equal lists of overrides.
func OverridesDigest(overrides []v1alpha1.Override) string {
	if len(overrides) == 0 {
		return ""
	}
	return Policy(&v1alpha1.PlacementSpec{Overrides: overrides})
}

// Fingerprint differs between two versions of a template if the change needs a release. A change of the replica
// count, of an autoscaler's bounds or of the status needs none.
func Fingerprint(template *unstructured.Unstructured) string {
	declared := Declared(template)
	workload.SetBounds(declared, v1alpha1.ReplicaBounds{})
	object := declared.Object
	if _, scaled, _ := Replicas(template); scaled {
		_ = unstructured.SetNestedField(object, int64(0), "spec", "replicas") // spec is a map
	}
	text, _ := json.Marshal(object) // it was read from JSON
	sum := sha256.Sum256(append(text, template.GetUID()...))
	return string(sum[:])
}

// Storable returns a copy of a template without the large fields that rendering does not read.
func Storable(template *unstructured.Unstructured) *unstructured.Unstructured {
	template = template.DeepCopy()
	if delete(template.Object, "status"); filledin.Of(template.GetAnnotations()) != nil { // otherwise rendering reads these
		template.SetManagedFields(nil)
		unstructured.RemoveNestedField(template.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	return template
}

// Replicas returns a template's replica count, whether it has one, and whether the hub has filled it in.
func Replicas(template *unstructured.Unstructured) (replicas int32, scaled, defaulted bool) {
	count, scaled, _ := unstructured.NestedInt64(template.Object, "spec", "replicas")
	return int32(count), scaled, scaled && !workload.DeclaresReplicas(template, count)
}

// WithReplicas returns a copy of a template with another replica count, or the template if it has no count.
func WithReplicas(template *unstructured.Unstructured, replicas int32, defaulted bool) *unstructured.Unstructured {
	if had, scaled, wasDefaulted := Replicas(template); !scaled || had == replicas && wasDefaulted == defaulted {
		return template
	}
	template, filled := template.DeepCopy(), filledin.Fields{}
	maps.Copy(filled, filledin.Of(template.GetAnnotations()))
	if delete(filled, "/spec/replicas"); defaulted {
		filled["/spec/replicas"] = replicas
	}
	// These calls cannot fail, because the values were read from JSON and the parents are maps.
	text, _ := json.Marshal(filled)
	_ = unstructured.SetNestedField(template.Object, string(text), "metadata", "annotations", filledin.Annotation)
	_ = unstructured.SetNestedField(template.Object, int64(replicas), "spec", "replicas")
	return template
}
