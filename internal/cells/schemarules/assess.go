package schemarules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

const (
	ruleMissingKey cellcommand.Rule = "MissingKey"
	ruleWALLevel   cellcommand.Rule = "WALLevel"
)

var catalogSQL = render("catalog.sql")

// Plan is the part of a KeySpace that depends on the database's schema.
type Plan struct {
	cellcommand.Layout
	Hashed bool
	// newColumns create the key columns that the plan needs.
	newColumns []cellcommand.Finding
}

// Propose derives a plan from key columns, each written as [SCHEMA.]TABLE.COLUMN.
func Propose(ctx context.Context, db *pgx.Conn, keys []string) (plan Plan, _ error) {
	rows, _ := db.Query(ctx, catalogSQL, cellcommand.Layout{}) // CollectRows returns the error
	tables, err := pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[table])
	if err != nil {
		return plan, fmt.Errorf("cannot read the catalog: %w", err)
	}
	c := catalog(tables)
	var names []string
	for _, key := range keys {
		more, err := c.setKey(key)
		if err != nil {
			return plan, err
		}
		names = append(names, more...)
	}
	given, err := DescribeKeys(ctx, db, c.layout().Tables, true)
	if err != nil {
		return plan, err
	}
	plan.Hashed = slices.ContainsFunc(given, func(k Key) bool { return k.Type != "bigint" })
	plan.newColumns = c.propagate(names)
	plan.Layout = c.layout()
	plan.Lanes = cellcommand.DefaultLanes
	return plan, nil
}

// Assess returns every obstacle to a plan. It reads the keyed tables whose type admits invalid keys.
func Assess(ctx context.Context, db *pgx.Conn, plan Plan) ([]cellcommand.Finding, error) {
	findings, err := Check(ctx, db, plan.Layout, plan.Hashed)
	if err != nil {
		return nil, err
	}
	if len(plan.newColumns) > 0 {
		findings = slices.Concat(plan.newColumns, slices.DeleteFunc(findings, func(f cellcommand.Finding) bool { return f.Rule == ruleMissingKey }))
	}
	keys, err := DescribeKeys(ctx, db, plan.Tables, plan.Hashed)
	if err != nil {
		return nil, err
	}
	var invalid []cellcommand.Finding
	for _, k := range keys {
		found, err := k.CheckValues(ctx, db, plan.Hashed)
		if err != nil {
			return nil, fmt.Errorf("cannot read table %s: %w", k.Table, err)
		}
		invalid = append(invalid, found...)
	}
	var level string
	if err := db.QueryRow(ctx, "SHOW wal_level").Scan(&level); err != nil {
		return nil, err
	}
	if level != "logical" {
		findings = append(findings, cellcommand.Finding{Rule: ruleWALLevel,
			Message: fmt.Sprintf(`wal_level is %s, but a move requires "logical". Set the parameter in the Dataset`, level)})
	}
	return append(invalid, findings...), nil
}

// Connect opens a read-only session for the functions of this package. The address is a libpq connection string or URL.
func Connect(ctx context.Context, address string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(address)
	if err != nil {
		return nil, err
	}
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, 10*time.Second)
	config.RuntimeParams["client_encoding"] = "UTF8"
	db, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	// With row security, a scan would otherwise miss rows without an error.
	if _, err := db.Exec(ctx, `SET default_transaction_read_only = on; SET search_path = pg_catalog; SET row_security = off; SET jit = off;
		SET standard_conforming_strings = on; SET lock_timeout = '10s'`); err != nil {
		return nil, errors.Join(err, db.Close(ctx))
	}
	return db, nil
}

// Script joins the statements of findings. It is empty if they have none.
func Script(findings []cellcommand.Finding) (script string) {
	for _, f := range findings {
		if f.SQL != "" {
			// A line break in a name would end the comment.
			script += "-- " + strings.Join(strings.Fields(f.String()), " ") + "\n" + f.SQL + "\n\n"
		}
	}
	return script
}
