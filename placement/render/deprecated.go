package render

import "tripod.dev/tripod/hub/api/v1alpha1"

// These constants have moved.
//
// Deprecated: use the names on the right.
const (
	AnnotationPlacement = v1alpha1.AnnotationPlacement
	ManagedByTripod     = v1alpha1.ManagedByTripod
)
