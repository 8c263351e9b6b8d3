package cloudnativepg

import (
	"context"
	"fmt"
	"slices"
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
	// sourceTTL removes former primaries and deleted datasets from the cache.
	sourceTTL = 10 * time.Minute
)

// sourceStatus is what a replica's agent has learned from the primary.
type sourceStatus struct {
	flushed wal.LSN
	// problem says why the replica receives no WAL, although it has a WAL receiver.
	problem string
}

// sourceCache holds the status of primaries in other clusters. A replica's agent has to query the primary, because the replication
// user can read neither the positions nor the states in pg_stat_replication and pg_stat_wal_receiver.
type sourceCache struct {
	statuses *cache.Expiring
	queries  singleflight.Group
}

func newSourceCache() *sourceCache { return &sourceCache{statuses: cache.NewExpiring()} }

// get returns the last known status, or the zero value, and refreshes it in the background for at most sessionTimeout. It never
// waits, because a failover needs fresh observations of the replica while the primary is unreachable.
func (c *sourceCache) get(ctx context.Context, key string, query func(context.Context) (sourceStatus, error)) sourceStatus {
	cached, _ := c.statuses.Get(key)
	c.queries.DoChan(key, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sessionTimeout)
		defer cancel()
		status, err := query(ctx)
		if err == nil {
			c.statuses.Set(key, status, sourceTTL)
		}
		return status, err
	})
	status, _ := cached.(sourceStatus)
	return status
}

// observeSource corrects the observation of a replica that has a WAL receiver. The receiver of a replica that has forked from the
// primary waits forever. Such a replica is reported as detached, so that the hub calls Resync, which finds the divergence.
func (d *Driver) observeSource(ctx context.Context, o *driver.Observation, m *member, replica server) {
	key := fmt.Sprintf("%s/%d/%s", m.GetUID(), m.state.Epoch, m.state.Source)
	source := d.sources.get(ctx, key, func(ctx context.Context) (sourceStatus, error) { return m.inspectSource(ctx, replica) })
	if source.problem != "" {
		o.State, o.Message = driver.StateDetached, source.problem
		return
	}
	m.describeLag(o, replica, source.flushed)
}

// inspectSource queries the member that this replica follows. The replica must have been inspected before.
func (m *member) inspectSource(ctx context.Context, replica server) (sourceStatus, error) {
	source, err := m.peer(ctx, m.state.Source)
	if err != nil {
		return sourceStatus{}, err
	}
	primary, err := source.inspect(ctx)
	if err != nil {
		return sourceStatus{}, err
	}
	if primary.inRecovery {
		return sourceStatus{}, fmt.Errorf("PostgreSQL is not running as a primary in cluster %s", m.state.Source)
	}
	status := sourceStatus{flushed: primary.flushed, problem: whyDiverged(replica, primary, false)}
	if status.problem == "" && !slices.Contains(primary.replicas, m.Self()) {
		status.problem = fmt.Sprintf("the primary in cluster %s is not sending WAL to this replica; see the log of pod %s",
			m.state.Source, m.Text("status", "currentPrimary"))
	}
	return status, nil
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
