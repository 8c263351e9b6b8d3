package cell

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

const (
	beginSnapshot      = "BEGIN ISOLATION LEVEL REPEATABLE READ; "
	markerPollInterval = 25 * time.Millisecond
)

// comparer has the steps that compute checksums of the moving rows at the same point of the stream in both cells.
type comparer struct{ *command }

func (c comparer) key() string { return strconv.FormatInt(c.Comparison, 10) }

func (c comparer) lost() error {
	return refused("cell %s no longer has the database snapshot that is needed to verify the copied rows", c.Cell)
}

// checkUnused refuses a comparison whose snapshot can no longer be taken.
func (c comparer) checkUnused(ctx context.Context) error {
	if c.Comparison <= 0 {
		return invalidCommand("lacks the ID of the checksum comparison")
	}
	passed, err := c.hasMarker(ctx, c.Comparison)
	if passed || slices.Contains(c.compared, c.Comparison) {
		return c.lost()
	}
	return err
}

func (c comparer) hold(ctx context.Context) error {
	if _, err := target(c).sealed(); err != nil {
		return err
	}
	s, err := target(c).subscription(ctx)
	if err != nil || c.comparison.is(c.key()) {
		return err
	}
	if !s.Copied {
		// PostgreSQL cannot finish this copy again: see checkCopySlots.
		return refused("the copy in cell %s is no longer complete. Its primary has probably crashed", c.Cell)
	}
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	if err := c.rows.exec(ctx, "SELECT pg_advisory_lock($1, hashtext($2))", snapshotLock, c.key()); err != nil {
		return err
	}
	if err := c.checkUnused(ctx); err != nil {
		return err
	}
	if err := c.track(ctx, all); err != nil {
		return err
	}
	c.start(all, snapshotAtMarker)
	return nil
}

// snapshotAtMarker waits until the apply worker is blocked by this connection's lock. The statement that releases the
// lock takes the snapshot before it runs.
func snapshotAtMarker(ctx context.Context, rows conn) error {
	for {
		arrived, err := value[bool](ctx, rows, `SELECT EXISTS (SELECT FROM pg_locks
			WHERE CASE WHEN locktype = 'advisory' AND NOT granted THEN pg_backend_pid() = ANY (pg_blocking_pids(pid)) END)`)
		if err != nil {
			return err
		}
		if arrived {
			return rows.exec(ctx, beginSnapshot+"SELECT pg_advisory_unlock_all()")
		}
		if err := rest(ctx, markerPollInterval); err != nil {
			return err
		}
	}
}

func (c comparer) digest(ctx context.Context) error {
	var waiting error = errWorking
	if c.Move != nil && c.Move.To == c.Cell {
		s, err := target(c).subscription(ctx)
		if err != nil {
			return err
		}
		waiting = cmp.Or(target(c).checkStream(s), waiting)
	} else if err := c.markSource(ctx); err != nil {
		return err
	}
	switch t := c.comparison; {
	case !t.is(c.key()):
		return c.lost()
	case !t.finished():
		return waiting
	case t.err != nil:
		return refused("cell %s could not compute the checksums of the moving rows (%v)", c.Cell, t.err)
	}
	c.response.Tables = c.comparison.value
	return nil
}

// markSource takes the snapshot and commits the marker while no transaction uses the moving slots. New transactions of
// those slots queue behind the lock, so it is requested only after the known long transactions have ended.
func (c comparer) markSource(ctx context.Context) error {
	if err := source(c).streaming(ctx); err != nil || c.comparison.is(c.key()) {
		return err
	}
	if err := c.checkUnused(ctx); err != nil {
		return err
	}
	if err := c.awaitHolders(ctx, &c.beforeMarker, moveLock); err != nil {
		return err
	}
	c.beforeMarker = waitList{}
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	err = c.db.transaction(ctx, func() error {
		if err := c.track(ctx, all); err != nil {
			return err
		}
		if err := c.db.exec(ctx, "SELECT pg_advisory_xact_lock($1, 0)", moveLock); err != nil {
			return err
		}
		if err := c.writeMarker(ctx, c.Comparison); err != nil {
			return err
		}
		return c.rows.exec(ctx, beginSnapshot+"SELECT")
	})
	if err == nil {
		c.start(all, func(context.Context, conn) error { return nil })
	}
	return err
}

// start replaces the running comparison.
func (c comparer) start(all tables, awaitSnapshot func(context.Context, conn) error) {
	c.comparison.stop()
	c.compared = append(c.compared, c.Comparison)
	rows, scheme, moving := c.takeRows(), c.state.Scheme, c.Move.Slots
	c.comparison = startTask(c.key(), rows, func(ctx context.Context) ([]cellcommand.TableFacts, error) {
		if err := awaitSnapshot(ctx, rows); err != nil {
			return nil, err
		}
		if err := resetChecksums(ctx, rows, all, scheme, moving); err != nil {
			return nil, err
		}
		facts, err := totals(ctx, rows, all, moving)
		if err != nil {
			return nil, err
		}
		return facts, rows.exec(ctx, "COMMIT")
	})
}

// track makes the triggers record the changes of the moving rows.
func (c comparer) track(ctx context.Context, all tables) error {
	return c.db.exec(ctx, render("tracking.sql", recordingCode(all, c.state.Scheme, c.Move.Slots)))
}

// foldChanges brings the checksums up to date, unless a comparison is replacing them.
func (c comparer) foldChanges(ctx context.Context) error {
	if c.comparison != nil && !c.comparison.finished() {
		return nil
	}
	return c.db.exec(ctx, "SELECT tripod_cell.fold_changes()")
}

// totals returns the current checksum of each table's moving rows.
func (c comparer) totals(ctx context.Context) ([]cellcommand.TableFacts, error) {
	all, err := c.describeTables(ctx)
	if err != nil {
		return nil, err
	}
	return totals(ctx, c.db, all, c.Move.Slots)
}
