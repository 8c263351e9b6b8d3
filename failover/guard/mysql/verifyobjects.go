package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// comparedAccount omits Tripod's accounts, which each guard maintains outside the binlog, and MySQL's, which an upgrade changes.
	comparedAccount = "LOCATE('tripod_', user) <> 1 AND LOCATE('mysql.', user) <> 1"
	account         = "user, '@', host"

	databasePrivileges = `select_priv, insert_priv, update_priv, delete_priv, create_priv, drop_priv, grant_priv, references_priv, index_priv,
		alter_priv, create_tmp_table_priv, lock_tables_priv, create_view_priv, show_view_priv, create_routine_priv, alter_routine_priv,
		execute_priv, event_priv, trigger_priv`
	accountAttributes = databasePrivileges + `, reload_priv, shutdown_priv, process_priv, file_priv, show_db_priv, super_priv, repl_slave_priv,
		repl_client_priv, create_user_priv, create_tablespace_priv, create_role_priv, drop_role_priv, ssl_type, hex(ssl_cipher), hex(x509_issuer),
		hex(x509_subject), max_questions, max_updates, max_connections, max_user_connections, password_lifetime, account_locked`
	// dynamicPrivileges exist in every supported version. GRANT ALL grants others too, depending on the server that applies it.
	dynamicPrivileges = `'BACKUP_ADMIN', 'BINLOG_ADMIN', 'CLONE_ADMIN', 'CONNECTION_ADMIN', 'ENCRYPTION_KEY_ADMIN', 'PERSIST_RO_VARIABLES_ADMIN',
		'REPLICATION_APPLIER', 'REPLICATION_SLAVE_ADMIN', 'RESOURCE_GROUP_ADMIN', 'RESOURCE_GROUP_USER', 'ROLE_ADMIN', 'SESSION_VARIABLES_ADMIN',
		'SHOW_ROUTINE', 'SYSTEM_USER', 'SYSTEM_VARIABLES_ADMIN', 'XA_RECOVER_ADMIN'`
)

// accountQueries select lists of SQL expressions from the grant tables. They omit timestamps and grantors, which do not replicate.
var accountQueries = []struct{ name, contents, exempt, from string }{
	{"'account ', " + account, accountAttributes, "FALSE", "mysql.user WHERE TRUE"},
	// Each guard applies the passwords of the credentials Secret with its own salt.
	{"'the password of ', " + account, "plugin, hex(authentication_string)",
		"CAST(user AS BINARY) IN (SELECT p.user FROM mysql.tripod_passwords p)", "mysql.user WHERE authentication_string <> ''"},
	{"'the grant to ', " + account + ", ' of privilege ', priv", "with_grant_option", "FALSE", "mysql.global_grants WHERE priv IN (" + dynamicPrivileges + ")"},
	{"'the grant to ', " + account + ", ' on database ', db", databasePrivileges, "FALSE", "mysql.db WHERE TRUE"},
	{"'the grant to ', " + account + ", ' on table ', db, '.', table_name", "table_priv, column_priv", "FALSE", "mysql.tables_priv WHERE TRUE"},
	{"'the grant to ', " + account + ", ' on column ', db, '.', table_name, '.', column_name", "column_priv", "FALSE", "mysql.columns_priv WHERE TRUE"},
	// With automatic_sp_privileges, a primary grants ALTER ROUTINE to a routine's creator, and a replica to its definer.
	{"'the grant to ', " + account + ", ' on ', lower(routine_type), ' ', db, '.', routine_name", "proc_priv",
		"find_in_set('Alter Routine', proc_priv) > 0", "mysql.procs_priv WHERE TRUE"},
	{"'the grant to ', " + account + ", ' of proxy ', proxied_user, '@', proxied_host", "with_grant", "FALSE", "mysql.proxies_priv WHERE TRUE"},
	{"'the grant to ', " + account + ", ' of role ', from_user, '@', from_host", "with_admin_option", "FALSE",
		"(SELECT e.*, to_user AS user, to_host AS host FROM mysql.role_edges e) edges WHERE TRUE"},
	{"'the default role ', default_role_user, '@', default_role_host, ' of ', " + account, "1", "FALSE", "mysql.default_roles WHERE TRUE"},
}

// Accounts returns one object for each row of the grant tables.
func (v verifier) Accounts(ctx context.Context) (objects []*agentv1.VerifyObject, err error) {
	reader, err := v.NewReaderAt(ctx, v.Local())
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	for _, q := range accountQueries {
		rows, err := reader.Query(ctx, fmt.Sprintf("SELECT %s, json_array(%s), %s FROM %s AND %s", q.exempt, q.contents, q.name, q.from, comparedAccount))
		if err != nil {
			return nil, fmt.Errorf("cannot read the grant tables: %w", err)
		}
		for _, row := range rows {
			objects = append(objects, &agentv1.VerifyObject{Exempt: row[0] == "1", Checksum: xxhash.Sum64String(row[1]), Name: strings.Join(row[2:], "")})
		}
	}
	return objects, nil
}

// Sequences returns nothing, because MySQL has none. AUTO_INCREMENT counters differ between healthy servers after a rollback.
func (verifier) Sequences(context.Context, string, bool) ([]*agentv1.VerifyObject, error) {
	return nil, nil
}
