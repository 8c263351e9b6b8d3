package postgresql

import (
	"context"
	"errors"
	"fmt"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/sqlquote"
)

// target is the Dataset's primary. admin is connected to its maintenance database, and db to the imported one.
type target struct{ admin, db *psql.Session }

// subscription is the result of subscription.sql.
type subscription struct {
	Enabled, Ready         bool
	Tables, Copied, Errors int
	IdleCopySlots          []string
}

// lock excludes other commands for this database until the session ends.
func (t *target) lock(ctx context.Context) error {
	err := t.admin.Exec(ctx, "SET LOCAL lock_timeout = '10s'", "SELECT pg_advisory_lock(hashtext('tripod_import'), hashtext(:'database'))",
		"SET application_name = tripod_import")
	if sqlState(err) == lockNotAvailable {
		return errors.New("another `tripodctl import` command is working on this database. Stop it, " +
			"or terminate the session with the application_name tripod_import on the Dataset's primary")
	}
	return err
}

// owner is empty if the database does not exist.
func (t *target) owner(ctx context.Context) (string, error) {
	return t.admin.Text(ctx, "SELECT datdba::regrole FROM pg_database WHERE datname = :'database'")
}

func (t *target) subscription(ctx context.Context) (subscription, error) {
	return psql.Value[subscription](ctx, t.db, sql("subscription"))
}

// createRoles creates the missing roles, which cannot log in until the cutover.
func (t *target) createRoles(ctx context.Context, names []string) error {
	_, err := t.admin.Script(ctx, "SELECT format('CREATE ROLE %I', name) FROM unnest("+psql.Array(names)+
		`) name WHERE name NOT IN (SELECT rolname FROM pg_roles) AND name !~ '^tripod_' \gexec`)
	return err
}

func (t *target) dropDatabase(ctx context.Context) error {
	t.db.Close()
	return t.admin.Exec(ctx, `DROP DATABASE IF EXISTS :"database" WITH (FORCE)`)
}

// restoreSchema runs in the session that holds the lock, so that an abandoned restore cannot overlap with the next command.
func (t *target) restoreSchema(ctx context.Context, from Address) error {
	if _, err := t.admin.Script(ctx, fmt.Sprintf(`SELECT %s AS source, %s AS target \gset`,
		sqlquote.PostgresLiteral(from.connectTo(from.Database())), sqlquote.PostgresLiteral(conninfo(map[string]string{"dbname": from.Database()})))); err != nil {
		return err
	}
	// pg_restore fails if the archive is incomplete, so the exit status of pg_dump is not needed.
	if err := t.admin.Shell(ctx, "pg_dump -w -d :'source' --format=custom --schema-only --no-publications --no-subscriptions --lock-wait-timeout=30000"+
		" | pg_restore -w -d :'target' --single-transaction --no-tablespaces"); err != nil {
		return fmt.Errorf("cannot copy the schema: %w", err)
	}
	return nil
}

// subscribe commits synchronously. The source discards what the target has confirmed, so that must survive a failover of the Dataset.
func (t *target) subscribe(ctx context.Context, moreOptions string) error {
	_, err := t.db.Script(ctx, sql("conninfo")+`CREATE SUBSCRIPTION :"import" CONNECTION :'conninfo' PUBLICATION :"import"
		WITH (create_slot = false, streaming = off, synchronous_commit = 'on'`+moreOptions+");")
	return err
}

// updateConnection applies a new address or password. PostgreSQL restarts the workers only if the string has changed.
func (t *target) updateConnection(ctx context.Context) error {
	_, err := t.db.Script(ctx, sql("conninfo")+`ALTER SUBSCRIPTION :"import" CONNECTION :'conninfo';`)
	return err
}

// unsubscribe works without the source. DROP SUBSCRIPTION would connect to it during a table copy, so the address is replaced.
func (t *target) unsubscribe(ctx context.Context) error {
	return t.db.Exec(ctx, `ALTER SUBSCRIPTION :"import" DISABLE`, `ALTER SUBSCRIPTION :"import" SET (slot_name = NONE)`,
		`ALTER SUBSCRIPTION :"import" CONNECTION 'host=/dev/null'`, `DROP SUBSCRIPTION :"import"`,
		`DROP TABLE IF EXISTS :"import".marker`, `DROP SCHEMA IF EXISTS :"import"`)
}
