package render

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Policy is a digest of all that Render reads of a placement's spec.
func Policy(spec *v1alpha1.PlacementSpec) string {
	text, _ := json.Marshal([]any{spec.Overrides, spec.WhenRemoved}) // it was read from JSON
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// Versions is a digest of a set of templates in their versions. The zero value is the empty set's.
type Versions uint64

// Toggle adds a template to the set, or takes it out again.
func (v *Versions) Toggle(template metav1.Object) {
	sum := sha256.Sum256([]byte(string(template.GetUID()) + "/" + template.GetResourceVersion()))
	*v ^= Versions(binary.BigEndian.Uint64(sum[:]))
}

func (v Versions) String() string { return strconv.FormatUint(uint64(v), 16) }
