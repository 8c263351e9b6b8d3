package placement

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Contains reports whether refs name the object.
//
// Deprecated: use slices.ContainsFunc with SameObject.
func Contains(refs []v1alpha1.TemplateReference, ref v1alpha1.TemplateReference) bool {
	return slices.ContainsFunc(refs, func(r v1alpha1.TemplateReference) bool { return SameObject(r, ref) })
}
