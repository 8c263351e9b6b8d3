package postgresql

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// readyGrace is how long a standby may take to be nearly caught up.
	readyGrace  = 3 * time.Second
	undoTimeout = 5 * time.Second
)

// syncSetChange is one change of the standbys for which a primary waits.
type syncSetChange struct {
	*dialer
	primary *guarded
}

// SetSyncSet makes this primary wait for exactly the call's sync set.
//
// It grows in an order that leaves no gap: the standby has caught up; the
// primary is told to wait for it; the primary surely does, and the standby has
// everything written before; then that is remembered. It shrinks the other way
// round: first it is remembered, then the primary stops waiting.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := d.begin(c)
	if err != nil {
		return driver.Observation{}, err
	}
	if g.Status.GetMode() != agentv1.DatabaseMode_DATABASE_MODE_PRIMARY || g.Status.GetHeldEpoch() != c.Epoch {
		return driver.Observation{}, fmt.Errorf("dataset %s: the synchronous standbys cannot be changed here, "+
			"because this replica is not the running primary", c.Dataset.Key())
	}
	if err := (&syncSetChange{d.dialer, &g}).setSyncSet(ctx); err != nil {
		return driver.Observation{}, fmt.Errorf("dataset %s: cannot set the synchronous standbys to %v: %w",
			c.Dataset.Key(), slices.Concat(g.Standbys(), c.Alternates), err)
	}
	d.sessions.drop(c.Dataset.Key())
	return d.Observe(ctx, c.Dataset), nil
}

func (x *syncSetChange) setSyncSet(ctx context.Context) (err error) {
	target, alternates, quorum := x.primary.Standbys(), x.primary.Call.Alternates, x.primary.Status.GetQuorum()
	switch {
	case len(quorum) == 0:
		err = x.waitForAll(ctx, target)
	case len(alternates) == 0 || !slices.Equal(quorum, slices.Concat(target, alternates)):
		err = x.leaveQuorum(ctx, target)
	}
	if err != nil || len(alternates) == 0 {
		return err
	}
	return x.enterQuorum(ctx)
}

func (x *syncSetChange) waitForAll(ctx context.Context, target []string) error {
	confirmed := x.primary.Status.GetWaitsFor()
	effective, err := x.effective(ctx)
	if err != nil || same(target, confirmed) && same(target, effective) {
		return err
	}
	if added := without(target, confirmed); len(added) > 0 {
		if err := x.grow(ctx, added, effective); err != nil {
			return err
		}
	}
	return x.primary.WaitFor(ctx, target, true)
}

// grow has the primary wait for added and proves that it does. If that cannot
// be proven the primary goes back to what it waited for before.
func (x *syncSetChange) grow(ctx context.Context, added, effective []string) error {
	if err := x.ready(ctx, added); err != nil {
		return err
	}
	union := merged(effective, added)
	if err := x.primary.WaitFor(ctx, union, false); err != nil {
		return err
	}
	if err := x.confirm(ctx, union, added); err != nil {
		// Writes that wait for a standby that does not come are worse than a
		// set that did not grow; nothing has relied on it yet.
		back, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		if undo := x.primary.WaitFor(back, effective, false); undo != nil {
			return fmt.Errorf("%w; restoring the previous synchronous standbys also failed: %w", err, undo)
		}
		return err
	}
	return nil
}

// ready waits a little until the standbys receive the log and have nearly all of
// it: one that has just connected has confirmed nothing yet. They must also acknowledge a new
// record, because PostgreSQL lists a lost standby until wal_sender_timeout.
func (x *syncSetChange) ready(ctx context.Context, added []string) error {
	ctx, cancel := context.WithTimeout(ctx, readyGrace)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		standbys, reached, err := x.receivers(ctx)
		if err != nil {
			return err
		}
		missing := behind(standbys, added, added, reached-min(reached, catchingUpBytes))
		if len(missing) == 0 {
			return x.awaitMarker(ctx, added, added)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("standbys %v are disconnected or more than %d MiB behind this primary. They must catch up before they can become synchronous",
				missing, catchingUpBytes>>20)
		}
	}
}

