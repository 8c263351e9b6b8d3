package effector_test

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/internal/mysql/server"
)

var semisyncSettings = []string{
	"sync_binlog = 0", "innodb_flush_log_at_trx_commit = 0", "sync_relay_log = 0", "max_binlog_size = 1048576", "binlog_row_image = MINIMAL",
	"autocommit = 0", "sql_mode = 'ANSI'", "sql_mode = 'NO_BACKSLASH_ESCAPES'", "sql_safe_updates = 1", "sql_select_limit = 100", "time_zone = '+08:00'",
	"wait_timeout = 2", "lock_wait_timeout = 1", "group_concat_max_len = 16", "auto_increment_increment = 2",
}

// semisyncDBADialect administers MariaDB and MySQL.
func semisyncDBADialect(d *dba) dbaDialect {
	timeout, limit, isolation, client, dump, dumpFlag := "max_statement_time", "1", "tx_isolation", "mariadb", "mariadb-dump", "--routines"
	semisync, hangs := "rpl_semi_sync_master_", "time_ms > 200"
	if d.driver != server.Name {
		semisync, hangs = "rpl_semi_sync_source_", "time > 0"
		timeout, limit, isolation, client, dump, dumpFlag = "max_execution_time", "1000", "transaction_isolation", "mysql", "mysqldump", "--set-gtid-purged=OFF"
	}
	command := func(ctx context.Context, name, binary string, args ...string) *exec.Cmd {
		login := []string{"--no-defaults", "--user=root", "--socket=" + d.volume(name, "run", d.driver+".sock")}
		return exec.CommandContext(ctx, filepath.Join(d.family.programs, "bin", binary), append(login, args...)...)
	}
	dialect := dbaDialect{
		sessionSettings: map[string]string{"autocommit": "1", "sql_mode": "'STRICT_TRANS_TABLES'", "sql_safe_updates": "0", "sql_select_limit": "1000000",
			"wait_timeout": "28800", "lock_wait_timeout": "86400", timeout: "0", isolation: "'REPEATABLE-READ'"},
		stopReplication: []string{"STOP REPLICA", "STOP REPLICA IO_THREAD", "STOP REPLICA SQL_THREAD", "STOP REPLICA; START REPLICA"},
		primaryMaintenance: []string{"OPTIMIZE TABLE c1_bulk", "ANALYZE TABLE c2_bulk", "FLUSH BINARY LOGS", "FLUSH PRIVILEGES",
			"FLUSH BINARY LOGS; PURGE BINARY LOGS BEFORE NOW()", "DROP DATABASE IF EXISTS staging; CREATE DATABASE staging"},
		replicaMaintenance: []string{"FLUSH STATUS", "FLUSH LOCAL LOGS", "FLUSH LOCAL BINARY LOGS; PURGE BINARY LOGS BEFORE NOW()"},
		beginSnapshot:      "START TRANSACTION WITH CONSISTENT SNAPSHOT",
		dump: func(ctx context.Context, name string, tables ...string) *exec.Cmd {
			args := []string{"--single-transaction", dumpFlag, passwords["database"]}
			if len(tables) > 0 { // A restore would drop the routines that the clients are calling.
				args = append(args, "--skip-routines")
			}
			return command(ctx, name, dump, append(args, tables...)...)
		},
		// The restore turns off the binlog, as myloader does by default.
		restore: func(ctx context.Context, name string) *exec.Cmd {
			return command(ctx, name, client, "--init-command=SET sql_log_bin = 0, autocommit = 1, "+timeout+" = 0", passwords["database"])
		},
		killStatement: "SELECT concat('KILL QUERY ', id) FROM information_schema.PROCESSLIST WHERE user = 'ledger' AND state LIKE 'Waiting for semi-sync%' AND " + hangs,
		attachReplica: d.attachSemisyncReplica,
	}
	ofProduct := []string{timeout + " = " + limit, isolation + " = 'SERIALIZABLE'", semisync + "enabled = OFF", semisync + "timeout = 1"}
	for _, setting := range slices.Concat(semisyncSettings, ofProduct) {
		dialect.settings = append(dialect.settings, "SET GLOBAL "+setting)
	}
	return dialect
}

// attachSemisyncReplica starts a server that receives the binlog without applying it. For half of the seeds that server
// offers to acknowledge commits, which the guard refuses.
func (d *dba) attachSemisyncReplica() (stop func()) {
	const name = "reports"
	myCnf, acknowledge := "server-id=77\ninnodb-buffer-pool-size=32M\n", "SET GLOBAL rpl_semi_sync_slave_enabled = "
	if d.driver != server.Name {
		myCnf += "gtid-mode=ON\nenforce-gtid-consistency=ON\nplugin-load-add=semisync_replica.so"
		acknowledge = "SET GLOBAL rpl_semi_sync_replica_enabled = "
	}
	rig := takeoverRig{&mariadbs{fleet: newFleet(d.t, name), programs: d.family.programs}, imageLayout{"official", "data", myCnf}}
	rig.commit(func() { rig.driver = d.driver })
	replica, ctx, acknowledges := rig.startOriginal(name), d.t.Context(), d.random.IntN(2) == 0
	admin := d.family.admin(d.primary)
	defer admin.Close()
	d.poll("the replica's account exists", func() error { // The DBA gives up on a statement while commits wait for a standby's clone.
		d.execute(d.primary, "CREATE USER IF NOT EXISTS reports IDENTIFIED BY 'reports'", "GRANT REPLICATION SLAVE ON *.* TO reports")
		return admin.QueryRowContext(ctx, "SELECT 1 FROM mysql.user WHERE user = 'reports' AND repl_slave_priv = 'Y'").Scan(new(int))
	})
	binlogs, _ := filepath.Glob(d.volume(d.primary, "data", "binlog.0?????"))
	host, port, _ := net.SplitHostPort(d.centers[d.primary].address)
	source := fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = '%s', MASTER_PORT = %s, MASTER_USER = 'reports', MASTER_PASSWORD = 'reports', MASTER_SSL = 1,
		MASTER_CONNECT_RETRY = 1, MASTER_LOG_FILE = '%s', MASTER_LOG_POS = 4`, host, port, filepath.Base(slices.Max(binlogs)))
	must(d.t, replica.root.All(ctx, fmt.Sprint(acknowledge, acknowledges), rig.forProduct(source), "START REPLICA IO_THREAD"))
	d.eventually("the extra replica connects", func() bool {
		if acknowledges {
			return reportsProblem(d.observed(d.primary), "ForeignReplicas")
		}
		status, _ := replica.root.Row(ctx, "SHOW REPLICA STATUS")
		return status["Slave_IO_Running"] == "Yes" || status["Replica_IO_Running"] == "Yes"
	})
	return replica.kill
}
