package mysql

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// MySQL accepts the acknowledgement of any replica. So a replica acknowledges only while it uses an
// account of its own, and the primary has such an account only for the synchronous standby, or for
// each standby of a quorum.

const (
	// standbyGrace is how long a new standby may take to log in before commits wait for it.
	standbyGrace = 2 * time.Second
	// deadlockTimeout is how long a waiting commit may block the standby that it waits for.
	deadlockTimeout = 5 * time.Second
)

// commitWaits is the SQL condition that a group of commits is waiting for the standby.
const commitWaits = "EXISTS (SELECT 1 FROM performance_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%')"

// ackReceiverBusy is the SQL condition that an acknowledgement is being read, which normally takes microseconds.
const ackReceiverBusy = "EXISTS (SELECT 1 FROM performance_schema.threads WHERE processlist_state LIKE 'Reading semi-sync ACK%')"

// loginBlocked is the SQL condition that a session waits behind an account statement. The table processlist omits sessions that are logging in.
const loginBlocked = "EXISTS (SELECT 1 FROM performance_schema.threads WHERE processlist_state = 'Waiting for acl cache lock')"

// standbyAccount hashes the cluster's name, because a user name has at most 32 characters.
func standbyAccount(cluster string) string {
	sum := sha256.Sum256([]byte(cluster))
	return server.StandbyPrefix + hex.EncodeToString(sum[:8])
}

// acknowledgers returns the standbys of which any one may acknowledge a commit.
func acknowledgers(s *agentv1.DatabaseSettings) []string {
	return slices.Concat(s.GetWaitFor(), s.GetAlternates())
}

// waitFor makes every later commit wait for one of the acknowledgers, if there are any.
func (e *engine) waitFor(ctx context.Context, in *instance, s *agentv1.DatabaseSettings, grace time.Duration) error {
	e.semisync.Lock()
	defer e.semisync.Unlock()
	switch len(s.GetWaitFor()) {
	case 0:
		e.Early.Pause(ctx, in.Client)
		if err := in.SetSemisync(ctx, false); err != nil {
			return err
		}
		return in.admitStandbys(ctx, nil)
	case 1:
		return e.waitForAny(ctx, in, acknowledgers(s), grace)
	}
	return fmt.Errorf("the driver mysql supports only one synchronous standby, but the standbys %v were requested", s.GetWaitFor())
}

func (e *engine) waitForAny(ctx context.Context, in *instance, standbys []string, grace time.Duration) error {
	// Account statements may block behind a waiting commit, so they run only if something changes.
	enabled, err := in.Row(ctx, "SELECT 1 WHERE @@rpl_semi_sync_source_enabled")
	if err != nil || enabled != nil && slices.Equal(in.admitted, standbys) {
		return err
	}
	if err := in.admitStandbys(ctx, standbys); err != nil {
		return err
	}
	in.awaitStandbyLogin(ctx, grace)
	if err := e.Early.Resume(ctx, in.Client); err != nil {
		return err
	}
	return in.SetSemisync(ctx, true)
}

// awaitStandbyLogin returns after the grace period at the latest. Commits also wait for a standby that connects later.
func (in *instance) awaitStandbyLogin(ctx context.Context, grace time.Duration) {
	waiting, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	_ = retry.Poll(waiting, statePoll, func() (bool, error) {
		row, err := in.Row(ctx, "SELECT 1 FROM performance_schema.processlist WHERE LOCATE(?, user) = 1 AND command LIKE 'Binlog Dump%'", server.StandbyPrefix)
		return row != nil, err
	})
}

// withCommitsHeld runs work while each commit stops between its binlog write and its InnoDB commit,
// because it waits for more acknowledgements than it can get. This takes no lock on any table.
func (e *engine) withCommitsHeld(ctx context.Context, work func() error) error {
	const configure = "SET GLOBAL rpl_semi_sync_source_wait_for_replica_count = ?, GLOBAL rpl_semi_sync_source_enabled = ?"
	const unreachable = 4 // a quorum has two standbys, and the guard may acknowledge for them
	e.semisync.Lock()
	defer e.semisync.Unlock()
	in := e.current.Load()
	before, err := in.Row(ctx, "SELECT @@rpl_semi_sync_source_enabled AS enabled")
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // a canceled statement could take effect after the release
	if err = in.Exec(ctx, configure, unreachable, 1); err == nil {
		err = work()
	}
	return errors.Join(err, retry.Poll(ctx, statePoll, func() (bool, error) {
		return in.Exec(ctx, configure, 1, before.Int("enabled")) == nil || in.Ended(), nil
	}))
}

// admitStandbys gives an account to exactly these standbys, and then lists them in tripod.awaited.
// A standby that stays is listed throughout, so it keeps its connection.
func (in *instance) admitStandbys(ctx context.Context, standbys []string) error {
	in.admitted = nil
	err := in.Standbys.Do(ctx, func(ctx context.Context) error { return in.replaceStandbys(ctx, standbys) })
	if err == nil {
		in.admitted = standbys
	}
	return err
}

