package cell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The timeouts end a connection to a reference cell that has lost its power.
const (
	versionTimeout       = 10 * time.Second
	referenceCopyTimeout = 10 * time.Minute
)

// errConflict means that a person must decide which rows are right.
var errConflict = errors.New("nothing was copied")

// referenceTable is a row of reference_table.sql.
type referenceTable struct {
	Schema, Name, Table string
	OIDs                []uint32
	// Keys identify a row, and Values are the other columns.
	Keys, Values []string

	// checks are the queries of reference_users.sql.
	checks []string
}

func (t referenceTable) columns() string { return strings.Join(slices.Concat(t.Keys, t.Values), ", ") }

// row returns some columns of a table's alias as a row constructor.
func row(alias string, columns []string) string {
	return "ROW(" + alias + "." + strings.Join(columns, ", "+alias+".") + ")"
}

// The temporary tables of reference table number i hold the rows of the reference cell, and the local rows that differ from them.
func incomingRows(i int) string { return fmt.Sprint("pg_temp.incoming_", i) }
func previousRows(i int) string { return fmt.Sprint("pg_temp.previous_", i) }

// referenceCopier makes the local reference tables equal to one snapshot of the reference cell.
type referenceCopier struct {
	source        referenceSource
	remote, local conn
	// applied holds the version of each table's last copy.
	applied []string
}

func (c *referenceCopier) versions(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	var names []string
	for _, t := range c.source.tables {
		names = append(names, t.Table)
	}
	return column[string](ctx, c.remote, "SELECT tripod_cell.reference_version(name::regclass) FROM unnest($1::text[]) WITH ORDINALITY t(name, n) ORDER BY n", names)
}

func (c *referenceCopier) copyChanged(ctx context.Context) error {
	versions, err := c.versions(ctx)
	if err != nil || slices.Equal(versions, c.applied) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, referenceCopyTimeout)
	defer cancel()
	err = c.remote.transaction(ctx, func() error {
		if err := c.remote.exec(ctx, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"); err != nil {
			return err
		}
		if versions, err = c.versions(ctx); err != nil {
			return err
		}
		return c.local.transaction(ctx, func() error { return c.apply(ctx, versions) })
	})
	if err == nil {
		c.applied = versions
	}
	return err
}

// apply changes all tables in one transaction. It fires no triggers, so it checks the foreign keys itself.
func (c *referenceCopier) apply(ctx context.Context, versions []string) error {
	var checks []string
	for i, t := range c.source.tables {
		if versions[i] == c.applied[i] {
			continue
		}
		if err := c.fetch(ctx, t, incomingRows(i)); err != nil {
			return fmt.Errorf("cannot read table %s: %w", t.Table, err)
		}
		if err := c.merge(ctx, t, incomingRows(i), previousRows(i)); err != nil {
			return fmt.Errorf("table %s: %w", t.Table, err)
		}
		checks = append(checks, t.checks...)
	}
	for _, check := range checks {
		if violated, err := column[string](ctx, c.local, check); err != nil {
			return err
		} else if len(violated) > 0 {
			return fmt.Errorf("%s needs a row that was deleted there, so %w. Insert that row again, or change the rows that refer to it", violated[0], errConflict)
		}
	}
	return nil
}

func (c *referenceCopier) fetch(ctx context.Context, t referenceTable, into string) error {
	query := "SELECT " + t.columns() + " FROM " + t.Table
	if err := c.local.exec(ctx, "CREATE TEMPORARY TABLE "+into+" ON COMMIT DROP AS "+query+" WITH NO DATA"); err != nil {
		return err
	}
	reader, writer := io.Pipe()
	var sending sync.WaitGroup
	var sendErr error
	sending.Go(func() {
		_, sendErr = c.remote.PgConn().CopyTo(ctx, writer, "COPY ("+query+") TO STDOUT")
		writer.CloseWithError(sendErr)
	})
	_, err := c.local.PgConn().CopyFrom(ctx, reader, "COPY "+into+" FROM STDIN")
	reader.CloseWithError(err)
	sending.Wait()
	return cmp.Or(sendErr, err, c.local.exec(ctx, "ANALYZE "+into))
}

// merge never overwrites a row at the first copy from a cell, because an application may have written that row here.
func (c *referenceCopier) merge(ctx context.Context, t referenceTable, incoming, previous string) error {
	all := slices.Concat(t.Keys, t.Values)
	sameKey := func(a, b string) string { return row(a, t.Keys) + " = " + row(b, t.Keys) }
	differing, err := c.local.Exec(ctx, fmt.Sprintf(`LOCK %s IN SHARE ROW EXCLUSIVE MODE;
		CREATE TEMPORARY TABLE %s ON COMMIT DROP AS SELECT * FROM %[1]s o WHERE NOT EXISTS (SELECT FROM %[3]s n WHERE %s AND %s::text = %s::text)`,
		t.Table, previous, incoming, sameKey("o", "n"), row("o", all), row("n", all)))
	if err != nil {
		return err
	}
	first, err := c.local.Exec(ctx, `INSERT INTO tripod_cell.reference_copies AS c VALUES ($1, $2, $3)
		ON CONFLICT (schema, name) DO UPDATE SET cell = $3 WHERE c.cell <> $3`, t.Schema, t.Name, c.source.cell)
	if err != nil {
		return err
	}
	if first.RowsAffected() > 0 && differing.RowsAffected() > 0 {
		return fmt.Errorf("%d rows differ or exist only in this cell, so %w. Write them in the reference cell, or delete them here",
			differing.RowsAffected(), errConflict)
	}
	deletion := fmt.Sprintf("DELETE FROM %s o USING %s p WHERE %s", t.Table, previous, sameKey("o", "p"))
	if len(t.Values) > 0 {
		// An update keeps the row visible to a concurrent foreign key check. It fails if rows have exchanged a unique value.
		err = c.local.exec(ctx, fmt.Sprintf(`SAVEPOINT updating; %s AND NOT EXISTS (SELECT FROM %s n WHERE %s);
			UPDATE %s o SET (%s) = %s FROM %[2]s n, %[7]s p WHERE %[3]s AND %[8]s`,
			deletion, incoming, sameKey("o", "n"), t.Table, strings.Join(t.Values, ", "), row("n", t.Values), previous, sameKey("o", "p")))
	}
	const uniqueViolation = "23505"
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == uniqueViolation {
		err = c.local.exec(ctx, "ROLLBACK TO updating; "+deletion)
	} else if len(t.Values) == 0 {
		err = c.local.exec(ctx, deletion)
	}
	if err != nil {
		return err
	}
	return c.local.exec(ctx, fmt.Sprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT * FROM %s n WHERE NOT EXISTS (SELECT FROM %[1]s o WHERE %[4]s)",
		t.Table, t.columns(), incoming, sameKey("o", "n")))
}
