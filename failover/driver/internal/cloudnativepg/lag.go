package cloudnativepg

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sync/singleflight"
	"k8s.io/apimachinery/pkg/util/cache"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

const (
	// largeLagBytes is the lag above which the hub does not start a switchover.
	largeLagBytes = 16 << 20
	// positionTTL removes the positions of former primaries and deleted datasets from the cache.
	positionTTL = 10 * time.Minute
)

// positionCache holds the WAL positions of primaries in other clusters. A replica's agent has to query the primary, because the
// replication user cannot read the positions in pg_stat_replication or pg_stat_wal_receiver.
type positionCache struct {
	positions *cache.Expiring
	queries   singleflight.Group
}

func newPositionCache() *positionCache { return &positionCache{positions: cache.NewExpiring()} }

// get returns the last known position, or 0, and refreshes it in the background for at most sessionTimeout. It never waits, because
// a failover needs fresh observations of the replica while the primary is unreachable.
func (c *positionCache) get(ctx context.Context, key string, query func(context.Context) (wal.LSN, error)) wal.LSN {
	cached, _ := c.positions.Get(key)
	c.queries.DoChan(key, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sessionTimeout)
		defer cancel()
		position, err := query(ctx)
		if err == nil {
			c.positions.Set(key, position, positionTTL)
		}
		return position, err
	})
	position, _ := cached.(wal.LSN)
	return position
}

// sourcePosition queries the member that this replica follows.
func (m *member) sourcePosition(ctx context.Context) (wal.LSN, error) {
	source, err := m.peer(ctx, m.state.Source)
	if err != nil {
		return 0, err
	}
	var flushed string
	if err := source.query(ctx, "SELECT pg_current_wal_flush_lsn()", &flushed); err != nil {
		return 0, err
	}
	return wal.ParseLSN(flushed)
}

// describeLag reports the WAL that a streaming replica has yet to receive and replay, because a switchover blocks writes during both.
func (m *member) describeLag(o *driver.Observation, replica server, primary wal.LSN) {
	reached := replica.replayed
	if m.isDelayed() { // A delayed replica is never the target, and its backlog must not block a switchover to another member.
		reached = replica.flushed
	}
	lag := max(primary, replica.flushed, reached) - reached
	if o.LagBytes = new(int64(lag)); lag > largeLagBytes {
		o.Waits = fmt.Sprintf("is catching up on %s of WAL", humanize.IBytes(uint64(lag)))
	}
}

func (m *member) isDelayed() bool { return m.Text("spec", "replica", "minApplyDelay") != "" }
