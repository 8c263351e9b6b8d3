// Package desired renders, on every hub member, what each cluster should run:
// template and committed decision make the manifests on the fly, and nothing is
// stored per cluster (decision record 0004).
package desired

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Config of a Renderer.
type Config struct {
	// Catalog is the member's.
	Catalog *catalog.Catalog
	// Incarnation of the hub now.
	Incarnation func() uint64
	Log         *slog.Logger
	// Deprecated: a change is sent at once, so this delay is ignored.
	Settle time.Duration
}

// Validate says what is missing.
func (c Config) Validate() error {
	if c.Catalog == nil || c.Incarnation == nil {
		return errors.New("internal error: the hub's manifest renderer was started with an incomplete configuration. Report this bug")
	}
	return nil
}

// Renderer streams desired states. It is safe for concurrent use.
type Renderer struct {
	config  Config
	catalog *catalog.Catalog
}

// New returns a Renderer.
func New(config Config) (*Renderer, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Log == nil {
		config.Log = slog.Default()
	}
	return &Renderer{config: config, catalog: config.Catalog}, nil
}

// State is all orders of a cluster, by what this member knows now. It is complete unless an
// order is in doubt.
func (r *Renderer) State(cluster string) *agentv1.DesiredState { return r.ordersOf(cluster).state() }

// WholeState is State as Watch tells it.
func (r *Renderer) WholeState(cluster string) *agentv1.DesiredState {
	o := r.ordersOf(cluster)
	o.stamp = o.stampWhole()
	return o.state()
}

func (o *orders) state() *agentv1.DesiredState {
	state := o.header()
	for id := range o.all() {
		order, sure := o.of(id)
		delta.Add(state, order)
		state.Complete = state.Complete && sure
	}
	return sorted(state)
}

func sorted(state *agentv1.DesiredState) *agentv1.DesiredState {
	slices.SortFunc(state.Objects, delta.ByKey)
	slices.SortFunc(state.Burials, delta.ByKey)
	slices.SortFunc(state.Left, delta.ByKey)
	return state
}
