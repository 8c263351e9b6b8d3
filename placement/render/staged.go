package render

import (
	"crypto/sha256"
	"encoding/json"
	"maps"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Declared returns a copy of a template without the fields that the hub has filled in.
func Declared(template *unstructured.Unstructured) *unstructured.Unstructured {
	return declared(template)
}

// Fingerprint differs between two versions of a template if the change needs a release. A change of the replica
// count or of the status needs none.
func Fingerprint(template *unstructured.Unstructured) string {
	text, _ := json.Marshal(WithReplicas(declared(template), 0).Object) // it was read from JSON
	sum := sha256.Sum256(append(text, template.GetUID()...))
	return string(sum[:])
}

// WithReplicas returns a shallow copy of a template with another replica count, or the template if it has no count.
func WithReplicas(template *unstructured.Unstructured, replicas int32) *unstructured.Unstructured {
	spec, _ := template.Object["spec"].(map[string]any)
	if _, scaled := spec["replicas"].(int64); !scaled {
		return template
	}
	object, spec := maps.Clone(template.Object), maps.Clone(spec)
	object["spec"], spec["replicas"] = spec, int64(replicas)
	return &unstructured.Unstructured{Object: object}
}
