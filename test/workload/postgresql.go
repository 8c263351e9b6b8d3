package workload

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// PostgreSQL is the dialect of PostgreSQL 15 and newer. The clients' role needs CREATEROLE.
var PostgreSQL = &Dialect{
	catalog: map[string]string{
		"table": `SELECT relname, relpersistence::text, relowner::regrole::text FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace`,
		"column": `SELECT column_name, table_name, ordinal_position, data_type, column_default, is_nullable
			FROM information_schema.columns WHERE table_schema = 'public'`,
		"index":   `SELECT indexname, indexdef FROM pg_indexes WHERE schemaname = 'public'`,
		"view":    `SELECT viewname, definition FROM pg_views WHERE schemaname = 'public'`,
		"routine": `SELECT proname, pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace`,
		"trigger": `SELECT tgname, pg_get_triggerdef(oid), tgenabled::text FROM pg_trigger WHERE NOT tgisinternal`,
		// A standby's last_value is ahead of the primary's, which logs 32 values in advance.
		"sequence": `SELECT sequencename, start_value, increment_by FROM pg_sequences WHERE schemaname = 'public'`,
		"account":  `SELECT rolname, rolconnlimit, rolpassword, rolcanlogin, rolsuper FROM pg_authid`,
		"grant": `SELECT a.grantee::regrole::text, relname, a.privilege_type FROM pg_class, aclexplode(relacl) a
			WHERE relnamespace = 'public'::regnamespace`,
	},
	transactionalTables: `SELECT tablename FROM pg_tables WHERE schemaname = 'public'`,
	identifierQuote:     `"`,
	interrupted: func(err error) bool {
		var answer *pgconn.PgError
		return !errors.As(err, &answer) || strings.HasPrefix(answer.Code, "57") // shutdown, crash or cancellation
	},

	series: "generate_series(1, {n}) AS seq",
	createTickets: `CREATE TABLE {name} (id bigint PRIMARY KEY, v bigint NOT NULL,
		serial_number bigint GENERATED ALWAYS AS IDENTITY UNIQUE, ticket bigint UNIQUE DEFAULT nextval('{p}numbers'))`,
	createProcedure: "CREATE PROCEDURE {name}(k bigint) LANGUAGE sql AS 'INSERT INTO {p}accounts (id, v) VALUES (k, {n})'",
	createTrigger: []string{"BEGIN",
		"CREATE OR REPLACE FUNCTION {p}copy_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO {p}audit VALUES (NEW.id, NEW.v); RETURN NULL; END'",
		"CREATE TRIGGER {name} AFTER INSERT ON {p}orders FOR EACH ROW EXECUTE FUNCTION {p}copy_row()", "COMMIT"},
	dropTrigger: "DROP TRIGGER {name} ON {p}orders",

	prepare:              []string{"BEGIN", insertTwoPhaseRow, "PREPARE TRANSACTION '{name}'"},
	commitPrepared:       "COMMIT PREPARED '{name}'",
	rollbackPrepared:     "ROLLBACK PREPARED '{name}'",
	listPrepared:         "SELECT gid FROM pg_prepared_xacts",
	replicasHidePrepared: true,

	objects: []objectKind{{
		kind:   "column",
		create: []string{"ALTER TABLE {p}accounts ADD COLUMN {name} bigint DEFAULT {n}"},
		alter:  []string{"ALTER TABLE {p}accounts ALTER COLUMN {name} TYPE numeric, ALTER COLUMN {name} SET DEFAULT {n}"},
		drop:   []string{"ALTER TABLE {p}accounts DROP COLUMN {name}"},
	}, {
		kind:   "index",
		create: []string{"CREATE INDEX {name} ON {p}accounts (v)"},
		drop:   []string{"DROP INDEX {name}"},
	}, {
		kind:   "view",
		create: []string{"CREATE VIEW {name} AS SELECT id, v + {n} AS v FROM {p}accounts"},
		alter:  []string{"CREATE OR REPLACE VIEW {name} AS SELECT id, v - {n} AS v FROM {p}accounts"},
		drop:   []string{"DROP VIEW {name}"},
	}, {
		kind:   "routine",
		create: []string{"CREATE FUNCTION {name}() RETURNS bigint LANGUAGE sql AS 'SELECT {n}::bigint'"},
		alter:  []string{"CREATE OR REPLACE FUNCTION {name}() RETURNS bigint LANGUAGE sql AS 'SELECT -{n}::bigint'"},
		drop:   []string{"DROP FUNCTION {name}"},
	}, {
		kind:   "sequence",
		create: []string{"CREATE SEQUENCE {name} START WITH {n}"},
		alter:  []string{"ALTER SEQUENCE {name} INCREMENT BY {n}"},
		drop:   []string{"DROP SEQUENCE {name}"},
	}, {
		kind:   "account",
		create: []string{"CREATE ROLE {name} LOGIN PASSWORD 'secret {n}' CONNECTION LIMIT {n}"},
		alter:  []string{"ALTER ROLE {name} PASSWORD 'secret {n}' CONNECTION LIMIT {n}"},
		drop:   []string{"BEGIN", "REVOKE ALL ON {p}accounts FROM {name}", "DROP ROLE {name}", "COMMIT"},
	}},
}
