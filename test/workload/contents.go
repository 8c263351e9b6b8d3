package workload

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// separator stands between the columns of a row.
const separator = "|"

// Contents is everything that the checker reads from one server.
type Contents struct {
	// Objects maps "KIND NAME" to the definition of a schema object, an account, a grant or a prepared transaction.
	Objects map[string]string
	// Rows maps a table to its rows, each with all of its columns. Tables of non-transactional
	// storage engines are left out: nothing is promised for their rows.
	Rows map[string][]string

	replicasHidePrepared bool
}

// Read returns the contents of db's current database and the server's accounts. It needs an
// administrator's connection. It takes no snapshot, so the result is consistent only while
// nothing is written.
func Read(ctx context.Context, d *Dialect, db *sql.DB) (*Contents, error) {
	c := &Contents{Objects: map[string]string{}, Rows: map[string][]string{}, replicasHidePrepared: d.replicasHidePrepared}
	for kind, query := range d.catalog {
		rows, err := readRows(ctx, db, query)
		if err != nil {
			return nil, fmt.Errorf("list objects of kind %s: %w", kind, err)
		}
		slices.Sort(rows)
		for _, row := range rows {
			name, definition, _ := strings.Cut(row, separator)
			c.Objects[kind+" "+name] += definition + "\n"
		}
	}
	prepared, err := readRows(ctx, db, d.listPrepared)
	if err != nil {
		return nil, fmt.Errorf("list prepared transactions: %w", err)
	}
	for _, row := range prepared {
		c.Objects[preparedKind+" "+row[strings.LastIndex(row, separator)+1:]] = ""
	}
	tables, err := readRows(ctx, db, d.transactionalTables)
	if err != nil {
		return nil, fmt.Errorf("list tables: %w", err)
	}
	for _, table := range tables {
		if c.Rows[table], err = ReadTable(ctx, d, db, table); err != nil {
			return nil, fmt.Errorf("read table %s: %w", table, err)
		}
	}
	return c, nil
}

// ReadTable returns the rows of one table, in the format of [Contents].
func ReadTable(ctx context.Context, d *Dialect, db *sql.DB, table string) ([]string, error) {
	q := d.identifierQuote
	return readRows(ctx, db, "SELECT * FROM "+q+strings.ReplaceAll(table, q, q+q)+q)
}

func readRows(ctx context.Context, db *sql.DB, query string) ([]string, error) {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	values, targets, texts := make([]sql.NullString, len(columns)), make([]any, len(columns)), make([]string, len(columns))
	for i := range values {
		targets[i] = &values[i]
	}
	var all []string
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		for i, value := range values {
			if texts[i] = value.String; !value.Valid {
				texts[i] = "NULL"
			}
		}
		all = append(all, strings.Join(texts, separator))
	}
	return all, rows.Err()
}

// Diff lists where replica differs from primary, in one sentence for each object or table.
func Diff(primary, replica *Contents) []string {
	var found []string
	for _, key := range unionOfKeys(primary.Objects, replica.Objects) {
		want, expected := primary.Objects[key]
		switch got, exists := replica.Objects[key]; {
		case replica.replicasHidePrepared && strings.HasPrefix(key, preparedKind+" "):
		case !exists:
			found = append(found, key+" is missing")
		case !expected:
			found = append(found, key+" is unexpected")
		case got != want:
			found = append(found, fmt.Sprintf("%s is %q instead of %q", key, got, want))
		}
	}
	for _, table := range unionOfKeys(primary.Rows, replica.Rows) {
		found = append(found, DiffRows(table, primary.Rows[table], replica.Rows[table])...)
	}
	return found
}

func unionOfKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// DiffRows compares multisets, because a table without a primary key may hold a row twice.
func DiffRows(table string, want, got []string) []string {
	surplus := map[string]int{}
	for _, row := range got {
		surplus[row]++
	}
	for _, row := range want {
		surplus[row]--
	}
	var missing, unexpected []string
	for row, n := range surplus {
		if n < 0 {
			missing = append(missing, row)
		} else if n > 0 {
			unexpected = append(unexpected, row)
		}
	}
	var found []string
	if len(missing) > 0 {
		found = append(found, fmt.Sprintf("table %s lacks %d rows, such as %.60q", table, len(missing), slices.Min(missing)))
	}
	if len(unexpected) > 0 {
		found = append(found, fmt.Sprintf("table %s has %d unexpected rows, such as %.60q", table, len(unexpected), slices.Min(unexpected)))
	}
	return found
}
