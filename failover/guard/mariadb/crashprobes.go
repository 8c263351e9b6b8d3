package mariadb

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// This file lists what a crash can change without the binlog, or lose although the binlog has it. InnoDB
// rows are not in the list, and neither are the table, view and trigger definitions that MariaDB's DDL log recovers.

// probeKind says how both servers read a probe at the same binlog position.
type probeKind int

const (
	// catalogProbe is read right after the primary's snapshot, and while the replica is paused there.
	catalogProbe probeKind = iota
	// snapshotProbe is read in the snapshot of each server, while the replica applies again.
	snapshotProbe
	// lockingProbe reads a non-transactional table. Its last column is the binlog position while the table was locked.
	lockingProbe
)

// probe is a query that both servers answer. Each row has the parts of an object's name, and then a digest.
type probe struct {
	kind  probeKind
	query string
	// subject names all that the probe reads.
	subject string
	// nameFormat makes an object's name of its parts. If it is empty, the subject is the only object.
	nameFormat string
}

const (
	// crashCheckComment begins the comparison's queries, and identifies them in the process list.
	crashCheckComment = "/* tripod crash check */ "
	// comparedSchema leaves out Tripod's tables, which differ by design, and directories that are not databases.
	comparedSchema = "table_schema <> 'tripod' AND table_schema NOT LIKE '#mysql50#%'"
	// comparedAccount leaves out Tripod's accounts, which each guard maintains outside the binlog.
	comparedAccount = "LOCATE('tripod_', user) <> 1"
	// notForDefiner leaves out a definer's permissions on its own routine. When a replica applies CREATE PROCEDURE or CREATE FUNCTION,
	// it grants them to the definer, whereas the primary grants them only to a creator who lacks them (automatic_sp_privileges).
	notForDefiner = `NOT EXISTS (SELECT 1 FROM mysql.proc r WHERE r.db = procs_priv.db AND r.name = routine_name AND r.type = routine_type
		AND r.definer = concat(user, '@', host))`
	// listPreparedXA is the only probe without a digest. Its last column names a transaction.
	listPreparedXA = "XA RECOVER FORMAT = 'SQL'"
	// partitionName is empty for a table without partitions.
	partitionName = "coalesce(subpartition_name, partition_name, '')"
	// lockedPosition is FILE/OFFSET. A writer updates it before it unlocks its table.
	lockedPosition = `(SELECT group_concat(variable_value ORDER BY variable_name SEPARATOR '/') FROM information_schema.SESSION_STATUS
		WHERE variable_name IN ('BINLOG_SNAPSHOT_FILE', 'BINLOG_SNAPSHOT_POSITION'))`
)

// tableReference names a table, or one partition of it, in a FROM clause.
func tableReference(database, table, partition string) string {
	if partition == "" {
		return sqlquote.MySQLIdentifier(database, table)
	}
	return sqlquote.MySQLIdentifier(database, table) + " PARTITION (" + sqlquote.MySQLIdentifier(partition) + ")"
}

// digestOf is the SQL expression for a digest of the given expressions.
func digestOf(expressions []string) string {
	parts := []string{"''"}
	for _, expression := range expressions {
		parts = append(parts, "ifnull(md5(CAST("+expression+" AS BINARY)), '')")
	}
	return "md5(concat_ws(',', " + strings.Join(parts, ", ") + "))"
}

// withoutComments removes comments and white space from a column of SQL text, because the clones of older guards have lost their comments.
func withoutComments(column string) string {
	return "REGEXP_REPLACE(" + column + ", '/[*](?s:.*?)[*]/|(--(?=[[:space:]])|#).*|[[:space:]]+', '')"
}

// accountAttributes returns the expressions for keys of mysql.global_priv.priv.
func accountAttributes(keys string) (expressions []string) {
	for key := range strings.FieldsSeq(keys) {
		expressions = append(expressions, "JSON_EXTRACT(priv, '$."+key+"')")
	}
	return expressions
}

