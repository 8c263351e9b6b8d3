package cell

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/schemarules"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/pgroles"
	"tripod.dev/tripod/internal/sqlquote"
)

// maxDumpBytes keeps a compressed dump below the size of a gRPC message.
const maxDumpBytes = 2 << 20

// psqlCommand matches the lines with which pg_dump protects psql from the rest of its output.
var psqlCommand = regexp.MustCompile(`(?m)^\\(un)?restrict [[:alnum:]]+$`)

// schemaDump is the content of cellcommand.Request.Dump. Each field holds SQL.
type schemaDump struct{ Roles, Schema, Rows, Settings string }

// schemaCopier has the steps that give a new cell the schema of the reference cell.
type schemaCopier struct{ *command }

func isEmpty(ctx context.Context, db conn) (bool, error) {
	return value[bool](ctx, db, "WITH "+schemarules.RelationsSQL+" SELECT NOT EXISTS (SELECT FROM relations)", cellcommand.Layout{})
}

// await runs the step's work on a connection of its own, and answers with its result once.
func (c schemaCopier) await(ctx context.Context, work func(context.Context, conn) ([]byte, error)) error {
	if !c.schemaCopy.is(string(c.Step)) {
		db, err := c.cfg.connect(ctx, superuser, c.Database)
		if err != nil {
			return err
		}
		c.schemaCopy.stop()
		c.schemaCopy = startTask(string(c.Step), db, func(ctx context.Context) ([]byte, error) { return work(ctx, db) })
	}
	finished := c.schemaCopy
	if !finished.finished() {
		return errWorking
	}
	if c.schemaCopy, c.response.Dump = nil, finished.value; finished.err != nil {
		return refused("%v", finished.err)
	}
	return nil
}

func (c schemaCopier) export(ctx context.Context) error {
	if c.state.Replication != nil || c.state.Migrating {
		return pending("the schema is copied when the current move or migration has ended")
	}
	cfg, database, seeded := c.cfg, c.Database, c.SeededTables
	return c.await(ctx, func(ctx context.Context, db conn) ([]byte, error) {
		dump, err := dumpSchema(ctx, cfg, database, seeded)
		if err != nil {
			return nil, err
		}
		if err := dump.addRoles(ctx, db); err != nil {
			return nil, err
		}
		return dump.encode()
	})
}

func dumpSchema(ctx context.Context, cfg Config, database string, seeded []cellcommand.Table) (dump schemaDump, err error) {
	run := func(args ...string) (string, error) {
		out, err := cfg.RunTool(ctx, "pg_dump", append(args, "--encoding=UTF8", "--lock-wait-timeout=60000", fmt.Sprintf(
			"--dbname=host=%s port=%d user=%s dbname=%s options='-c role=none'",
			sqlquote.ConnInfoValue(cfg.SocketDirectory), cfg.Port, superuser, sqlquote.ConnInfoValue(database)))...)
		return psqlCommand.ReplaceAllString(string(out), ""), err
	}
	dump.Schema, err = run("--schema-only", "--no-tablespaces", "--no-subscriptions", "--exclude-schema=tripod", "--exclude-schema=tripod_*")
	if err != nil || len(seeded) == 0 {
		return dump, err
	}
	args := []string{"--data-only", "--column-inserts"}
	for _, t := range seeded {
		args = append(args, "--table="+pgx.Identifier{t.Schema, t.Name}.Sanitize())
	}
	dump.Rows, err = run(args...)
	return dump, err
}

func (d *schemaDump) addRoles(ctx context.Context, db conn) error {
	roles, err := column[string](ctx, db, render("roles.sql", nil))
	if err != nil {
		return err
	}
	grants, err := column[string](ctx, db, pgroles.Grants)
	if err != nil {
		return err
	}
	settings, err := column[pgroles.Setting](ctx, db, pgroles.Settings)
	d.Roles = strings.Join(slices.Concat(roles, grants), ";\n")
	for _, setting := range settings {
		d.Settings += setting.SQL() + ";\n"
	}
	return err
}

func (d *schemaDump) encode() ([]byte, error) {
	var encoded bytes.Buffer
	compressor := gzip.NewWriter(&encoded)
	if err := json.NewEncoder(compressor).Encode(d); err != nil {
		return nil, err
	}
	if err := compressor.Close(); err != nil {
		return nil, err
	}
	if encoded.Len() > maxDumpBytes {
		return nil, fmt.Errorf("the schema and the initial rows of local tables exceed %d MiB when they are compressed", maxDumpBytes>>20)
	}
	return encoded.Bytes(), nil
}

func (c schemaCopier) load(ctx context.Context) error {
	decompressor, err := gzip.NewReader(bytes.NewReader(c.Dump))
	var dump schemaDump
	if err != nil || json.NewDecoder(decompressor).Decode(&dump) != nil {
		return invalidCommand("lacks the schema to import")
	}
	// The dump grants privileges to Tripod's roles.
	if err := c.grantRows(ctx, nil); err != nil {
		return err
	}
	seeded := c.SeededTables
	return c.await(ctx, func(ctx context.Context, db conn) ([]byte, error) {
		return nil, db.transaction(ctx, func() error { return dump.restore(ctx, db, seeded) })
	})
}

// restore must run in a transaction. The dump has Tripod's triggers, including the event trigger, but not their functions.
func (d *schemaDump) restore(ctx context.Context, db conn, seeded []cellcommand.Table) error {
	if empty, err := isEmpty(ctx, db); !empty {
		return err
	}
	for _, statements := range []string{createReferenceUser, "DROP EVENT TRIGGER tripod_cell_protect_tables", d.Roles, d.Schema} {
		if err := db.exec(ctx, statements); err != nil {
			return err
		}
	}
	unsafe, err := column[string](ctx, db, render("unsafe_seeds.sql", nil), seeded)
	if len(unsafe) > 0 {
		return fmt.Errorf("local table %s cannot have initialRows Copied, because it has partitions, rules, or user-defined functions or types", unsafe[0])
	} else if err != nil {
		return err
	}
	return db.exec(ctx, d.Rows+d.Settings)
}
