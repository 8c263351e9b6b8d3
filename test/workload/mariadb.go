package workload

import (
	"errors"
	"slices"

	"github.com/go-sql-driver/mysql"
)

// mariadbInterruptions are ER_SERVER_SHUTDOWN, ER_ERROR_DURING_COMMIT, ER_OPTION_PREVENTS_STATEMENT
// (read_only), ER_QUERY_INTERRUPTED and ER_CONNECTION_KILLED.
var mariadbInterruptions = []uint16{1053, 1180, 1290, 1317, 1927}

// MariaDB is the dialect of MariaDB 10.11 and newer. The clients' account needs CREATE USER, and
// GRANT OPTION on its database.
var MariaDB = &Dialect{
	catalog: map[string]string{
		// A clone stores the source's MEMORY tables in InnoDB.
		"table": `SELECT table_name, IF(engine = 'MEMORY', 'InnoDB', engine), table_collation FROM information_schema.tables
			WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE'`,
		"column": `SELECT column_name, table_name, ordinal_position, column_type, column_default, is_nullable, extra
			FROM information_schema.columns WHERE table_schema = DATABASE()`,
		"index": `SELECT index_name, table_name, seq_in_index, column_name, non_unique FROM information_schema.statistics WHERE table_schema = DATABASE()`,
		"view":  `SELECT table_name, view_definition, definer, security_type FROM information_schema.views WHERE table_schema = DATABASE()`,
		"routine": `SELECT routine_name, routine_type, routine_definition, routine_comment, definer
			FROM information_schema.routines WHERE routine_schema = DATABASE()`,
		"trigger": `SELECT trigger_name, event_object_table, action_timing, event_manipulation, action_statement, definer
			FROM information_schema.triggers WHERE trigger_schema = DATABASE()`,
		// An event's status differs by design: only the primary runs events.
		"event": `SELECT event_name, event_definition, interval_value, interval_field, definer
			FROM information_schema.events WHERE event_schema = DATABASE()`,
		"sequence": `SELECT table_name, table_comment FROM information_schema.tables WHERE table_schema = DATABASE() AND table_type = 'SEQUENCE'`,
		// Each server keeps the accounts of its own standbys.
		"account": `SELECT user, host, JSON_VALUE(priv, '$.max_questions'), JSON_VALUE(priv, '$.authentication_string'), JSON_VALUE(priv, '$.access')
			FROM mysql.global_priv WHERE user NOT LIKE 'tripod\_standby\_%'`,
		"grant": `SELECT user, db, table_name, table_priv FROM mysql.tables_priv WHERE db = DATABASE()`,
	},
	transactionalTables: `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE'
		AND table_name NOT RLIKE '_(memory|myisam|aria)$'`,
	identifierQuote: "`",
	interrupted: func(err error) bool {
		var answer *mysql.MySQLError
		return !errors.As(err, &answer) || slices.Contains(mariadbInterruptions, answer.Number)
	},

	series: "seq_1_to_{n}",
	createTickets: `CREATE TABLE {name} (id bigint PRIMARY KEY, v bigint NOT NULL,
		serial_number bigint AUTO_INCREMENT UNIQUE, ticket bigint DEFAULT nextval({p}numbers) UNIQUE)`,
	createProcedure: "CREATE PROCEDURE {name}(k bigint) INSERT INTO {p}accounts (id, v) VALUES (k, {n})",
	createTrigger:   []string{"CREATE TRIGGER {name} AFTER INSERT ON {p}orders FOR EACH ROW INSERT INTO {p}audit VALUES (NEW.id, NEW.v)"},
	dropTrigger:     "DROP TRIGGER {name}",

	prepare:          []string{"XA START '{name}'", insertTwoPhaseRow, "XA END '{name}'", "XA PREPARE '{name}'"},
	commitPrepared:   "XA COMMIT '{name}'",
	rollbackPrepared: "XA ROLLBACK '{name}'",
	listPrepared:     "XA RECOVER",

	objects: []objectKind{{
		kind:   "column",
		create: []string{"ALTER TABLE {p}accounts ADD COLUMN {name} bigint DEFAULT {n}"},
		alter:  []string{"ALTER TABLE {p}accounts MODIFY COLUMN {name} decimal(20) DEFAULT {n}"},
		drop:   []string{"ALTER TABLE {p}accounts DROP COLUMN {name}"},
	}, {
		kind:   "index",
		create: []string{"CREATE INDEX {name} ON {p}accounts (v)"},
		drop:   []string{"DROP INDEX {name} ON {p}accounts"},
	}, {
		kind:   "view",
		create: []string{"CREATE VIEW {name} AS SELECT id, v + {n} AS v FROM {p}accounts"},
		alter:  []string{"ALTER SQL SECURITY INVOKER VIEW {name} AS SELECT id, v - {n} AS v FROM {p}accounts"},
		drop:   []string{"DROP VIEW {name}"},
	}, {
		kind:   "routine",
		create: []string{"CREATE FUNCTION IF NOT EXISTS {name}() RETURNS bigint DETERMINISTIC RETURN {n}"},
		alter:  []string{"ALTER FUNCTION {name} COMMENT '{n}'"},
		drop:   []string{"DROP FUNCTION IF EXISTS {name}"},
	}, {
		kind:   "sequence",
		create: []string{"CREATE SEQUENCE {name} START WITH {n} COMMENT '{n}'"},
		drop:   []string{"DROP SEQUENCE {name}"},
	}, {
		// Each event writes one row, however often it runs, so the database becomes quiet.
		kind:   "event",
		create: []string{"CREATE EVENT IF NOT EXISTS {name} ON SCHEDULE EVERY 1 SECOND DO INSERT IGNORE INTO {p}event_runs VALUES ({n}, 0)"},
		alter:  []string{"ALTER EVENT {name} DO INSERT IGNORE INTO {p}event_runs VALUES ({n}, 1)"},
		drop:   []string{"DROP EVENT IF EXISTS {name}"},
	}, {
		kind:   "account",
		create: []string{"CREATE USER IF NOT EXISTS {name} IDENTIFIED BY 'secret {n}' WITH MAX_QUERIES_PER_HOUR {n}"},
		alter:  []string{"ALTER USER {name} IDENTIFIED BY 'secret {n}' WITH MAX_QUERIES_PER_HOUR {n}"},
		drop:   []string{"DROP USER IF EXISTS {name}"},
	}},
	storageEngines: []string{"MEMORY", "MyISAM", "Aria"},
}
