package cell

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/cells/schemarules"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// table is a row of table.sql. PostgreSQL has quoted all of its names.
type table struct {
	schemarules.Key
	// OIDs lists the table and then its partitions.
	OIDs []uint32
	// CheckVersions has a value for each of the OIDs that changes when an ownership trigger is disabled or replaced, or the partition is attached again.
	CheckVersions map[uint32]string
	// Columns are sorted by name.
	Columns     []string
	HasTriggers bool
	// Repairs are the statements that replace missing, disabled and outdated triggers.
	Repairs []string
}

// id includes the key column, because another key puts the same rows into other slots.
func (t table) id() string { return t.Table + "." + t.Column }

// heapID stays the same only while every write to the table or partition passes the ownership check, or is recorded as a bypass.
func (t table) heapID(heap uint32) string {
	return fmt.Sprint(heap, ".", t.Column, ".", t.CheckVersions[heap])
}

// slot returns the expression for the slot of a row.
func (t table) slot(scheme slots.Scheme) string {
	return expressionsFor(scheme, t.Type, t.Value).PinnedSlot
}

// filter returns the condition that selects the rows of some slots.
func (t table) filter(scheme slots.Scheme, set slots.Set) string {
	return "(" + t.slot(scheme) + " <@ " + multirange(set) + ")"
}

type tables []table

func (all tables) oids() (oids []uint32) {
	for _, t := range all {
		oids = append(oids, t.OIDs...)
	}
	return oids
}

func (all tables) usable() tables {
	return slices.DeleteFunc(slices.Clone(all), func(t table) bool { return t.Problem != "" })
}

func (c *command) describeTables(ctx context.Context) (all tables, err error) {
	query := render("table.sql", nil)
	for _, t := range c.Tables {
		described, err := records[table](ctx, c.db, query, cmp.Or(t.Schema, "public"), t.Name, t.Key, c.Scheme.Hashed, true)
		if err != nil {
			return nil, err
		}
		all = append(all, described...)
	}
	return all, nil
}

// grantRows creates RowsUser and gives it access to the tables. Its deletions fire no triggers and do not cascade.
func (c *command) grantRows(ctx context.Context, oids []uint32) error {
	const create = "CREATE ROLE " + RowsUser + " LOGIN BYPASSRLS; ALTER ROLE " + RowsUser + " SET session_replication_role = replica"
	if err := c.db.execGenerated(ctx, "SELECT $1::text WHERE to_regrole($2) IS NULL", create, RowsUser); err != nil {
		return err
	}
	own, err := column[uint32](ctx, c.db, `SELECT oid FROM pg_class
		WHERE relnamespace = to_regnamespace('tripod_cell') AND relname IN ('checksums', 'changes', 'reference_copies')`)
	if err != nil {
		return err
	}
	return c.db.execGenerated(ctx, render("grants.sql", nil), RowsUser, append(own, oids...), []string{"SELECT", "INSERT", "UPDATE", "DELETE"})
}

// openRows describes the tables and connects c.rows.
func (c *command) openRows(ctx context.Context) (tables, error) {
	all, err := c.describeTables(ctx)
	if err != nil || c.rows.Conn != nil {
		return all, err
	}
	if err := c.grantRows(ctx, all.usable().oids()); err != nil {
		return nil, err
	}
	c.rows, err = c.cfg.connect(ctx, RowsUser, c.Database)
	return all, err
}

// takeRows makes the caller responsible for closing c.rows.
func (c *command) takeRows() conn {
	rows := c.rows
	c.rows = conn{}
	return rows
}

// scanKeys reports invalid keys in the tables that have no triggers yet. The triggers would refuse every change of such a row.
func (c *command) scanKeys(ctx context.Context, all tables) ([]cellcommand.Finding, error) {
	hashed := c.Scheme.Hashed
	id := func(t table) string { return fmt.Sprint(t.heapID(t.OIDs[0]), hashed) }
	due := slices.DeleteFunc(all.usable(), func(t table) bool { return !t.NeedsScan || t.HasTriggers || c.validKeys[id(t)] })
	if len(due) == 0 {
		return nil, nil
	}
	if key := fmt.Sprint(due, hashed); !c.keyScan.is(key) {
		if _, err := c.openRows(ctx); err != nil {
			return nil, err
		}
		c.keyScan.stop()
		rows := c.takeRows()
		c.keyScan = startTask(key, rows, func(ctx context.Context) (findings []cellcommand.Finding, _ error) {
			for _, t := range due {
				found, err := t.CheckValues(ctx, rows.Conn, hashed)
				if findings = append(findings, found...); err != nil {
					return nil, fmt.Errorf("cannot read table %s: %w", t.Table, err)
				}
			}
			return findings, nil
		})
	}
	scan := c.keyScan
	if !scan.finished() {
		return nil, pending("Tripod is checking that every row has a valid key")
	}
	c.keyScan = nil
	for _, t := range due {
		c.validKeys[id(t)] = scan.err == nil && len(scan.value) == 0
	}
	return scan.value, scan.err
}
