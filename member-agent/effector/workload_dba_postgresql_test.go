package effector_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// administeredPostgreSQLParameters allow two-phase commits, and the DBA's own replica.
var administeredPostgreSQLParameters = map[string]string{
	"max_prepared_transactions": "10",
	"pg_hba.conf":               "hostssl replication inspector all scram-sha-256\nhostssl all all all scram-sha-256\n",
}

var postgresqlSettings = []string{
	"statement_timeout = '50ms'", "lock_timeout = '10ms'", "idle_session_timeout = '200ms'", "idle_in_transaction_session_timeout = '100ms'",
	"default_transaction_isolation = serializable", "default_transaction_read_only = on", "search_path = nowhere",
	"standard_conforming_strings = off", "bytea_output = escape", "datestyle = 'German'", "timezone = 'Asia/Shanghai'",
	"max_connections = 120", "max_connections = 60", "max_prepared_transactions = 20", "max_locks_per_transaction = 128", "max_worker_processes = 12",
	"wal_level = logical", "wal_compression = on", "wal_keep_size = 0", "max_wal_size = '32MB'", "max_slot_wal_keep_size = '16MB'",
	"hot_standby_feedback = off", "max_standby_streaming_delay = -1", "max_standby_archive_delay = -1",
	"wal_sender_timeout = 0", "wal_receiver_timeout = 0", "wal_receiver_status_interval = 0",
	"update_process_title = off", "track_activities = off", "log_error_verbosity = verbose",
}

func postgresqlDBADialect(d *dba) dbaDialect {
	dialect := dbaDialect{
		sessionSettings: map[string]string{
			"statement_timeout": "0", "lock_timeout": "0", "idle_session_timeout": "0", "idle_in_transaction_session_timeout": "0",
			"default_transaction_isolation": "read committed", "default_transaction_read_only": "off", "search_path": "public",
			"standard_conforming_strings": "on",
		},
		stopReplication: []string{"SELECT pg_terminate_backend(pid) FROM pg_stat_wal_receiver",
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND usename IS NOT NULL OR backend_type = 'walreceiver'"},
		primaryMaintenance: []string{"VACUUM FULL c1_bulk", "VACUUM (FREEZE, ANALYZE, SKIP_LOCKED)", "REINDEX TABLE c2_bulk", "SELECT pg_switch_wal(); CHECKPOINT",
			"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active", "DROP DATABASE IF EXISTS staging; CREATE DATABASE staging"},
		replicaMaintenance: []string{"CHECKPOINT", "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active; CHECKPOINT",
			"ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()"},
		killStatement: `SELECT format('SELECT pg_cancel_backend(%s)', pid) FROM pg_stat_activity
			WHERE usename = 'ledger' AND wait_event = 'SyncRep' AND clock_timestamp() - query_start > '200ms'`,
		beginSnapshot: "BEGIN ISOLATION LEVEL REPEATABLE READ", checkpoint: "CHECKPOINT", resumeApply: "SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()",
		dump: func(ctx context.Context, server string, tables ...string) *exec.Cmd {
			dump := d.postgresqlClient(ctx, server, "pg_dump", "--clean", "--if-exists")
			for _, table := range tables {
				dump.Args = append(dump.Args, "--table", table)
			}
			return dump
		},
		restore: func(ctx context.Context, server string) *exec.Cmd {
			return d.postgresqlClient(ctx, server, "psql", "--no-psqlrc", "--set", "ON_ERROR_STOP=1")
		},
		attachReplica: d.attachPostgreSQLReplica,
	}
	for _, setting := range postgresqlSettings {
		dialect.settings = append(dialect.settings, "ALTER SYSTEM SET "+setting+"; SELECT pg_reload_conf()")
	}
	return dialect
}

// postgresqlBinary returns the path of a binary of the version that the guards run.
func postgresqlBinary(name string) string {
	path, err := exec.LookPath("postgres")
	if installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres"); err != nil && len(installed) > 0 {
		path = installed[0]
	}
	return filepath.Join(filepath.Dir(path), name)
}

// postgresqlCommand runs such a binary as the user postgres.
func (d *dba) postgresqlCommand(ctx context.Context, binary string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, postgresqlBinary(binary), args...)
	if account, err := user.Lookup("postgres"); err == nil { // the guards have needed this account already
		uid, _ := strconv.Atoi(account.Uid)
		gid, _ := strconv.Atoi(account.Gid)
		command.Dir, command.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	}
	return command
}

func (d *dba) postgresqlClient(ctx context.Context, server, binary string, args ...string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(d.centers[server].address)
	options := "PGOPTIONS="
	for setting, value := range d.sessionSettings {
		options += " -c " + setting + "=" + strings.ReplaceAll(value, " ", `\ `)
	}
	command := d.postgresqlCommand(ctx, binary, args...)
	command.Env = []string{"PGHOST=" + host, "PGPORT=" + port, "PGUSER=inspector", "PGPASSWORD=inspector", "PGDATABASE=" + passwords["database"], options}
	return command
}

// attachPostgreSQLReplica starts a standby from a base backup. The standby's replication slot stays on the primary.
func (d *dba) attachPostgreSQLReplica() (stop func()) {
	directory, err := os.MkdirTemp(d.dir, "reports")
	must(d.t, err)
	must(d.t, os.Chmod(directory, 0o777))
	data, slot := filepath.Join(directory, "data"), filepath.Base(directory)
	d.execute(d.primary, "SELECT pg_create_physical_replication_slot('"+slot+"', true)")
	d.poll("a base backup is taken", func() error {
		backup := d.postgresqlClient(d.t.Context(), d.primary, "pg_basebackup", "-D", data, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
		if output, err := backup.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return nil
	})
	replica := d.postgresqlCommand(context.Background(), "postgres", "-D", data, "--listen_addresses=", "--unix_socket_directories="+directory,
		"--cluster_name="+slot, "--primary_slot_name="+slot, "--hot_standby=off", "--max_prepared_transactions=20", "--shared_buffers=16MB")
	replica.Env = []string{"LC_ALL=C"} // libpq fails to use TLS if it cannot read the HOME directory
	must(d.t, replica.Start())
	stop = func() { _ = replica.Process.Signal(syscall.SIGQUIT); _ = replica.Wait(); _ = os.RemoveAll(directory) }
	d.t.Cleanup(stop)
	admin := d.family.admin(d.primary)
	defer admin.Close()
	d.poll("the extra replica connects", func() error {
		return admin.QueryRowContext(d.t.Context(), "SELECT pid FROM pg_stat_replication WHERE application_name = $1", slot).Scan(new(int))
	})
	return stop
}
