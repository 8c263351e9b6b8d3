// Package ownership keeps released names compiling.
//
// Deprecated: the rule is an implementation detail of the agent and the hub.
package ownership

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	moved "tripod.dev/tripod/internal/ownership"
)

// These types are aliases.
type (
	Act      = moved.Act
	Decision = moved.Decision
	Facts    = moved.Facts
	Fleet    = moved.Fleet
	Order    = moved.Order
	Owner    = moved.Owner
	Permit   = moved.Permit
)

// These constants are aliases.
const (
	Adopt         = moved.Adopt
	Adopted       = moved.Adopted
	Apply         = moved.Apply
	Bury          = moved.Bury
	BuryWithData  = moved.BuryWithData
	Create        = moved.Create
	Delete        = moved.Delete
	Done          = moved.Done
	FleetOther    = moved.FleetOther
	FleetOurs     = moved.FleetOurs
	FleetUnknown  = moved.FleetUnknown
	Leave         = moved.Leave
	Nobody        = moved.Nobody
	PermitAnybody = moved.PermitAnybody
	PermitNobody  = moved.PermitNobody
	PermitUs      = moved.PermitUs
	Place         = moved.Place
	Refuse        = moved.Refuse
	SomebodyElse  = moved.SomebodyElse
	Tripod        = moved.Tripod
)

// Decide forwards to the implementation.
func Decide(order Order, f *Facts) Decision {
	return moved.Decide(order, f)
}

// Read forwards to the implementation.
func Read(live *unstructured.Unstructured, fleet string) *Facts {
	return moved.Read(live, fleet)
}
