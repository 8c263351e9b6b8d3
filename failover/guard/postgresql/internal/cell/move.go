package cell

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/cells/schemarules"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

const (
	currentTimeline = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	terminateTarget = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '" + MoveUser + "'"
	passfilePrefix  = "*:*:*:" + MoveUser + ":"
)

// moveProgress is the part of a session that belongs to the current move.
type moveProgress struct {
	slotCreation *task[struct{}]
	comparison   *task[[]cellcommand.TableFacts]
	// compared lists the comparisons that were started.
	compared []int64
	// beforeMarker are the transactions that must end before the source tries to write a comparison's marker.
	beforeMarker waitList
	// insertedBefore is the tables' count of inserted rows at the first Subscribe.
	insertedBefore *int64
	applyErrors    applyErrors
}

func (p *moveProgress) forgetMove() {
	p.slotCreation.stop()
	p.comparison.stop()
	*p = moveProgress{}
}

// beginReplication checks the tables, forbids DDL on them and calls create, all in one transaction.
func (c *command) beginReplication(ctx context.Context, create func(tables) error) error {
	if err := c.protectTables(ctx); err != nil {
		return err
	}
	all, err := c.describeTables(ctx)
	if err != nil {
		return err
	}
	next := c.state
	next.Copied = c.state.copiedWithout(c.Move.Slots)
	for _, t := range all {
		if c.Move.To == c.Cell {
			next.markCopied(t, c.Move.Slots)
		}
	}
	next.Replication = &replication{Move: *c.Move, Tables: c.Tables, Pins: len(next.Scheme.Pinned)}
	if next.Replication.Timeline, err = value[string](ctx, c.db, currentTimeline); err != nil {
		return err
	}
	return c.save(ctx, next, func() error {
		for _, t := range all.usable() {
			// This mode waits for DDL that is under way, and blocks neither reads nor writes.
			if err := c.db.exec(ctx, "LOCK "+t.Table+" IN SHARE UPDATE EXCLUSIVE MODE"); err != nil {
				return err
			}
		}
		locked, err := c.describeTables(ctx)
		if err != nil {
			return err
		}
		if !slices.Equal(locked.oids(), all.oids()) {
			return errWorking
		}
		if err := c.checkMovable(ctx, locked); err != nil {
			return err
		}
		if err := c.db.exec(ctx, render("freeze.sql", locked.oids())); err != nil {
			return err
		}
		return create(locked)
	})
}

// checkMovable repeats the checks of Inspect, because the schema may have changed since.
func (c *command) checkMovable(ctx context.Context, all tables) error {
	problems, err := inspector{c}.problems(ctx, all, c.Move.From == c.Cell)
	if err != nil {
		return err
	}
	findings, err := schemarules.Check(ctx, c.db.Conn, c.Layout, c.Scheme.Hashed)
	for _, finding := range findings {
		problems = append(problems, finding.String())
	}
	if len(problems) > 0 {
		return unfinished{cellcommand.Refused, problems}
	}
	return err
}

// checkReplication refuses to continue a move whose stream of changes may have a gap.
func (c *command) checkReplication(ctx context.Context) error {
	timeline, err := value[string](ctx, c.db, currentTimeline)
	switch r := c.state.Replication; {
	case err != nil:
		return err
	case r == nil:
		return interrupted("the database of cell %s has no record of the move's logical replication", c.Cell)
	case r.Timeline != timeline:
		return interrupted("the primary of cell %s changed during the copy", c.Cell)
	case !slices.Equal(r.Tables, c.Tables):
		return interrupted("the KeySpace's spec.tables changed during the copy")
	case r.Pins != len(c.state.Scheme.Pinned):
		return interrupted("the KeySpace's spec.pinnedKeys changed during the copy")
	}
	return nil
}

// dropReplication removes everything that the recorded move has created in this database.
func (s *session) dropReplication(ctx context.Context) error {
	s.forgetMove()
	name := objectName(&s.state.Replication.Move)
	if err := s.db.execGenerated(ctx, "SELECT format('ALTER ROLE %I NOLOGIN', rolname) FROM pg_roles WHERE rolname = $1 AND rolcanlogin", MoveUser); err != nil {
		return err
	}
	if terminated, err := column[bool](ctx, s.db, terminateTarget); err != nil {
		return err
	} else if len(terminated) > 0 {
		return errWorking
	}
	if err := s.db.exec(ctx, render("drop_slots.sql", nil), name); err != nil {
		return err
	}
	if err := os.Remove(s.cfg.Passfile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var received slots.Set
	if move := s.state.Replication.Move; move.To == s.state.Cell {
		received = move.Slots
	}
	next := s.state
	next.Replication = nil
	return s.save(ctx, next, func() error {
		return s.db.exec(ctx, render("cleanup.sql", map[string]any{"Name": name, "Received": received}))
	})
}

func (c *command) hasMarker(ctx context.Context, id int64) (bool, error) {
	return value[bool](ctx, c.db, "SELECT EXISTS (SELECT FROM tripod_cell.markers WHERE move = $1 AND id = $2)", c.Move.ID, id)
}

func (s *session) writeMarker(ctx context.Context, id int64) error {
	return s.db.exec(ctx, "INSERT INTO tripod_cell.markers VALUES ($1, $2, tripod_cell.sequence_values()) ON CONFLICT DO NOTHING", s.state.Replication.Move.ID, id)
}

func (cfg Config) storePassword(password string) error {
	return cfg.WriteFile(cfg.Passfile, []byte(passfilePrefix+password))
}

func (cfg Config) storedPassword() (string, error) {
	content, err := nofollow.ReadFile(cfg.Passfile)
	return strings.TrimPrefix(string(content), passfilePrefix), err
}
