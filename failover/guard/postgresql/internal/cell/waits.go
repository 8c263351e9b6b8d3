package cell

import (
	"context"
	"slices"
	"strings"
)

// anyCheck stands for the lock that every ownership check takes on the sequence tripod_cell.version.
const anyCheck = 0

type transaction struct {
	VirtualID string
	// PID is 0 for a prepared transaction.
	PID int32
}

// waitList waits for the transactions that held a lock at its first use. It requests no lock itself, so it blocks nobody.
type waitList struct {
	started   bool
	remaining []transaction
}

// expireOlderVersions makes every later ownership check use the committed state.
func (s *session) expireOlderVersions(ctx context.Context) error {
	return s.db.exec(ctx, "SELECT setval('tripod_cell.version', $1) FROM tripod_cell.version WHERE last_value <> $1", s.state.Version)
}

func (s *session) awaitHolders(ctx context.Context, w *waitList, lock uint32) error {
	if w.started && len(w.remaining) == 0 {
		return nil
	}
	if err := s.expireOlderVersions(ctx); err != nil {
		return err
	}
	holders, err := records[transaction](ctx, s.db, render("holders.sql", nil), lock)
	if err != nil {
		return err
	}
	if w.started {
		holders = slices.DeleteFunc(holders, func(h transaction) bool {
			return !slices.ContainsFunc(w.remaining, func(r transaction) bool { return r.VirtualID == h.VirtualID })
		})
	}
	w.started, w.remaining = true, holders
	switch {
	case len(holders) == 0:
		return nil
	case holders[0].PID == 0:
		return pending("the move is waiting for a prepared transaction to end. See pg_prepared_xacts")
	}
	return pending("the move is waiting for the open transaction of process %d to end. See pg_stat_activity",
		holders[0].PID)
}

// awaitClosed succeeds when no transaction can use the closed slots any more.
func (s *session) awaitClosed(ctx context.Context) error {
	if len(s.state.closed()) == 0 {
		return nil
	}
	if err := s.awaitHolders(ctx, &s.earlier, anyCheck); err != nil {
		return err
	}
	return s.awaitHolders(ctx, &waitList{}, moveLock)
}

// awaitReplicas succeeds when all replicas have what was committed before its first call in this epoch.
func (c *command) awaitReplicas(ctx context.Context) (err error) {
	if c.position == "" {
		if c.position, err = value[string](ctx, c.db, "SELECT pg_current_wal_flush_lsn()::text"); err != nil {
			return err
		}
	}
	lagging, err := column[string](ctx, c.db, render("lagging.sql", nil), c.Replicas, c.position)
	if len(lagging) > 0 {
		return pending("the move is waiting for the replica in cluster %s to receive the WAL up to %s",
			strings.Join(lagging, " and the replica in cluster "), c.position)
	}
	c.response.Position = c.position
	return err
}
