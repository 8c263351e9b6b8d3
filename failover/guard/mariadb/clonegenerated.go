package mariadb

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/sqlquote"
)

// Loading a dump computes stored generated columns again, in UTC. A value such as DATE(timestamp) depends on the time
// zone of the session that wrote the row. So the clone compares these columns with the source's.

// generatedTable is a table with stored generated columns. The columns' names are quoted.
type generatedTable struct{ plain, stored []string }

// generatedCheck holds a snapshot of the source that is only a moment older than the dump's.
type generatedCheck struct {
	tables map[string]*generatedTable
	// source is nil if there is no such table.
	source *mysqlfamily.Reader
}

// generatedSettings keep the snapshot open for as long as the dump takes.
const generatedSettings = verifySettings + ", wait_timeout = 31536000"

func (c clone) beginGeneratedCheck(ctx context.Context) (g generatedCheck, err error) {
	columns, err := c.source.Rows(ctx, `SELECT table_schema AS db, table_name AS name, column_name, is_generated = 'NEVER' AS plain
		FROM information_schema.COLUMNS WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
		AND (is_generated = 'NEVER' OR extra LIKE '%STORED GENERATED%' AND generation_expression NOT IN ('ROW START', 'ROW END')) ORDER BY ordinal_position`)
	if err != nil {
		return g, fmt.Errorf("cannot list the source's generated columns: %w", err)
	}
	g.tables = map[string]*generatedTable{}
	for _, column := range columns {
		name := sqlquote.MySQLIdentifier(column["db"], column["name"])
		if g.tables[name] == nil {
			g.tables[name] = &generatedTable{}
		}
		if table := g.tables[name]; column.Int("plain") == 1 {
			table.plain = append(table.plain, sqlquote.MySQLIdentifier(column["column_name"]))
		} else {
			table.stored = append(table.stored, sqlquote.MySQLIdentifier(column["column_name"]))
		}
	}
	if maps.DeleteFunc(g.tables, func(_ string, table *generatedTable) bool { return len(table.stored) == 0 }); len(g.tables) == 0 {
		return g, nil
	}
	if g.source, err = (mysqlfamily.Scanner{Settings: generatedSettings}).NewReaderAt(ctx, c.login); err != nil {
		return g, err
	}
	return g, g.source.Begin(ctx)
}

func (g *generatedCheck) close() {
	if g.source != nil {
		g.source.Close()
		g.source = nil
	}
}

// restoreGeneratedValues computes the columns of a table that differs once more, in the source's default time zone.
// It fails if they still differ.
func (c clone) restoreGeneratedValues(ctx context.Context, g *generatedCheck) error {
	if g.source == nil {
		return nil
	}
	defer g.close()
	fresh, err := mysqlfamily.Scanner{Settings: generatedSettings}.NewReaderAt(ctx, c.Local())
	if err != nil {
		return err
	}
	defer fresh.Close()
	zone, err := c.source.Row(ctx, "SELECT @@GLOBAL.time_zone AS name")
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(g.tables)) {
		query := g.tables[name].digestQuery(name)
		theirs, err := g.source.Query(ctx, crashCheckComment+query)
		if err == nil {
			err = g.source.ReleaseLocks(ctx)
		}
		if err != nil {
			return fmt.Errorf("cannot read the generated columns of table %s on the source: %w", name, err)
		}
		own, err := fresh.Query(ctx, query)
		if err == nil && generatedValuesDiffer(theirs, own) {
			err = c.fresh.Exec(ctx, "SET STATEMENT time_zone = ?, sql_mode = '', system_versioning_alter_history = KEEP FOR ALTER TABLE "+name+
				" FORCE, ALGORITHM = COPY", zone["name"])
			if err == nil {
				own, err = fresh.Query(ctx, query)
			}
		}
		if err != nil {
			return fmt.Errorf("cannot check the generated columns of table %s: %w", name, err)
		}
		if generatedValuesDiffer(theirs, own) {
			return fmt.Errorf("a clone would change the stored generated columns of table %[1]s, because its rows were written with different session "+
				"settings, such as time_zone. On the primary, make them plain columns with ALTER TABLE ... MODIFY, which keeps the values, "+
				"or compute them again with ALTER TABLE %[1]s FORCE, ALGORITHM = COPY", name)
		}
	}
	return nil
}

// digestQuery divides the rows into 4096 buckets. It returns each bucket, a digest of its plain columns, and one of all its columns.
func (t *generatedTable) digestQuery(name string) string {
	plain, all := digestOf(t.plain), digestOf(slices.Concat(t.plain, t.stored))
	const sum = "sum(CAST(conv(right(%s, 15), 16, 10) AS UNSIGNED))"
	return fmt.Sprintf("SELECT left(%s, 3), "+sum+", "+sum+" FROM %s GROUP BY 1", plain, plain, all, name)
}

// generatedValuesDiffer ignores the buckets whose plain columns differ, which a client has changed between the two snapshots.
func generatedValuesDiffer(theirs, own [][]string) bool {
	digests := map[[2]string]string{}
	for _, bucket := range theirs {
		digests[[2]string(bucket)] = bucket[2]
	}
	return slices.ContainsFunc(own, func(bucket []string) bool {
		digest, comparable := digests[[2]string(bucket)]
		return comparable && digest != bucket[2]
	})
}
