package render

import (
	"crypto/sha256"
	"encoding/json"
	"maps"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/filledin"
)

// Declared returns a copy of a template without the fields that the hub has filled in.
func Declared(template *unstructured.Unstructured) *unstructured.Unstructured {
	return declared(template)
}

// Fingerprint differs between two versions of a template if the change needs a release. A change of the replica
// count or of the status needs none.
func Fingerprint(template *unstructured.Unstructured) string {
	object := declared(template).Object
	if _, scaled, _ := Replicas(template); scaled {
		_ = unstructured.SetNestedField(object, int64(0), "spec", "replicas") // spec is a map
	}
	text, _ := json.Marshal(object) // it was read from JSON
	sum := sha256.Sum256(append(text, template.GetUID()...))
	return string(sum[:])
}

// Replicas returns a template's replica count, whether it has one, and whether the hub has filled it in.
func Replicas(template *unstructured.Unstructured) (replicas int32, scaled, defaulted bool) {
	count, scaled, _ := unstructured.NestedInt64(template.Object, "spec", "replicas")
	return int32(count), scaled, scaled && !declaresReplicas(template, count)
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