// catalogProbes name only the columns that all supported series have and that a clone preserves. So they
// leave out timestamps and grantors, and an event's status, which differs between a primary and a replica.
// They also leave out the passwords of the given users, whose names are in hexadecimal.
func catalogProbes(skipPasswordsOf []string) []probe {
	catalog := func(subject, nameFormat, nameParts, from string, contents ...string) probe {
		return probe{kind: catalogProbe, subject: subject, nameFormat: nameFormat, query: "SELECT " + nameParts + ", " + digestOf(contents) + " " + from}
	}
	grants := func(table string) string { return "FROM mysql." + table + " WHERE " + comparedAccount }
	// The parsec plugin salts a password on each server.
	passwords := grants("global_priv") + " AND NOT JSON_VALUE(priv, '$.plugin') <=> 'parsec'"
	for _, user := range skipPasswordsOf {
		passwords += " AND hex(user) <> '" + user + "'"
	}
	const privilegesOf1011 = "CAST(JSON_VALUE(priv, '$.access') AS UNSIGNED) & ((1 << 39) - 1)"
	return []probe{
		{kind: catalogProbe, subject: "the prepared XA transactions", nameFormat: "the prepared XA transaction %s", query: listPreparedXA},
		catalog("the accounts", "account %s@%s", "user, host", grants("global_priv"), append(accountAttributes(`is_role default_role account_locked
			password_lifetime ssl_type ssl_cipher x509_issuer x509_subject max_questions max_updates max_connections max_user_connections max_statement_time`),
			privilegesOf1011)...),
		catalog("the passwords", "the password of %s@%s", "user, host", passwords,
			append(accountAttributes("plugin authentication_string auth_or"), "JSON_VALUE(priv, '$.password_last_changed') <=> 0")...),
		catalog("the database grants", "the grant to %s@%s on database %s", "user, host, db", grants("db"), strings.Fields(`select_priv insert_priv update_priv
			delete_priv create_priv drop_priv grant_priv references_priv index_priv alter_priv create_tmp_table_priv lock_tables_priv create_view_priv
			show_view_priv create_routine_priv alter_routine_priv execute_priv event_priv trigger_priv delete_history_priv`)...),
		catalog("the table grants", "the grant to %s@%s on table %s.%s", "user, host, db, table_name", grants("tables_priv"), "table_priv", "column_priv"),
		catalog("the column grants", "the grant to %s@%s on column %s.%s.%s", "user, host, db, table_name, column_name", grants("columns_priv"), "column_priv"),
		catalog("the routine grants", "the grant to %s@%s on %s %s.%s", "user, host, lower(routine_type), db, routine_name",
			grants("procs_priv")+" AND "+notForDefiner, "proc_priv"),
		catalog("the proxy grants", "the grant to %s@%s of proxy %s@%s", "user, host, proxied_user, proxied_host", grants("proxies_priv"), "with_grant"),
		catalog("the role grants", "the grant to %s@%s of role %s", "user, host, role", grants("roles_mapping"), "admin_option"),
		catalog("the routines", "%s %s.%s", "lower(type), db, name", "FROM mysql.proc WHERE db NOT IN ('sys', 'mysql')",
			"sql_data_access", "is_deterministic", "security_type", "definer", "comment", withoutComments("param_list"), withoutComments("body")),
		catalog("the loadable functions", "loadable function %s", "name", "FROM mysql.func", "ret", "dl", "type"),
		catalog("the events", "event %s.%s", "db, name", "FROM mysql.event",
			"definer", "execute_at", "interval_value", "interval_field", "starts", "ends", "on_completion", "comment", withoutComments("body")),
		catalog("the databases", "database %s", "schema_name", `FROM information_schema.SCHEMATA WHERE schema_name NOT LIKE '#mysql50#%'
			AND schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema', 'tripod')`, "default_collation_name"),
		// CREATE TABLE ... SELECT and the statements on partitions are the DDL that is not atomic.
		catalog("the tables", "table %s.%s", "table_schema, table_name", server.UserTables+" AND "+comparedSchema, "table_type"),
		catalog("the partitions", "table %s.%s, partition %s", "table_schema, table_name, "+partitionName,
			"FROM information_schema.PARTITIONS WHERE partition_name IS NOT NULL AND "+comparedSchema),
	}
}

