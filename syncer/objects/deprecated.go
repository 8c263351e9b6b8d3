// Package objects keeps released names compiling.
//
// Deprecated: use tripod.dev/tripod/standby.
package objects

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	moved "tripod.dev/tripod/standby"
)

// These variables are aliases.
var (
	Classes = moved.Classes
)

// These types are aliases.
type (
	Act       = moved.Act
	Deletion  = moved.Deletion
	Hold      = moved.Hold
	Holdings  = moved.Holdings
	Key       = moved.Key
	Selection = moved.Selection
	Site      = moved.Site
	Work      = moved.Work
	World     = moved.World
	Write     = moved.Write
)

// These constants are aliases.
const (
	Bury         = moved.Bury
	Copy         = moved.Copy
	FieldManager = moved.FieldManager
	Holder       = moved.Holder
	Start        = moved.Start
	Stop         = moved.Stop
)

// Content forwards to the implementation.
func Content(o *unstructured.Unstructured) *unstructured.Unstructured {
	return moved.Content(o)
}

// Direct forwards to the implementation.
func Direct(w World) (v1alpha1.StandbyStatus, *Hold) {
	return moved.Direct(w)
}

// Namespace forwards to the implementation.
func Namespace(inHub metav1.Object) *unstructured.Unstructured {
	return moved.Namespace(inHub)
}

// Place forwards to the implementation.
func Place(app *v1alpha1.Application, had *v1alpha1.Dataset) *v1alpha1.Dataset {
	return moved.Place(app, had)
}

// Plan forwards to the implementation.
func Plan(w World) map[string]*Work {
	return moved.Plan(w)
}

// Report forwards to the implementation.
func Report(w World, status *v1alpha1.StandbyStatus, works map[string]*Work, settled func(cluster string) bool) []metav1.Condition {
	return moved.Report(w, status, works, settled)
}

// SelectionOf forwards to the implementation.
func SelectionOf(app *v1alpha1.Application, datasets []*v1alpha1.Dataset) Selection {
	return moved.SelectionOf(app, datasets)
}
