package term

import (
	"time"

	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/hub/fleetstate"
)

// These types have moved.
//
// Deprecated: use the names on the right.
type (
	ApplicationState = fleetstate.ApplicationState
	Clock            = fleetstate.Clock
	Committed        = fleetstate.Committed
	CopyKey          = fleetstate.CopyKey
	Leases           = fleetstate.Leases
	Observation      = fleetstate.Observation
	Observations     = fleetstate.Observations
	Place            = fleetstate.Place
	Pledgers         = fleetstate.Pledgers
	Reader           = fleetstate.Reader
	RoleTable        = fleetstate.RoleTable
	Terms            = fleetstate.Terms
)

// These constants have moved.
//
// Deprecated: use the names on the right.
const (
	DefaultPrefix = fleetstate.DefaultPrefix
)

// Monotonic has moved.
//
// Deprecated: use fleetstate.Monotonic.
func Monotonic() Clock {
	return fleetstate.Monotonic()
}

// NewCommitted has moved.
//
// Deprecated: use fleetstate.NewCommitted.
func NewCommitted(reader Reader, prefix string, clock Clock, pledgers Pledgers) *Committed {
	return fleetstate.NewCommitted(reader, prefix, clock, pledgers)
}

// NewLeases has moved.
//
// Deprecated: use fleetstate.NewLeases.
func NewLeases(config lease.Config, clock Clock) *Leases {
	return fleetstate.NewLeases(config, clock)
}

// NewObservations has moved.
//
// Deprecated: use fleetstate.NewObservations.
func NewObservations(late time.Duration, clock Clock) *Observations {
	return fleetstate.NewObservations(late, clock)
}
