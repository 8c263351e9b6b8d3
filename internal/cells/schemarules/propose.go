package schemarules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/sqlquote"
)

// historyTables are where common migration tools record their progress.
var historyTables = []string{"__efmigrationshistory", "_prisma_migrations", "_sqlx_migrations", "alembic_version", "ar_internal_metadata",
	"databasechangelog", "databasechangeloglock", "django_migrations", "flyway_schema_history", "goose_db_version", "knex_migrations",
	"knex_migrations_lock", "schema_migrations", "schema_version"}

// table is a row of catalog.sql.
type table struct {
	OID                  uint32
	Schema, Name, Quoted string
	HasPrimaryKey        bool
	Columns              []column
	ForeignKeys          []foreignKey

	// key is the proposed key column. addKey holds the statements that create it, if the table lacks it.
	key    column
	addKey string
}

type column struct {
	Name, Type string
	NotNull    bool
}

type foreignKey struct {
	Parent uint32
	Pairs  []struct{ Own, Referenced string }
}

func (t *table) column(name string) (found column) {
	if i := slices.IndexFunc(t.Columns, func(c column) bool { return c.Name == name }); i >= 0 {
		found = t.Columns[i]
	}
	return found
}

// catalog holds the tables of a database, sorted by name.
type catalog []*table

// keyedParent returns the table to which a foreign key refers, or nil unless that table has a key.
func (c catalog) keyedParent(fk foreignKey) *table {
	if i := slices.IndexFunc(c, func(t *table) bool { return t.OID == fk.Parent && t.key.Name != "" }); i >= 0 {
		return c[i]
	}
	return nil
}

// setKey takes a key column as [SCHEMA.]TABLE.COLUMN, and returns the names that its copies in other tables usually have.
func (c catalog) setKey(qualified string) (names []string, _ error) {
	for _, same := range []func(a, b string) bool{func(a, b string) bool { return a == b }, strings.EqualFold} {
		for _, t := range c {
			for _, col := range t.Columns {
				if name := t.Schema + "." + t.Name + "." + col.Name; !same(name, qualified) && !same(name, "public."+qualified) {
					continue
				}
				if t.key = col; col.Name != "id" {
					return []string{col.Name}, nil
				}
				singular := strings.TrimSuffix(t.Name, "s")
				return []string{singular + "_id", t.Name + "_id", singular}, nil
			}
		}
	}
	return nil, fmt.Errorf("the database has no column %s. Name the key as TABLE.COLUMN or SCHEMA.TABLE.COLUMN", qualified)
}

// propagate gives a key to as many tables as possible. It uses a weaker kind of evidence only when the stronger ones are exhausted.
// It returns a finding for each key column that must be added, parents first.
func (c catalog) propagate(names []string) (missing []cellcommand.Finding) {
	evidence := []func(*table) column{
		func(t *table) column { return c.keyByForeignKey(t, true) },
		func(t *table) column { return keyByName(t, names) },
		func(t *table) column { return c.keyByForeignKey(t, false) },
		c.keyOfParent,
	}
	for i := 0; i < len(evidence); i++ {
		for _, t := range c {
			if t.key.Name != "" {
				continue
			}
			if t.key = evidence[i](t); t.addKey != "" {
				missing = append(missing, cellcommand.Finding{Rule: ruleMissingKey, SQL: t.addKey,
					Message: fmt.Sprintf("table %s refers to a keyed table, but has no column %s", t.Quoted, t.key.Name)})
			}
			if t.key.Name != "" {
				i = -1
				break
			}
		}
	}
	return missing
}

// keyByForeignKey returns the first column that refers to the key of another table.
func (c catalog) keyByForeignKey(t *table, notNull bool) column {
	for _, fk := range t.ForeignKeys {
		for _, pair := range fk.Pairs {
			if parent, own := c.keyedParent(fk), t.column(pair.Own); parent != nil && pair.Referenced == parent.key.Name && own.NotNull == notNull {
				return own
			}
		}
	}
	return column{}
}

// keyByName prefers the shortest match, such as h_w_id to h_c_w_id for the key w_id.
func keyByName(t *table, names []string) (key column) {
	for _, col := range t.Columns {
		matches := slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix("_"+col.Name, "_"+name) })
		if matches && (key.Name == "" || len(col.Name) < len(key.Name)) {
			key = col
		}
	}
	return key
}

// keyOfParent proposes a new column with the key of the row to which the table refers. A trigger fills it, so the application need not change.
func (c catalog) keyOfParent(t *table) column {
	quote := func(names ...string) string { return pgx.Identifier(names).Sanitize() }
	for _, fk := range t.ForeignKeys {
		parent := c.keyedParent(fk)
		if parent == nil || t.column(parent.key.Name).Name != "" {
			continue
		}
		var matches []string
		for _, pair := range fk.Pairs {
			matches = append(matches, "parent."+quote(pair.Referenced)+" = new."+quote(pair.Own))
		}
		key := quote(parent.key.Name)
		lookup := fmt.Sprintf("(SELECT parent.%s FROM %s parent WHERE %s)", key, parent.Quoted, strings.Join(matches, " AND "))
		body := sqlquote.PostgresLiteral(fmt.Sprintf("BEGIN new.%s := coalesce(new.%[1]s, %s); RETURN new; END", key, lookup))
		t.addKey = fmt.Sprintf(`ALTER TABLE %[1]s ADD %[2]s %[3]s;
UPDATE %[1]s new SET %[2]s = %[4]s;
CREATE FUNCTION %[5]s() RETURNS trigger LANGUAGE plpgsql AS %[6]s;
CREATE TRIGGER set_key BEFORE INSERT ON %[1]s FOR EACH ROW EXECUTE FUNCTION %[5]s();`,
			t.Quoted, key, parent.key.Type, lookup, quote(t.Schema, "set_key_of_"+t.Name), body)
		return parent.key
	}
	return column{}
}

// layout prefers a reference table to a local one, because a refused write is noticed, and a missing row is not.
func (c catalog) layout() (l cellcommand.Layout) {
	for _, t := range c {
		entry := cellcommand.Table{Schema: t.Schema, Name: t.Name}
		switch {
		case t.key.Name != "":
			entry.Key = t.key.Name
			l.Tables = append(l.Tables, entry)
		case slices.Contains(historyTables, strings.ToLower(t.Name)):
			l.LocalTables, l.SeededTables = append(l.LocalTables, entry), append(l.SeededTables, entry)
		case t.HasPrimaryKey || c.isReferenced(t):
			l.ReferenceTables = append(l.ReferenceTables, entry)
		default:
			l.LocalTables = append(l.LocalTables, entry)
		}
	}
	return l
}

func (c catalog) isReferenced(t *table) bool {
	return slices.ContainsFunc(c, func(child *table) bool {
		return slices.ContainsFunc(child.ForeignKeys, func(fk foreignKey) bool { return fk.Parent == t.OID })
	})
}
