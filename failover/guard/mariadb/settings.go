package mariadb

import (
	"cmp"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"strconv"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/servermodule"
	"tripod.dev/tripod/internal/mysql/server"
)

// ownConnections are kept from the clients' user, for guard, agent and standbys.
const ownConnections = 20

// defaults come first: a dataset's options may replace them.
var defaults = []string{
	"--character-set-server=utf8mb4", "--innodb-log-file-size=32M", "--binlog-expire-logs-seconds=259200", "--slave-parallel-threads=4",
}

// owned are the settings that the promises rest on. They come last, and the last one counts.
var owned = []string{
	// Every copy logs every transaction, under the ID that its primary gave it.
	"--log-bin=" + binaryLogs, "--log-slave-updates", "--binlog-format=ROW", "--binlog-checksum=CRC32", "--gtid-strict-mode",
	"--max-binlog-size=64M", "--skip-binlog-annotate-row-events", "--log-bin-trust-function-creators",
	// Nothing is sent or confirmed before it is on the disk. With 3, InnoDB flushes the commit
	// itself: what a recovery finds only prepared was answered to nobody.
	"--sync-binlog=1", "--relay-log=" + relayLogs, "--sync-relay-log=1", "--innodb-flush-log-at-trx-commit=3",
	// A commit waits before others see it, also while no standby is there, and for ten years.
	"--rpl-semi-sync-master-wait-point=AFTER_SYNC", "--rpl-semi-sync-master-wait-no-slave", "--rpl-semi-sync-master-timeout=315360000000",
	// A promotion must not wait long for the dead primary.
	"--rpl-semi-sync-slave-kill-conn-timeout=1", "--slave-net-timeout=4",
	// The guard says when the copy follows, runs events, is written to, and lets clients in.
	"--skip-slave-start", "--event-scheduler=OFF", "--read-only", "--init-connect=SIGNAL SQLSTATE '08004' SET MESSAGE_TEXT = 'the database is not accepting " +
		"client connections yet'",
	"--skip-name-resolve", "--log-warnings=1",
}

// managed are the owned settings that an administrator can change at run time.
var managed = []mysqlfamily.Setting{
	{Name: "sync_binlog", Value: "1"}, {Name: "innodb_flush_log_at_trx_commit", Value: "3"},
	{Name: "binlog_format", Value: "'ROW'"}, {Name: "binlog_checksum", Value: "'CRC32'"}, {Name: "gtid_strict_mode", Value: "1"},
	{Name: "rpl_semi_sync_master_wait_point", Value: "'AFTER_SYNC'"}, {Name: "rpl_semi_sync_master_wait_no_slave", Value: "1"},
	{Name: "rpl_semi_sync_master_timeout", Value: "315360000000"},
}

// protected are the settings with which a client could keep a write from the standby, or make a replica skip one.
// The skip counter can be set with and without the keyword GLOBAL.
var protected = servermodule.Settings{
	Global:  []string{"sync_relay_log", "gtid_slave_pos", "sql_slave_skip_counter", "slave_exec_mode", "replicate_events_marked_for_skip"},
	Session: []string{"sql_log_bin", "sql_slave_skip_counter"},
}

// freshID is a server's or a domain's ID that no other has, but for a chance of one in 2^32.
func freshID() uint32 { return 1 + mathrand.Uint32N(math.MaxUint32) }

// arguments are those of a server on the copy in folder.
func (p *place) arguments(folder string, domain uint32, options map[string]string) ([]string, error) {
	args, err := mysqlfamily.OptionArguments(options, server.CheckOption)
	if err != nil {
		return nil, err
	}
	connections, _ := strconv.Atoi(cmp.Or(options["max_connections"], "200"))
	return slices.Concat(defaults, args, owned, []string{
		fmt.Sprint("--max-connections=", connections), fmt.Sprint("--max-user-connections=", connections-ownConnections),
		fmt.Sprint("--server-id=", freshID()), fmt.Sprint("--gtid-domain-id=", domain),
		"--basedir=" + p.Programs, "--datadir=" + folder, "--socket=" + p.Socket(), "--pid-file=" + p.Volume.Path("run", "mariadb.pid"),
	}), nil
}
