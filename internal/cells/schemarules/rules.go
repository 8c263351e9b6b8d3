// Package schemarules checks whether the rows of a PostgreSQL database can move between cells, and proposes a layout for its
// tables. It only reads. The guard and tripodctl use it, so an assessment finds what a move would refuse.
package schemarules

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"strings"
	"text/template"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

//go:embed sql/*.sql
var files embed.FS

var (
	// RelationsSQL defines the common table expressions relations and shared_sequences, for a layout in $1.
	RelationsSQL = render("relations.sql")
	// KeySQL returns the fields of Key, after the table's OID and the column's number.
	KeySQL = render("key.sql")

	rulesSQL = render("rules.sql")
)

// render panics at startup if an embedded template is invalid.
func render(file string) string {
	var text strings.Builder
	if err := template.Must(template.ParseFS(files, "sql/*.sql")).ExecuteTemplate(&text, file, nil); err != nil {
		panic(err)
	}
	return text.String()
}

// Key describes the key column of a keyed table. PostgreSQL has quoted its names.
type Key struct {
	Table, Column string
	// Type is bigint, text or uuid. Value is an expression for the column that can be cast to that type in a row filter.
	Type, Value string
	IsDomain    bool
	// NeedsScan is true if the column's type admits values that are not valid keys.
	NeedsScan bool
	// Problem continues a sentence that begins with the table's name. It is empty if the column can be a key.
	Rule         cellcommand.Rule
	Problem, Fix string
}

// KeyColumns lists the columns of KeySQL that belong to Key.
const KeyColumns = "name, key, key_type, key_value, is_domain, needs_scan, rule, problem, fix"

// DescribeKeys returns the key of each table. The session's search_path must be pg_catalog, as for all functions of this package.
func DescribeKeys(ctx context.Context, db *pgx.Conn, tables []cellcommand.Table, hashed bool) ([]Key, error) {
	keys := make([]Key, len(tables))
	for i, t := range tables {
		rows, _ := db.Query(ctx, "SELECT "+KeyColumns+" FROM ("+KeySQL+") AS described", cmp.Or(t.Schema, "public"), t.Name, t.Key, hashed)
		var err error
		if keys[i], err = pgx.CollectOneRow(rows, pgx.RowToStructByPos[Key]); err != nil {
			return nil, fmt.Errorf("cannot describe table %s: %w", t.Name, err)
		}
	}
	return keys, nil
}

// Check returns the violations that the catalog shows, in an order in which their statements can be run. It reads no table.
func Check(ctx context.Context, db *pgx.Conn, layout cellcommand.Layout, hashed bool) (findings []cellcommand.Finding, _ error) {
	keys, err := DescribeKeys(ctx, db, layout.Tables, hashed)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if k.Problem != "" {
			findings = append(findings, cellcommand.Finding{Rule: k.Rule, Message: "table " + k.Table + " " + k.Problem, SQL: k.Fix})
		}
	}
	rows, _ := db.Query(ctx, rulesSQL, layout) // AppendRows returns the error
	return pgx.AppendRows(findings, rows, pgx.RowToStructByPos[cellcommand.Finding])
}

// CheckValues reads a table, and reports if it has a row that the ownership check would refuse in every cell.
func (k Key) CheckValues(ctx context.Context, db *pgx.Conn, hashed bool) ([]cellcommand.Finding, error) {
	if !k.NeedsScan || k.Problem != "" {
		return nil, nil
	}
	invalid := "false"
	if !hashed || k.Type == "bigint" {
		invalid = `CASE WHEN key ~ '^\s*[-+]?[0-9]{1,100}\s*$' THEN key::numeric NOT BETWEEN -9223372036854775808 AND 9223372036854775807 ELSE true END`
	}
	// The messages contain no key, because everyone who may read the KeySpace sees them.
	rows, _ := db.Query(ctx, "SELECT key IS NULL FROM (SELECT "+k.Column+`::text COLLATE "C" FROM `+k.Table+") AS keys(key) "+
		"WHERE key IS NULL OR "+invalid+" LIMIT 1")
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (cellcommand.Finding, error) {
		var isNull bool
		err, problem := row.Scan(&isNull), `values that are not 64-bit integers. Correct them, or use the keyType "Hashed"`
		if isNull {
			problem = "nulls. Give each row a key"
		}
		return cellcommand.Finding{Rule: cellcommand.RuleKeyValue, Message: fmt.Sprintf("key column %s of table %s has %s", k.Column, k.Table, problem)}, err
	})
}
