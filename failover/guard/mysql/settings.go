package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/servermodule"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/internal/mysqlserver"
)

// reservedConnections are kept from the clients' user, for the guard, the agent and the replicas.
const reservedConnections = 20

// defaults come first, so that a dataset's options replace them. Passwords travel only over TLS, which makes RSA keys unnecessary.
var defaults = []string{
	"--character-set-server=utf8mb4", "--innodb-redo-log-capacity=32M", "--binlog-expire-logs-seconds=259200",
	"--auto-generate-certs=OFF", "--sha256-password-auto-generate-rsa-keys=OFF", "--caching-sha2-password-auto-generate-rsa-keys=OFF",
	// Replicas then apply in parallel all transactions that change different rows. MySQL 8.4 always does.
	"--loose-binlog-transaction-dependency-tracking=WRITESET",
}

// required are the settings that the guarantees depend on. They come last, and the last value counts.
var required = []string{
	"--plugin-load-add=auth_socket.so;mysql_clone.so;semisync_source.so;semisync_replica.so",
	"--rpl-semi-sync-source=FORCE_PLUS_PERMANENT", // UNINSTALL PLUGIN would end all waits.
	// Every replica logs every transaction, in the primary's order.
	"--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--log-bin=" + binaryLogs, "--log-replica-updates", "--replica-preserve-commit-order",
	"--binlog-checksum=CRC32", "--max-binlog-size=64M", "--log-bin-trust-function-creators",
	// Nothing is sent before it is on the disk. Relay log recovery would delete acknowledged transactions.
	"--sync-binlog=1", "--innodb-flush-log-at-trx-commit=1", "--relay-log=" + relayLogs, "--relay-log-recovery=OFF",
	// A commit waits before other sessions see it, also while no standby is connected, and for ten years.
	"--rpl-semi-sync-source-wait-point=AFTER_SYNC", "--rpl-semi-sync-source-wait-no-replica", "--rpl-semi-sync-source-timeout=315360000000",
	// Neither a promotion nor a new clone may wait long for a peer that is gone.
	"--replica-net-timeout=4", "--clone-donor-timeout-after-network-failure=0",
	// The clone plugin copies only InnoDB rows, and a MEMORY table makes a restarted replica log an errant transaction.
	"--disabled-storage-engines=MyISAM,MRG_MYISAM,MEMORY,ARCHIVE,CSV,BLACKHOLE,FEDERATED",
	// The guard decides when the server replicates, runs events, accepts writes and admits clients.
	"--skip-replica-start", "--event-scheduler=OFF", "--super-read-only", "--offline-mode",
	"--skip-name-resolve", "--loose-mysqlx=OFF", "--secure-file-priv=NULL",
}

// managed are the required settings that an administrator can change at run time.
var managed = []mysqlfamily.Setting{
	{Name: "sync_binlog", Value: "1"}, {Name: "innodb_flush_log_at_trx_commit", Value: "1"}, {Name: "binlog_checksum", Value: "'CRC32'"},
	{Name: "rpl_semi_sync_source_wait_point", Value: "'AFTER_SYNC'"}, {Name: "rpl_semi_sync_source_wait_no_replica", Value: "1"},
	{Name: "rpl_semi_sync_source_timeout", Value: "315360000000"},
}

// protected are the settings with which a client could keep a write from the standby, or make a replica skip one.
// A primary needs gtid_next to replay the output of mysqlbinlog.
var protected = servermodule.Settings{
	Global:  []string{"binlog_format", "gtid_purged", "replica_exec_mode", "slave_exec_mode"},
	Session: []string{"sql_log_bin"}, ReplicaSession: []string{"gtid_next"},
}

// serverBinary is relative to the installation.
func serverBinary(installation string) string {
	if mysqlfamily.Exists(filepath.Join(installation, "sbin/mysqld")) {
		return "sbin/mysqld"
	}
	return "bin/mysqld"
}

// mysqld describes a server process for a data directory.
func (p place) mysqld(directory string, args ...string) process.Spec {
	return p.Tool(serverBinary(p.Programs), slices.Concat(defaults, args, []string{"--basedir=" + p.Programs, "--datadir=" + directory})...)
}

func optionArguments(options map[string]string) (args []string, err error) {
	if args, err = mysqlfamily.OptionArguments(options, mysqlserver.CheckOption); err != nil {
		return nil, err
	}
	connections, _ := strconv.Atoi(cmp.Or(options["max_connections"], "200"))
	return append(args, fmt.Sprint("--max-connections=", connections), fmt.Sprint("--max-user-connections=", connections-reservedConnections)), nil
}

var loggedError = regexp.MustCompile(`\[ERROR\] \S+ \S+ (?:\S+mysqld: )?(.*)`)

// tryOptions has MySQL validate the options, which opens no data.
func (p place) tryOptions(ctx context.Context, options map[string]string) error {
	args, err := optionArguments(options)
	if err != nil {
		return err
	}
	trial, reason := p.mysqld(p.Volume.Path("run"), append(args, "--validate-config", "--secure-file-priv=NULL")...), ""
	trial.Progress = func(line string) bool {
		if found := loggedError.FindStringSubmatch(line); found != nil {
			reason = cmp.Or(reason, found[1])
		}
		return false
	}
	if _, err := p.Processes.Output(ctx, trial, ""); err == nil || reason == "" {
		return err
	}
	return errors.New(reason)
}

// checkVersion must precede a start, because a newer MySQL upgrades the data directory irreversibly.
func (p place) checkVersion(ctx context.Context) error {
	out, err := p.Processes.Output(ctx, p.mysqld(p.Volume.Path("run"), "--version"), "")
	if err != nil {
		return fmt.Errorf("cannot read the MySQL version (the image must be a MySQL image): %w", err)
	}
	return mysqlserver.CheckVersion(string(out))
}

// launch starts a server with a new UUID, so that a volume that was restored from a snapshot never reuses a GTID.
func (p place) launch(ctx context.Context, directory string, options map[string]string, extra []string, setup ...string) (*mysqlfamily.Daemon, error) {
	args, err := optionArguments(options)
	// In a new PID namespace, the PID in the socket's lock file may belong to another process.
	if err := errors.Join(err, os.RemoveAll(filepath.Join(directory, "auto.cnf")), os.RemoveAll(p.Socket()+".lock")); err != nil {
		return nil, err
	}
	args = append(args, fmt.Sprint("--server-id=", 1+rand.Uint32N(math.MaxUint32)), "--socket="+p.Socket(), "--pid-file="+p.Volume.Path("run", "mysql.pid"))
	return mysqlfamily.Launch(ctx, p.Place, p.mysqld(directory, slices.Concat(args, required, extra)...), setup...)
}

// shutDown returns when the server has exited.
func shutDown(ctx context.Context, d *mysqlfamily.Daemon) error {
	d.Child.Signal(syscall.SIGTERM)
	select {
	case <-d.Child.Done():
		return d.Child.Err()
	case <-ctx.Done():
		return fmt.Errorf("MySQL has not exited yet: %w", ctx.Err())
	}
}