// confirm proves that every commit from now on waits for added, and that added
// has every commit before. A session that sees the new setting began after the
// postmaster had signalled every process. The checkpointer, which says whether
// commits wait at all, has read it when a checkpoint asked for after that is
// done. A log sender, which says who has confirmed, has read it when it hears
// that a position written after that is flushed. That the position was sent to
// the standby says that it follows the present timeline (standby.holds).
func (x *syncSetChange) confirm(ctx context.Context, union, added []string) error {
	if err := x.awaitSetting(ctx, union); err != nil {
		return err
	}
	// Commits wait already if a standby is confirmed. They may be waiting for a lost one now,
	// and a checkpoint can take minutes.
	if len(x.primary.Status.GetWaitsFor()) == 0 {
		err := x.withSession(ctx, x.primary.Call.Dataset, x.primary.Address, func(s *session) error {
			_, err := s.conn.Exec(ctx, "CHECKPOINT")
			return err
		})
		if err != nil {
			return err
		}
	}
	return x.awaitMarker(ctx, union, added)
}

// awaitSetting returns when a new session sees that commits wait for all of the standbys.
func (x *syncSetChange) awaitSetting(ctx context.Context, standbys []string) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		effective, err := x.effective(ctx)
		if err != nil || same(effective, standbys) {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the primary did not apply %v as its synchronous standbys: %w", standbys, ctx.Err())
		}
	}
}

// awaitMarker writes a record, and returns when no standby is behind it.
func (x *syncSetChange) awaitMarker(ctx context.Context, union, added []string) error {
	var marker string
	err := x.withSession(ctx, x.primary.Call.Dataset, x.primary.Address, func(s *session) error {
		if err := s.prove(ctx, x.primary.Call); err != nil {
			return err
		}
		return s.conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&marker)
	})
	if err != nil {
		return err
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		standbys, _, err := x.receivers(ctx)
		if err != nil {
			return err
		}
		missing := behind(standbys, union, added, lsnOf(marker))
		if len(missing) == 0 {
			return nil
		}
		for _, name := range added {
			if !slices.ContainsFunc(standbys, func(s standby) bool { return s.name == name }) {
				return fmt.Errorf("standby %s is not connected", name)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("standbys %v did not confirm receiving WAL position %s: %w", missing, marker, ctx.Err())
		}
	}
}

// behind lists who has not confirmed marker: of added everyone must, of the
// others in union those that are connected, whose senders might still count
// confirmations by the old setting.
func behind(standbys []standby, union, added []string, marker wal.LSN) []string {
	var missing []string
	for _, name := range union {
		i := slices.IndexFunc(standbys, func(s standby) bool { return s.name == name })
		connected := i >= 0 && standbys[i].streaming
		if (!connected && slices.Contains(added, name)) || (i >= 0 && !standbys[i].holds(marker)) {
			missing = append(missing, name)
		}
	}
	return missing
}

// effective asks a new connection what the postmaster has read.
func (x *syncSetChange) effective(ctx context.Context) ([]string, error) {
	x.sessions.drop(x.primary.Call.Dataset.Key())
	var setting string
	err := x.withSession(ctx, x.primary.Call.Dataset, x.primary.Address, func(s *session) error {
		return s.conn.QueryRow(ctx, "SELECT current_setting('synchronous_standby_names')").Scan(&setting)
	})
	return parseStandbys(setting), err
}

func (x *syncSetChange) receivers(ctx context.Context) (standbys []standby, reached wal.LSN, err error) {
	err = x.withSession(ctx, x.primary.Call.Dataset, x.primary.Address, func(s *session) error {
		var position string
		if err := s.conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&position); err != nil {
			return err
		}
		reached = lsnOf(position)
		standbys, err = s.standbys(ctx)
		return err
	})
	return standbys, reached, err
}

func merged(a, b []string) []string {
	all := append(slices.Clone(a), b...)
	slices.Sort(all)
	return slices.Compact(all)
}

func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}

func same(a, b []string) bool { return slices.Equal(merged(a, nil), merged(b, nil)) }
