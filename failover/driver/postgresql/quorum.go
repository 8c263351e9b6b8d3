package postgresql

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var _ driver.QuorumDriver = (*Driver)(nil)

// enterQuorum first proves that the alternates follow the present timeline (standby.holds).
func (x *syncSetChange) enterQuorum(ctx context.Context) error {
	if err := x.ready(ctx, x.primary.Call.Alternates); err != nil {
		return err
	}
	return x.primary.WaitForAny(ctx, x.primary.Standbys(), x.primary.Call.Alternates)
}

// leaveQuorum has every commit wait for standbys, and proves that they have all earlier ones. If
// that fails, the quorum goes on.
func (x *syncSetChange) leaveQuorum(ctx context.Context, standbys []string) error {
	if len(standbys) == 0 {
		return x.primary.WaitFor(ctx, nil, true)
	}
	if err := x.ready(ctx, standbys); err != nil {
		return err // no commit has waited for a standby that does not answer
	}
	quorum := x.primary.Status.GetQuorum()
	err := x.narrow(ctx, standbys)
	if err == nil {
		return x.primary.WaitFor(ctx, standbys, true)
	}
	back, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	if undo := x.primary.WaitForAny(back, quorum[:1], quorum[1:]); undo != nil {
		return fmt.Errorf("%w; restoring the previous synchronous standbys also failed: %w", err, undo)
	}
	return err
}

// narrow needs two markers. A WAL sender releases commits by the setting that it has read, and by
// the positions of all standbys. When a standby has the first marker, its sender has read the new
// setting. The second marker covers what that sender had released until then.
func (x *syncSetChange) narrow(ctx context.Context, standbys []string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*readyGrace)
	defer cancel()
	if err := x.primary.WaitFor(ctx, standbys, false); err != nil {
		return err
	}
	if err := x.awaitSetting(ctx, standbys); err != nil {
		return err
	}
	if err := x.awaitMarker(ctx, standbys, standbys); err != nil {
		return err
	}
	return x.awaitMarker(ctx, standbys, standbys)
}

// detachedQuery is true when the replica receives no WAL and has read all that is on its volume. After
// a restart it knows the end of that WAL only when it asks for more, or waits to do so. A WAL receiver
// that is still connecting appears in pg_stat_activity, but not in pg_stat_wal_receiver.
const detachedQuery = `SELECT current_setting('primary_conninfo') = '' AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walreceiver')
	AND (pg_last_wal_receive_lsn() IS NOT NULL
	     OR EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'))`

// Detach implements driver.QuorumDriver. It starts a replica that has stopped. A replica that accepts no
// connections is shut down instead, and its guard serves its WAL to a standby that fetches it.
func (d *Driver) Detach(ctx context.Context, c driver.Call) (driver.Observation, error) {
	c.PrimaryAddress = ""
	g, err := d.beginRepoint(ctx, c)
	if err == nil && !g.Status.GetUnqueryableStandby().GetServingWal() {
		err = d.detach(ctx, &g)
	}
	if err != nil {
		return driver.Observation{}, err
	}
	o := d.observe(ctx, c.Dataset)
	if o.Role != driver.RoleReplica || o.State != driver.StateDetached || o.provisional {
		return o.Observation, fmt.Errorf("dataset %s: the standby has not reported its final WAL position. Its state is %s: %s", c.Dataset.Key(), o.State, o.Message)
	}
	return o.Observation, nil
}

func (d *Driver) detach(ctx context.Context, g *guarded) error {
	if err := g.follow(ctx, nil); err != nil {
		return err
	}
	set := g.Call.Dataset
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		var detached bool
		err := d.withSession(ctx, set, g.Address, func(s *session) error { return s.conn.QueryRow(ctx, detachedQuery).Scan(&detached) })
		switch {
		case err != nil && unqueryable(g.Status):
			return g.serveWAL(ctx)
		case err != nil:
			return fmt.Errorf("dataset %s: cannot check whether the replica has stopped replicating: %w", set.Key(), err)
		case detached:
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("dataset %s: the standby must stop replicating before the failover continues, "+
				"but it still receives or reads WAL: %w", set.Key(), ctx.Err())
		}
	}
}

// Fetch implements driver.QuorumDriver, by cascading replication.
// It measures nothing, because the standbys of a quorum have followed one timeline.
func (d *Driver) Fetch(ctx context.Context, c driver.Call) error {
	g, err := d.beginRepoint(ctx, c)
	if err != nil {
		return err
	}
	return g.follow(ctx, nil)
}

// beginRepoint refuses a replica whose replication source cannot be changed.
func (d *Driver) beginRepoint(ctx context.Context, c driver.Call) (guarded, error) {
	g, err := d.beginIdle(ctx, c)
	if err == nil && (!g.Status.GetSupportsQuorum() || !g.Status.GetStandby()) {
		err = fmt.Errorf("dataset %s: cannot change this database's replication source for the failover. Either it is not a standby, "+
			"or its tripod-guard is too old for quorum commit: %w", c.Dataset.Key(), driver.ErrRefused)
	}
	return g, err
}

// stallLimit is how long a standby may acknowledge nothing of the WAL that it lacks.
const stallLimit = 1500 * time.Millisecond

// stall is a position at which a standby has been behind the primary since some time.
type stall struct {
	flushed wal.LSN
	since   time.Time
}

// observeQuorum adds the quorum that is in force, and the standbys that have stalled. PostgreSQL
// itself notices those only after wal_sender_timeout.
func (s *session) observeQuorum(o *driver.Observation, status *agentv1.GuardStatus, setting string, standbys []standby, now time.Time) {
	if strings.HasPrefix(setting, "ANY ") {
		o.Quorum = status.GetQuorum()
	}
	before := s.stalls
	s.stalls = map[string]stall{}
	for _, one := range standbys {
		if !slices.Contains(o.Streaming, one.name) || one.flushed >= wal.LSN(o.Position.Bytes) {
			continue
		}
		was, known := before[one.name]
		if !known || was.flushed != one.flushed {
			was = stall{one.flushed, now}
		}
		if s.stalls[one.name] = was; now.Sub(was.since) >= stallLimit {
			o.Stalled = append(o.Stalled, one.name)
		}
	}
}
