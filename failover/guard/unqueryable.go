package guard

import (
	"context"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Unqueryable does for a standby that accepts no connections what a failover would otherwise ask the database to do.
type Unqueryable interface {
	// State is nil unless such a standby runs or its WAL is served. It may be called at any moment, and does not block.
	State() *agentv1.UnqueryableStandby
	// ServeWAL reads where the stopped standby's WAL ends, and serves that WAL on the database's port until StopServingWAL.
	ServeWAL(ctx context.Context) error
	// StopServingWAL returns when the port is free. It does nothing if no WAL is served.
	StopServingWAL()
}

func (g worker) serveWAL(ctx context.Context) error {
	if err := g.stop(ctx); err != nil {
		return err
	}
	return g.parts.Unqueryable.ServeWAL(ctx)
}