// inventory is what one server says about its tables. The keys are table references.
type inventory struct {
	// engines maps each table to its storage engine, or to SEQUENCE.
	engines map[string]string
	// suspects maps each table or partition that a crash may have truncated to its table.
	suspects map[string]string
	// secrets maps a user, in hexadecimal, to a digest of the password that the guard last took from the credentials Secret.
	secrets map[string]string
}

// usersInRotation returns the users for whom the servers have applied different Secrets. A new Secret
// does not reach all clusters at once.
func usersInRotation(primary, replica inventory) (users []string) {
	for user, digest := range primary.secrets {
		if own, known := replica.secrets[user]; known && own != digest {
			users = append(users, user)
		}
	}
	return users
}

// readInventory needs the crashes that only this server has recorded.
func readInventory(ctx context.Context, s sessions, crashIDs []string) (inventory, error) {
	r := s.autocommit
	found := inventory{engines: map[string]string{}, suspects: map[string]string{}, secrets: map[string]string{}}
	tables, err := queryCompletely(ctx, r, "SELECT table_schema, table_name, IF(table_type = 'SEQUENCE', 'SEQUENCE', engine)"+
		server.UserTables+" AND "+comparedSchema)
	if err != nil {
		return found, err
	}
	for _, table := range tables {
		found.engines[tableReference(table[0], table[1], "")] = table[2]
	}
	secrets, err := r.Query(ctx, "SELECT hex(user), digest FROM tripod.passwords")
	if err != nil && server.ErrorNumber(err) != errNoSuchTable {
		return found, err
	}
	for _, secret := range secrets {
		found.secrets[secret[0]] = secret[1]
	}
	crashes, err := readCrashes(ctx, s.Admin, crashIDs)
	if err != nil || len(crashes) == 0 {
		return found, err
	}
	parts, err := queryCompletely(ctx, r, "SELECT table_schema, table_name, "+partitionName+`, UNIX_TIMESTAMP(create_time) FROM information_schema.PARTITIONS
		WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') AND `+comparedSchema)
	if err != nil {
		return found, err
	}
	found.suspects, err = truncationSuspects(parts, crashes)
	return found, err
}

// truncationSuspects selects the tables and partitions that were empty after a crash. It adds those that
// were created, altered or renamed since, because an empty table may have got their name. Each of parts
// has a database, a table, a partition and the create_time, which is the ctime of the table's .frm file.
func truncationSuspects(parts [][]string, crashes []crash) (map[string]string, error) {
	suspects := map[string]string{}
	for _, c := range crashes {
		var empty []string
		if err := json.Unmarshal([]byte(c.emptyTables), &empty); err != nil {
			return nil, fmt.Errorf("cannot parse the row %s of tripod.crashes: %w", c.id, err)
		}
		slices.Sort(empty)
		for _, part := range parts {
			name := tableReference(part[0], part[1], part[2])
			created, _ := strconv.ParseInt(part[3], 10, 64)
			if _, wasEmpty := slices.BinarySearch(empty, name); wasEmpty || created >= c.recoveredAt {
				suspects[name] = tableReference(part[0], part[1], "")
			}
		}
	}
	return suspects, nil
}