func (in *instance) replaceStandbys(ctx context.Context, standbys []string) error {
	var accounts []string
	for _, standby := range standbys {
		accounts = append(accounts, standbyAccount(standby))
	}
	if err := dropStandbys(ctx, in.Client, accounts); err != nil {
		return err
	}
	for i, standby := range slices.Backward(standbys) {
		if err := createStandby(ctx, in.Client, accounts[i]); err != nil {
			return fmt.Errorf("cannot create the account of standby %s: %w", standby, err)
		}
		if err := in.Exec(ctx, "REPLACE INTO tripod.awaited VALUES (?, ?)", i+1, standby); err != nil {
			return err
		}
	}
	return in.Exec(ctx, "DELETE FROM tripod.awaited WHERE id > ?", len(standbys))
}

func createStandby(ctx context.Context, db *server.Client, account string) error {
	if err := db.Exec(ctx, "CREATE USER IF NOT EXISTS ? IDENTIFIED BY ? PASSWORD EXPIRE NEVER", account, server.RandomPassword()); err != nil {
		return err
	}
	return errors.Join(syncStandbyAccounts(ctx, db), db.Exec(ctx, "GRANT REPLICATION SLAVE, CONNECTION_ADMIN ON *.* TO ?", account))
}

// dropStandbys removes the standby accounts except those to keep, and ends their sessions.
func dropStandbys(ctx context.Context, db *server.Client, keep []string) error {
	const others = " WHERE LOCATE(?, user) = 1 AND NOT FIND_IN_SET(user, ?)"
	except := strings.Join(keep, ",")
	accounts, err := db.Rows(ctx, "SELECT user AS name FROM mysql.user"+others, server.StandbyPrefix, except)
	for _, account := range accounts {
		err = errors.Join(err, db.Exec(ctx, "DROP USER ?", account["name"]))
	}
	if err != nil {
		return fmt.Errorf("cannot remove the account of a former standby: %w", err)
	}
	return mysqlfamily.EndSessions(ctx, db, mysqlfamily.DumpGrace, "SELECT id AS id FROM performance_schema.processlist"+others, server.StandbyPrefix, except)
}

// canCommit is true if a synchronous standby is connected, or if there is none.
// It also requires a report from the standby's guard. That sends none while the standby has transactions that the primary has lost.
func canCommit(ctx context.Context, db *server.Client) bool {
	row, _ := db.Row(ctx, `SELECT 1 FROM performance_schema.global_status WHERE variable_name = 'Rpl_semi_sync_source_clients'
		AND (NOT @@rpl_semi_sync_source_enabled OR variable_value > 0
			AND EXISTS (SELECT 1 FROM tripod.standbys JOIN tripod.awaited USING (cluster) WHERE at > UTC_TIMESTAMP(6) - INTERVAL 3 SECOND))`)
	return row != nil
}

// acknowledgeSkipped watches a primary until ctx ends. A standby that reconnects is not sent the
// transactions that it already has, and so never acknowledges them. A later commit would cover them,
// but none comes if all clients wait, or if a rotation of the binlog waits for them.
func (p place) acknowledgeSkipped(ctx context.Context, db *server.Client) {
	mysqlfamily.KeepUp(ctx, mysqlfamily.PollInterval, "unblock commits that the standby already has", func() error {
		// An acknowledgement from the guard would hide a hung receiver from resolveDeadlocks.
		if waiting, err := db.Row(ctx, "SELECT 1 WHERE "+commitWaits+" AND NOT "+ackReceiverBusy); waiting == nil {
			return err
		}
		return p.AcknowledgeReceived(ctx, db, binaryLogs, countLogged)
	})
}

// countLogged implements mysqlfamily.Flavor.CountLogged.
func countLogged(ctx context.Context, db *server.Client) (int64, error) {
	logged, err := mysqlserver.Logged(ctx, db)
	return logged.Count(), err
}

// resolveDeadlocks watches a primary until ctx ends. A waiting commit blocks the standby's clone, and
// a waiting account statement blocks every login. The only ACK receiver can also hang on one broken
// connection. Ending the wait would acknowledge the commit too early. A restart acknowledges nothing,
// and clients are then refused until the standby has caught up.
func (p place) resolveDeadlocks(ctx context.Context, primary *process.Process) {
	db := server.Open(p.Local()) // this connection stays open, so it needs no login during a deadlock
	defer db.Close()
	var stuckAt string
	var since time.Time
	mysqlfamily.KeepUp(ctx, mysqlfamily.PollInterval, "detect commits that block their standby", func() error {
		stuck, err := db.Row(ctx, `SELECT (SELECT min(cluster) FROM tripod.awaited) AS cluster, @@GLOBAL.gtid_executed AS executed
			WHERE `+commitWaits+`
			AND (EXISTS (SELECT 1 FROM tripod.awaited WHERE IS_USED_LOCK(concat(?, md5(CONVERT(cluster USING utf8mb4)))))
				OR `+ackReceiverBusy+`
				OR `+loginBlocked+`)`, mysqlfamily.CloningLock)
		if stuck == nil || stuck["executed"] != stuckAt {
			stuckAt, since = stuck["executed"], time.Now()
		} else if time.Since(since) >= deadlockTimeout {
			slog.Warn("restarting the primary to end a deadlock: a commit waits for the standby, whose login, clone or acknowledgement is blocked",
				"standby", stuck["cluster"])
			primary.Signal(syscall.SIGKILL)
		}
		return err
	})
}
