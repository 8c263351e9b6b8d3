package render

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// These constants have moved.
//
// Deprecated: use the names on the right.
const (
	AnnotationPlacement = v1alpha1.AnnotationPlacement
	ManagedByTripod     = v1alpha1.ManagedByTripod
)

// Digest identifies the input of a rendering. The order of shares and templates does not matter.
//
// Deprecated: the hub compares the rendered objects instead.
func Digest(overrides []v1alpha1.Override, shares []v1alpha1.PlacementDecision, templates []*unstructured.Unstructured) (string, error) {
	shares = slices.SortedFunc(slices.Values(shares), func(a, b v1alpha1.PlacementDecision) int { return cmp.Compare(a.Cluster, b.Cluster) })
	templates = slices.SortedFunc(slices.Values(templates), func(a, b *unstructured.Unstructured) int {
		return placement.CompareReferences(placement.ReferenceOf(a), placement.ReferenceOf(b))
	})
	for i, template := range templates {
		templates[i] = Declared(template)
	}
	raw, err := json.Marshal([]any{overrides, shares, templates})
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:16]), nil
}
