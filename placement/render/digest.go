package render

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Policy is a digest of all that Render reads of a placement's spec.
func Policy(spec *v1alpha1.PlacementSpec) string {
	text, _ := json.Marshal([]any{spec.Overrides, spec.WhenRemoved}) // it was read from JSON
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// Content is a digest of a template that stays the same when the hub writes the template's status.
// Only a kind with a spec is given a status, so of another kind the resource version tells.
func Content(template *unstructured.Unstructured) uint64 {
	text := []byte(template.GetResourceVersion())
	if spec, has := template.Object["spec"].(map[string]any); has {
		content := maps.Clone(template.Object)
		content["metadata"], content["status"] = []any{template.GetGeneration(), template.GetLabels(), template.GetAnnotations()}, nil
		content["spec"] = withoutDummy(spec)
		text, _ = json.Marshal(content) // it was read from JSON
	}
	sum := sha256.Sum256(append(text, template.GetUID()...))
	return binary.BigEndian.Uint64(sum[:])
}

// Versions is a digest of a set of templates in their versions. The zero value is the empty set's.
type Versions uint64

// Toggle adds a template to the set, or takes it out again.
func (v *Versions) Toggle(template *unstructured.Unstructured) { *v ^= Versions(Content(template)) }

func (v Versions) String() string { return strconv.FormatUint(uint64(v), 16) }
