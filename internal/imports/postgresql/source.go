package postgresql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	closeDatabase = `ALTER DATABASE :"database" ALLOW_CONNECTIONS false`
	// clients selects from pg_stat_activity what could write to the database. It omits autovacuum and the import's own sessions.
	clients = `datname = :'database' AND usesysid IS NOT NULL AND backend_type <> 'autovacuum worker' AND pid <> pg_backend_pid()
		AND pid IS DISTINCT FROM (SELECT active_pid FROM pg_replication_slots WHERE slot_name = :'import')`
	// advanceMarker returns a new token. A target that has it also has every earlier commit. A counter could repeat after a failover.
	advanceMarker = `UPDATE :"import".marker SET token = gen_random_uuid() RETURNING token`
)

// source is the server that is imported from. admin is connected to its maintenance database, and db to the imported one.
type source struct{ admin, db *psql.Session }

// databaseInfo is the result of database.sql. Owner and Locale are SQL fragments.
type databaseInfo struct {
	Version, ConnectionLimit       int
	Owner, Encoding, Locale        string
	LibcLocales, Extensions, Roles []string
}

// table is a row of tables.sql. Name and Columns are quoted.
type table struct{ Name, Columns, Problem string }

func (s *source) info(ctx context.Context) (databaseInfo, error) {
	return psql.Value[databaseInfo](ctx, s.db, sql("database"))
}

// schema has a lock timeout, because it can queue behind DDL that waits for this command's comparison of a table.
func (s *source) schema(ctx context.Context) (hashes map[string]string, err error) {
	text, err := s.db.Text(ctx, "SET LOCAL lock_timeout = '10s'", sql("relations", "schema"))
	if err != nil {
		return nil, fmt.Errorf("cannot read the schema: %w", err)
	}
	err = json.Unmarshal([]byte(text), &hashes)
	return hashes, err
}

// tables returns the tables whose rows are imported.
func (s *source) tables(ctx context.Context, skip []string) ([]table, error) {
	tables, err := psql.Column[table](ctx, s.db, sql("relations", "tables"))
	for _, name := range skip {
		if err == nil && !slices.ContainsFunc(tables, func(t table) bool { return t.Name == name }) {
			err = fmt.Errorf("--skip-rows names %q, but the source has no such table. Use the form SCHEMA.TABLE, and name each partition", name)
		}
	}
	return slices.DeleteFunc(tables, func(t table) bool { return slices.Contains(skip, t.Name) }), err
}

// publish lists the tables, because FOR ALL TABLES requires a superuser.
func (s *source) publish(ctx context.Context, tables []table) error {
	names := []string{`:"import".marker`}
	for _, t := range tables {
		if t.Problem != "" {
			return fmt.Errorf("table %s %s", t.Name, t.Problem)
		}
		names = append(names, "ONLY "+t.Name)
	}
	return s.db.Exec(ctx, "SET LOCAL lock_timeout = '30s'", `CREATE SCHEMA :"import"`,
		`CREATE TABLE :"import".marker (id integer PRIMARY KEY, token uuid)`, `INSERT INTO :"import".marker VALUES (1)`,
		`CREATE PUBLICATION :"import" FOR TABLE `+strings.Join(names, ", "))
}

func (s *source) unpublish(ctx context.Context) error {
	return s.db.Exec(ctx, `DROP PUBLICATION IF EXISTS :"import"`, `DROP TABLE IF EXISTS :"import".marker`, `DROP SCHEMA IF EXISTS :"import"`)
}

// terminate returns when no other session matches a condition on pg_stat_activity.
func (s *source) terminate(ctx context.Context, condition string) error {
	return await(ctx, s.admin, "the import's earlier sessions on the source have ended",
		"SELECT count(pg_terminate_backend(pid)) = 0 FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND "+condition)
}

// dropSlots drops the import's slot, and those that PostgreSQL has created to copy tables to the target with this system identifier.
func (s *source) dropSlots(ctx context.Context, targetID string) error {
	pattern := "('^(' || :'import' || " + sqlquote.PostgresLiteral("|pg_[0-9]+_sync_[0-9]+_"+targetID+")$") + ")"
	// A subscription's walsenders use the name of their slot as application_name.
	if err := s.terminate(ctx, "datname = :'database' AND application_name ~ "+pattern); err != nil {
		return err
	}
	slots := " FROM pg_replication_slots WHERE database = :'database' AND slot_name ~ " + pattern
	if err := await(ctx, s.admin, "the replication slots are inactive", "SELECT count(pg_terminate_backend(active_pid)) = 0"+slots); err != nil {
		return err
	}
	return s.admin.Exec(ctx, "SELECT pg_drop_replication_slot(slot_name)"+slots)
}

// fence returns when no client can commit in the database, not even a superuser.
func (s *source) fence(ctx context.Context) error {
	if err := s.admin.Exec(ctx, closeDatabase); err != nil {
		return err
	}
	// A backend may have passed the check of datallowconn, and not be in pg_stat_activity yet. InitPostgres holds this lock in between.
	const starting = ` FROM pg_locks WHERE locktype = 'object' AND classid = 'pg_database'::regclass AND mode = 'RowExclusiveLock'
		AND objid = (SELECT oid FROM pg_database WHERE datname = :'database')`
	logins, err := psql.Column[string](ctx, s.db, "SELECT virtualtransaction"+starting)
	if err != nil {
		return err
	}
	if err := await(ctx, s.db, "the source's pending logins have ended",
		"SELECT count(*) = 0"+starting+" AND virtualtransaction = ANY ("+psql.Array(logins)+")"); err != nil {
		return err
	}
	return await(ctx, s.db, "the source has no clients", "SELECT count(pg_terminate_backend(pid)) = 0 FROM pg_stat_activity WHERE "+clients)
}

// confirmFence checks the fence again, and waits until it would survive a failover to a connected standby of the source.
func (s *source) confirmFence(ctx context.Context) error {
	position, err := s.db.Text(ctx, `SELECT pg_current_wal_flush_lsn() FROM pg_database WHERE datname = :'database' AND NOT datallowconn
		AND NOT EXISTS (SELECT FROM pg_prepared_xacts WHERE database = :'database') AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE `+clients+")")
	if err != nil {
		return err
	}
	if position == "" {
		return errors.New("the source can still commit, because it has a prepared transaction or was reopened. Check pg_prepared_xacts")
	}
	return await(ctx, s.db, "the source's standbys have received the WAL that closes the database",
		`SELECT count(*) = 0 FROM pg_stat_replication JOIN pg_stat_activity USING (pid)
		WHERE datid IS NULL AND replay_lsn IS NOT NULL AND flush_lsn < `+sqlquote.PostgresLiteral(position))
}

// sequenceValues returns the statements that give the target's sequences their current values.
func (s *source) sequenceValues(ctx context.Context) ([]string, error) {
	names, err := psql.Column[string](ctx, s.db, sql("relations")+"SELECT name FROM relations WHERE relkind = 'S'")
	if err != nil {
		return nil, err
	}
	// pg_sequences does not show the value of a sequence that was restarted and not used since.
	statements := make([]string, len(names))
	for i, name := range names {
		statements[i] = "SELECT last_value || ',' || is_called FROM " + name
	}
	text, err := s.db.Text(ctx, statements...)
	for i, arguments := range strings.Fields(text) {
		statements[i] = "SELECT setval(" + sqlquote.PostgresLiteral(names[i]) + ", " + arguments + ")"
	}
	return statements, err
}
