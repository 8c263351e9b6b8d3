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
	if err := d.setSyncSet(ctx, &g); err != nil {
		return driver.Observation{}, fmt.Errorf("dataset %s: cannot set the synchronous standbys to %v: %w",
			c.Dataset.Key(), slices.Concat(g.Standbys(), c.Alternates), err)
	}
	d.sessions.drop(c.Dataset.Key())
	return d.Observe(ctx, c.Dataset), nil
}

func (d *Driver) setSyncSet(ctx context.Context, g *guarded) (err error) {
	target, alternates, quorum := g.Standbys(), g.Call.Alternates, g.Status.GetQuorum()
	switch {
	case len(quorum) == 0:
		err = d.waitForAll(ctx, g, target)
	case len(alternates) == 0 || !slices.Equal(quorum, slices.Concat(target, alternates)):
		err = d.leaveQuorum(ctx, g, target)
	}
	if err != nil || len(alternates) == 0 {
		return err
	}
	return d.enterQuorum(ctx, g)
}

func (d *Driver) waitForAll(ctx context.Context, g *guarded, target []string) error {
	confirmed := g.Status.GetWaitsFor()
	effective, err := d.effective(ctx, g)
	if err != nil || same(target, confirmed) && same(target, effective) {
		return err
	}
	if added := without(target, confirmed); len(added) > 0 {
		if err := d.grow(ctx, g, added, effective); err != nil {
			return err
		}
	}
	return g.WaitFor(ctx, target, true)
}

// grow has the primary wait for added and proves that it does. If that cannot
// be proven the primary goes back to what it waited for before.
func (d *Driver) grow(ctx context.Context, g *guarded, added, effective []string) error {
	if err := d.ready(ctx, g, added); err != nil {
		return err
	}
	union := merged(effective, added)
	if err := g.WaitFor(ctx, union, false); err != nil {
		return err
	}
	if err := d.confirm(ctx, g, union, added); err != nil {
		// Writes that wait for a standby that does not come are worse than a
		// set that did not grow; nothing has relied on it yet.
		back, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		if undo := g.WaitFor(back, effective, false); undo != nil {
			return fmt.Errorf("%w; restoring the previous synchronous standbys also failed: %w", err, undo)
		}
		return err
	}
	return nil
}

// ready waits a little until the standbys receive the log and have nearly all of
// it: one that has just connected has confirmed nothing yet. They must also acknowledge a new
// record, because PostgreSQL lists a lost standby until wal_sender_timeout.
func (d *Driver) ready(ctx context.Context, g *guarded, added []string) error {
	ctx, cancel := context.WithTimeout(ctx, readyGrace)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		standbys, reached, err := d.receivers(ctx, g)
		if err != nil {
			return err
		}
		missing := behind(standbys, added, added, reached-min(reached, catchingUpBytes))
		if len(missing) == 0 {
			return d.awaitMarker(ctx, g, added, added)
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
func (d *Driver) confirm(ctx context.Context, g *guarded, union, added []string) error {
	if err := d.awaitSetting(ctx, g, union); err != nil {
		return err
	}
	// Commits wait already if a standby is confirmed. They may be waiting for a lost one now,
	// and a checkpoint can take minutes.
	if len(g.Status.GetWaitsFor()) == 0 {
		err := d.withSession(ctx, g.Call.Dataset, g.Address, func(s *session) error {
			_, err := s.conn.Exec(ctx, "CHECKPOINT")
			return err
		})
		if err != nil {
			return err
		}
	}
	return d.awaitMarker(ctx, g, union, added)
}

// awaitSetting returns when a new session sees that commits wait for all of the standbys.
func (d *Driver) awaitSetting(ctx context.Context, g *guarded, standbys []string) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		effective, err := d.effective(ctx, g)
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
func (d *Driver) awaitMarker(ctx context.Context, g *guarded, union, added []string) error {
	var marker string
	err := d.withSession(ctx, g.Call.Dataset, g.Address, func(s *session) error {
		if err := s.prove(ctx, g.Call); err != nil {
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
		standbys, _, err := d.receivers(ctx, g)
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
func (d *Driver) effective(ctx context.Context, g *guarded) ([]string, error) {
	d.sessions.drop(g.Call.Dataset.Key())
	var setting string
	err := d.withSession(ctx, g.Call.Dataset, g.Address, func(s *session) error {
		return s.conn.QueryRow(ctx, "SELECT current_setting('synchronous_standby_names')").Scan(&setting)
	})
	return parseStandbys(setting), err
}

func (d *Driver) receivers(ctx context.Context, g *guarded) (standbys []standby, reached wal.LSN, err error) {
	err = d.withSession(ctx, g.Call.Dataset, g.Address, func(s *session) error {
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
