package cell

import (
	"context"
	"crypto/sha256"
	"fmt"
	"reflect"
	"strings"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// applyMap has the effects that all changing steps share.
func (c *command) applyMap(ctx context.Context) error {
	if err := c.state.admit(c.Request); err != nil {
		return err
	}
	if !c.merged {
		if err := c.mergeRanges(ctx); err != nil {
			return err
		}
		c.merged = true
	}
	if r := c.state.Replication; r != nil && (c.Move == nil || !reflect.DeepEqual(*c.Move, r.Move)) {
		return c.dropReplication(ctx)
	}
	return nil
}

func (c *command) mergeRanges(ctx context.Context) error {
	next := c.state.merge(c.Request)
	schema := schemaFor(next)
	next.Schema = fmt.Sprintf("%x", sha256.Sum256([]byte(schema)))
	if next.Schema == c.state.Schema {
		var err error
		if c.state.Restored, err = value[bool](ctx, c.db, "SELECT NOT tripod_cell.confirmed()"); err != nil {
			return err
		}
	}
	if reflect.DeepEqual(next, c.state) {
		return c.expireOlderVersions(ctx)
	}
	c.tablesMayBeRemoved = c.tablesMayBeRemoved || next.Epoch > c.state.Epoch
	err := c.save(ctx, next, func() error {
		if next.Schema == c.state.Schema {
			return nil
		}
		if err := c.db.exec(ctx, "CREATE SCHEMA IF NOT EXISTS tripod; CREATE SCHEMA IF NOT EXISTS tripod_cell"); err != nil {
			return err
		}
		if err := c.checkSchemaOwners(ctx); err != nil {
			return err
		}
		return c.db.exec(ctx, schema)
	})
	// Close expires the older versions in the transaction of its marker, which saves a commit while writes are paused.
	if err != nil || c.Step == cellcommand.Close {
		return err
	}
	return c.expireOlderVersions(ctx)
}

func schemaFor(s state) string {
	return render("schema.sql", map[string]any{"Cell": s.Cell, "Slots": s.Scheme.Slots, "Hashed": s.Scheme.Hashed,
		"Keys": expressionsForAllTypes(s.Scheme, "key"), "MoveLock": moveLock, "SnapshotLock": snapshotLock})
}

func (c *command) sync(ctx context.Context) error {
	if err := c.awaitClosed(ctx); err != nil {
		return err
	}
	if missing := c.state.Ranges.OwnedBy(c.Cell).Without(c.state.Complete); len(missing) > 0 {
		c.report("the database refuses transactions for key slots %s, because their rows may be missing, for example after a restore. "+
			"See \"Slots that stay closed\" in docs/cell-applications.md", missing)
	}
	if err := c.recordReleasedEpoch(ctx); err != nil {
		return fmt.Errorf("cannot record a completed move of key slots on the database's volume: %w", err)
	}
	return c.protectTables(ctx)
}

func (c *command) report(format string, args ...any) {
	c.response.Problems = append(c.response.Problems, fmt.Sprintf(format, args...))
}

// protectTables uses a transaction for each table, so that it never blocks one table while it waits for another.
func (c *command) protectTables(ctx context.Context) error {
	all, err := c.describeTables(ctx)
	if err != nil {
		return err
	}
	invalid, err := c.scanKeys(ctx, all)
	if err != nil {
		return err
	}
	for _, finding := range invalid {
		c.report("%s", finding)
	}
	for _, t := range all {
		if t.Problem != "" {
			c.report("table %s %s", t.Table, t.Problem)
		} else if len(t.Repairs) > 0 && (len(invalid) == 0 || t.HasTriggers || !t.NeedsScan) {
			if err := c.db.exec(ctx, strings.Join(t.Repairs, ";")); isBusy(err) {
				c.report("table %s may accept rows of other cells. Tripod cannot install its triggers because a transaction has locked the table. "+
					"Look for long transactions in pg_stat_activity", t.Table)
				return nil
			} else if err != nil {
				return fmt.Errorf("cannot install the triggers that keep rows of other cells out of table %s: %w", t.Table, err)
			}
		}
	}
	// A missing table may have been renamed, and keeps its triggers until the list is corrected.
	if !c.tablesMayBeRemoved || len(c.response.Problems) > 0 || c.state.Replication != nil {
		return nil
	}
	err = c.db.execEach(ctx, render("unprotect.sql", nil), all.oids(), c.Layout)
	if c.tablesMayBeRemoved = err != nil; isBusy(err) {
		return nil
	}
	return err
}

// remove keeps the functions that applications call.
func (c *command) remove(ctx context.Context) error {
	if c.state.Epoch == 0 {
		return nil
	}
	if c.state.Replication != nil || !c.state.Ranges.NeverDivided(c.state.Scheme, cellcommand.FirstEpoch) {
		return refused("the ownership check cannot be removed, because the keys have been divided among cells")
	}
	if err := c.db.execEach(ctx, render("unprotect.sql", nil), nil, cellcommand.Layout{}); err != nil {
		return err
	}
	err := c.db.execGenerated(ctx, `SELECT format('GRANT UPDATE ON SEQUENCE %s TO %s', name, relowner::regrole)
		FROM tripod_cell.managed_sequences() name JOIN pg_class ON oid = name`)
	if err != nil {
		return err
	}
	if err := c.db.exec(ctx, render("remove.sql", []string{"bigint", "text", "uuid"})); err != nil {
		return err
	}
	c.reset()
	return nil
}
