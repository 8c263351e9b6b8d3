package cell

import (
	"context"
	"crypto/rand"
	"strings"

	"tripod.dev/tripod/internal/sqlquote"
)

// source has the steps of the cell that gives slots away.
type source struct{ *command }

// ready succeeds when every transaction that uses the moving slots holds the move lock.
func (c source) ready(ctx context.Context) error {
	if c.Move == nil || c.Move.From != c.Cell {
		return invalidCommand("wrongly treats cell %s as the source of a move", c.Cell)
	}
	if missing := c.Move.Slots.Without(c.state.Complete.Intersect(c.state.Leaving)); len(missing) > 0 {
		return refused("the database of cell %s has not recorded key slots %s as ready to move out", c.Cell, missing)
	}
	return c.awaitHolders(ctx, &c.earlier, anyCheck)
}

// publish creates the role last. A replication slot that is lost afterwards is never replaced, because the target would
// miss the changes in between.
func (c source) publish(ctx context.Context) error {
	if err := c.ready(ctx); err != nil {
		return err
	}
	if c.state.Replication == nil {
		if err := c.beginReplication(ctx, func(all tables) error { return c.createPublication(ctx, all) }); err != nil {
			return err
		}
	}
	published, err := value[bool](ctx, c.db, "SELECT to_regrole($1) IS NOT NULL", MoveUser)
	if err != nil {
		return err
	}
	if !published {
		if err := c.createSlot(ctx); err != nil {
			return err
		}
		if err := c.createRole(ctx); err != nil {
			return err
		}
	}
	if c.response.LagBytes, err = c.lag(ctx); err != nil {
		return err
	}
	if err := comparer(c).foldChanges(ctx); err != nil {
		return err
	}
	c.response.Password, err = c.cfg.storedPassword()
	return err
}

// createPublication omits TRUNCATE, which ignores row filters and would empty the target's table.
func (c source) createPublication(ctx context.Context, all tables) error {
	published := []string{"tripod_cell.markers"}
	for _, t := range all {
		if t.IsDomain { // The target filters these rows.
			published = append(published, t.Table)
		} else {
			published = append(published, t.Table+" WHERE "+t.filter(c.state.Scheme, c.Move.Slots))
		}
	}
	return c.db.exec(ctx, "CREATE PUBLICATION "+objectName(c.Move)+" FOR TABLE "+strings.Join(published, ", ")+
		" WITH (publish = 'insert, update, delete', publish_via_partition_root = true)")
}

func (c source) createSlot(ctx context.Context) error {
	if name := objectName(c.Move); c.slotCreation == nil {
		db, err := c.cfg.connect(ctx, superuser, c.Database)
		if err != nil {
			return err
		}
		c.slotCreation = startTask(name, db, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, db.exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')
				WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn IS NOT NULL)`, name)
		})
	}
	creation := c.slotCreation
	if !creation.finished() {
		return pending("logical replication cannot start until all open write transactions end. " +
			"Find them in pg_stat_activity and pg_prepared_xacts")
	}
	c.slotCreation = nil
	return creation.err
}

func (c source) createRole(ctx context.Context) error {
	all, err := c.describeTables(ctx)
	if err != nil {
		return err
	}
	password := rand.Text()
	if err := c.cfg.storePassword(password); err != nil {
		return err
	}
	return c.db.transaction(ctx, func() error {
		if err := c.db.exec(ctx, "CREATE ROLE "+MoveUser+" LOGIN REPLICATION BYPASSRLS PASSWORD "+sqlquote.PostgresLiteral(password)+
			"; GRANT INSERT ON tripod_cell.subscribers TO "+MoveUser); err != nil {
			return err
		}
		return c.db.execGenerated(ctx, render("grants.sql", nil), MoveUser, all.oids(), []string{"SELECT"})
	})
}

// lag returns how much WAL the target has not applied. It refuses the command if the stream cannot continue.
func (c source) lag(ctx context.Context) (int64, error) {
	if err := c.checkReplication(ctx); err != nil {
		return 0, err
	}
	lag, err := column[int64](ctx, c.db, `SELECT greatest(0, pg_current_wal_flush_lsn() - greatest(confirmed_flush_lsn, write_lsn))::bigint
		FROM pg_replication_slots LEFT JOIN pg_stat_replication ON pid = active_pid WHERE slot_name = $1 AND wal_status <> 'lost'`, objectName(c.Move))
	if err != nil {
		return 0, err
	}
	if len(lag) == 0 {
		return 0, interrupted("PostgreSQL replication slot %s was dropped or exceeded max_slot_wal_keep_size", objectName(c.Move))
	}
	return lag[0], nil
}

// streaming succeeds when a marker that is written now will reach the target after all earlier changes.
func (c source) streaming(ctx context.Context) error {
	if err := c.ready(ctx); err != nil {
		return err
	}
	_, err := c.lag(ctx)
	return err
}

func (c source) close(ctx context.Context) error {
	if c.polling && c.position != "" {
		return c.awaitReplicas(ctx)
	}
	if err := c.streaming(ctx); err != nil {
		return err
	}
	marker, err := c.state.finalMarker(c.Move)
	if err != nil {
		return err
	}
	if c.position == "" {
		err := c.db.transaction(ctx, func() error {
			if err := c.awaitClosed(ctx); err != nil {
				return err
			}
			if err := comparer(c).foldChanges(ctx); err != nil {
				return err
			}
			return c.writeMarker(ctx, marker)
		})
		if err != nil {
			return err
		}
	}
	if c.response.Tables, err = comparer(c).totals(ctx); err != nil {
		return err
	}
	c.polling = true
	return c.awaitReplicas(ctx)
}