// snapshotProbes count the rows of the suspects, and read the definition of each sequence. A count is enough,
// because a truncated table holds a subset of the other's rows for as long as the SQL thread finds no conflict.
// A sequence's value is left out, because the next value that the primary logs overwrites it.
func snapshotProbes(primary, replica inventory) (probes []probe) {
	suspects := maps.Clone(primary.suspects)
	maps.Copy(suspects, replica.suspects)
	for _, name := range slices.Sorted(maps.Keys(suspects)) {
		if table := suspects[name]; primary.engines[table] == "InnoDB" && replica.engines[table] == "InnoDB" {
			probes = append(probes, probe{kind: snapshotProbe, subject: "the rows of " + name, query: "SELECT count(*) FROM " + name})
		}
	}
	definition := digestOf(strings.Fields("minimum_value maximum_value start_value increment cache_size cycle_option"))
	for _, name := range slices.Sorted(maps.Keys(primary.engines)) {
		if primary.engines[name] == "SEQUENCE" {
			probes = append(probes, probe{kind: snapshotProbe, subject: "sequence " + name, query: "SELECT " + definition + " FROM " + name})
		}
	}
	return probes
}

// lockingProbes checksum the non-transactional tables that keep their rows on the server's disk.
func lockingProbes(ctx context.Context, primary *mysqlfamily.Reader) (probes []probe, err error) {
	tables, err := queryCompletely(ctx, primary, "SELECT table_schema, table_name"+server.UserTables+" AND "+comparedSchema+
		" AND engine IN ('MyISAM', 'Aria', 'CSV', 'ARCHIVE') AND table_type <> 'SEQUENCE'")
	if err != nil {
		return nil, err
	}
	for _, table := range tables {
		columns, err := queryCompletely(ctx, primary, `SELECT column_name FROM information_schema.COLUMNS
			WHERE table_schema = ? AND table_name = ? AND is_generated = 'NEVER' ORDER BY ordinal_position`, table[0], table[1])
		if err != nil {
			return nil, err
		}
		var quoted []string
		for _, column := range columns {
			quoted = append(quoted, sqlquote.MySQLIdentifier(column[0]))
		}
		name := tableReference(table[0], table[1], "")
		probes = append(probes, probe{kind: lockingProbe, subject: "the rows of " + name,
			query: "SELECT ifnull(sum(CAST(conv(left(" + digestOf(quoted) + ", 15), 16, 10) AS UNSIGNED)), 0), " + lockedPosition + " FROM " + name})
	}
	return probes, nil
}

// queryCompletely fails if information_schema has skipped a table because of a lock. MariaDB only warns of that.
func queryCompletely(ctx context.Context, r *mysqlfamily.Reader, query string, args ...any) ([][]string, error) {
	const skippedTable = "1684"
	rows, err := r.Query(ctx, crashCheckComment+query, args...)
	if err != nil || !strings.Contains(query, "information_schema.") {
		return rows, err
	}
	warnings, err := r.Query(ctx, "SHOW WARNINGS")
	for _, warning := range warnings {
		if code := warning[1]; code == fmt.Sprint(lockWaitTimeout) || code == skippedTable {
			return nil, fmt.Errorf("a running DDL statement has locked a table: %s", warning[2])
		}
	}
	return rows, err
}

// read runs the probe. position is empty unless it is a lockingProbe.
func (p probe) read(ctx context.Context, r *mysqlfamily.Reader) (_ reading, position string) {
	rows, err := queryCompletely(ctx, r, p.query)
	digests := map[string]string{}
	for _, row := range rows {
		if p.kind == lockingProbe {
			row, position = row[:len(row)-1], row[len(row)-1]
		}
		if p.query == listPreparedXA {
			row = []string{row[len(row)-1], "prepared"}
		}
		name, parts := p.subject, make([]any, len(row)-1)
		for i := range parts {
			parts[i] = row[i]
		}
		if p.nameFormat != "" {
			name = fmt.Sprintf(p.nameFormat, parts...)
		}
		digests[name] = row[len(row)-1]
	}
	return reading{digests: digests, err: err}, position
}
