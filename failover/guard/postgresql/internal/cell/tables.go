package cell

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/cells/slots"
)

// table is a row of table.sql. PostgreSQL has quoted all of its names.
type table struct {
	Name, Key, KeyType string
	// OIDs lists the table and then its partitions.
	OIDs []uint32
	// Columns are sorted by name.
	Columns []string
	// Repairs are the statements that replace missing, disabled and outdated triggers.
	Repairs []string
	// Problem continues a sentence that begins with the table's name. It is empty if the table can be protected.
	Problem string
}

// id includes the key column, because another key puts the same rows into other slots.
func (t table) id() string { return t.Name + "." + t.Key }

// filter returns the condition that selects the rows of some slots.
func (t table) filter(scheme slots.Scheme, set slots.Set) string {
	key := expressionsFor(scheme, t.KeyType, t.Key)
	if len(scheme.Pinned) > 0 {
		key.Slot = fmt.Sprintf("coalesce(array_position(%s, %s) + %d, %s)", array(scheme.Pinned), key.Text, scheme.Slots-1, key.Slot)
	}
	return "(" + key.Slot + " <@ " + multirange(set) + ")"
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
func (c *command) grantRows(ctx context.Context, all tables) error {
	const create = "CREATE ROLE " + RowsUser + " LOGIN BYPASSRLS; ALTER ROLE " + RowsUser + " SET session_replication_role = replica"
	if err := c.db.execGenerated(ctx, "SELECT $1::text WHERE to_regrole($2) IS NULL", create, RowsUser); err != nil {
		return err
	}
	return c.db.execGenerated(ctx, render("grants.sql", nil), RowsUser, all.usable().oids(), []string{"SELECT", "INSERT", "UPDATE", "DELETE"})
}

// openRows describes the tables and connects c.rows.
func (c *command) openRows(ctx context.Context) (tables, error) {
	all, err := c.describeTables(ctx)
	if err != nil || c.rows.Conn != nil {
		return all, err
	}
	if err := c.grantRows(ctx, all); err != nil {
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
