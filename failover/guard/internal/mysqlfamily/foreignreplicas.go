package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// A primary accepts the acknowledgement of any replica that offers one, and no setting restricts that. The guard's module refuses
// the offer. If a foreign replica gets past that, the guard disconnects it, and revokes its account's permission to replicate.
// Asynchronous replicas and change data capture clients stay connected.

const (
	// A replica reconnects at once, so the guard polls at fastPoll for fastPollPeriod after it has disconnected one.
	fastPoll       = 5 * time.Millisecond
	fastPollPeriod = time.Second
	// revokeTimeout bounds a REVOKE, which waits behind another account statement.
	revokeTimeout     = 2 * time.Second
	revokeReplication = "REVOKE REPLICATION SLAVE ON *.* FROM ?@?"
	grantReplication  = "GRANT REPLICATION SLAVE ON *.* TO ?@?"
)

// dumpSession is a session that sends the binlog.
type dumpSession struct {
	id         int64
	user, host string
	// streaming is false while the session starts or ends. The server may then not count it as semi-synchronous.
	streaming bool
}

// mayAcknowledge is true for a synchronous standby, and for the guard itself, which uses the local socket.
func (s dumpSession) mayAcknowledge() bool {
	return strings.HasPrefix(s.user, server.StandbyPrefix) || s.host == "localhost"
}

// asynchronousSessions holds the IDs of the sessions that are known not to acknowledge. MariaDB tells only how many
// sessions are semi-synchronous, so the others are found by elimination.
type asynchronousSessions map[int64]bool

// suspects returns the sessions among which a foreign semi-synchronous replica is, given the server's count of
// semi-synchronous sessions. certain is true if all of them are such replicas.
func (known asynchronousSessions) suspects(sessions []dumpSession, semisynchronous int) (suspects []dumpSession, certain bool) {
	others := slices.DeleteFunc(slices.Clone(sessions), dumpSession.mayAcknowledge)
	foreign := semisynchronous - (len(sessions) - len(others))
	maps.DeleteFunc(known, func(id int64, _ bool) bool {
		return !slices.ContainsFunc(others, func(s dumpSession) bool { return s.id == id })
	})
	if foreign <= 0 {
		if foreign == 0 && !slices.ContainsFunc(sessions, func(s dumpSession) bool { return !s.streaming }) {
			for _, s := range others {
				known[s.id] = true
			}
		}
		return nil, false
	}
	if suspects = slices.DeleteFunc(slices.Clone(others), func(s dumpSession) bool { return known[s.id] }); len(suspects) < foreign {
		return others, false
	}
	return suspects, len(suspects) == foreign
}

// foreignReplicas watches a primary.
type foreignReplicas struct {
	*Instance
	// Client keeps a connection for this check alone, so the check continues while the server refuses new logins.
	*server.Client
	known        asynchronousSessions
	disconnected time.Time
	// unreplicated are the accounts whose REVOKE is not in the binlog yet.
	unreplicated []server.Row
}

func (f *foreignReplicas) run(ctx context.Context) {
	f.known, f.Client = asynchronousSessions{}, server.Open(f.lifecycle.place.Local())
	defer f.Client.Close()
	KeepUp(ctx, PollInterval, "disconnect foreign semi-synchronous replicas", func() error {
		err := retry.Poll(ctx, fastPoll, func() (bool, error) {
			err := f.step(ctx)
			return time.Since(f.disconnected) > fastPollPeriod, err
		})
		return errors.Join(err, f.replicateRevokes(ctx))
	})
	// After a switchover, the accounts must be equal on all servers, so a REVOKE that cannot be handed over is undone.
	last, cancel := uninterrupted(ctx)
	defer cancel()
	_ = f.replicateRevokes(last) // the database may have ended
	for _, account := range f.unreplicated {
		_ = f.execIfRevoked(last, f.Client, grantReplication, account)
	}
}

// uninterrupted is the context for an account statement, which would take effect despite a cancellation.
func uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), revokeTimeout)
}

func (f *foreignReplicas) step(ctx context.Context) error {
	if !f.KeepsSemisync() {
		return nil
	}
	// A session that begins and ends during one poll looks like a foreign one, so two polls must agree.
	first, _, err := f.poll(ctx)
	if len(first) == 0 {
		return err
	}
	suspects, certain, err := f.poll(ctx)
	if len(suspects) == 0 {
		return err
	}
	var ids []string
	for _, s := range suspects {
		if ids = append(ids, fmt.Sprint(s.id)); certain {
			err = errors.Join(err, f.lockOut(ctx, s))
		}
	}
	defer func() { f.disconnected = time.Now() }()
	return errors.Join(err, EndSessions(ctx, f.Client, DumpGrace,
		"SELECT id AS id FROM "+f.lifecycle.flavor.ProcessList+" WHERE id IN ("+strings.Join(ids, ", ")+")"))
}

// poll returns no suspects if a session has begun or ended meanwhile.
func (f *foreignReplicas) poll(ctx context.Context) (suspects []dumpSession, certain bool, err error) {
	acknowledging := &f.lifecycle.place.acknowledging
	began := acknowledging.Load()
	sessions, err := f.dumpSessions(ctx)
	if err != nil || !slices.ContainsFunc(sessions, func(s dumpSession) bool { return !s.mayAcknowledge() }) {
		return nil, false, err
	}
	clients, statusErr := f.Status(ctx, "R"+strings.TrimPrefix(f.lifecycle.flavor.SourcePrefix, "r")+"clients")
	after, err := f.dumpSessions(ctx)
	unchanged := slices.EqualFunc(sessions, after, func(a, b dumpSession) bool { return a.id == b.id }) && began%2 == 0 && began == acknowledging.Load()
	if err := errors.Join(statusErr, err); err != nil || !unchanged {
		return nil, false, err
	}
	suspects, certain = f.known.suspects(sessions, int(clients.Int("Value")))
	return suspects, certain, nil
}

func (f *foreignReplicas) dumpSessions(ctx context.Context) (sessions []dumpSession, err error) {
	// The server still counts a killed session until it has ended.
	rows, err := f.Rows(ctx, `SELECT id AS id, user AS name, host AS host, command <> 'Killed' AND state REGEXP 'has sent all binlog|Sending binlog' AS streaming
		FROM `+f.lifecycle.flavor.ProcessList+` WHERE command LIKE 'Binlog Dump%' OR command = 'Killed' AND LOCATE(?, user) = 1 ORDER BY id`, server.StandbyPrefix)
	for _, row := range rows {
		sessions = append(sessions, dumpSession{id: row.Int("id"), user: row["name"], host: row["host"], streaming: row.Int("streaming") == 1})
	}
	return sessions, err
}

// lockOut reports a foreign replica, and keeps it from reconnecting. The REVOKE bypasses the binlog, because the standby may be down.
func (f *foreignReplicas) lockOut(ctx context.Context, s dumpSession) error {
	who := strings.ToValidUTF8(fmt.Sprintf("the replica %s@%s", s.user, s.host), "?")
	slog.Warn("disconnecting a semi-synchronous replica that is not the synchronous standby", "user", s.user, "host", s.host)
	f.lifecycle.Early.Suspect(who + " may have acknowledged commits in place of the synchronous standby")
	advice := "Turn off semi-synchronous replication on that replica"
	defer func() {
		f.lifecycle.Checks.warn(mysqlserver.ForeignReplicasCheck,
			"tripod-guard has disconnected "+who+", because it acknowledged commits in place of the synchronous standby. "+advice)
	}()
	if s.user == server.ReplicationUser {
		return nil
	}
	advice += ", and then grant REPLICATION SLAVE to its account again"
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	accounts, err := f.Rows(ctx, "SELECT user AS name, host AS host FROM mysql.user WHERE user = ? AND host <> 'localhost' AND repl_slave_priv = 'Y'", s.user)
	for _, account := range accounts {
		err = errors.Join(err, f.Exec(ctx, revokeReplication, account["name"], account["host"]))
	}
	f.unreplicated = append(f.unreplicated, accounts...)
	return err
}

// replicateRevokes repeats each REVOKE in the binlog, so that the accounts are equal on all servers. It does so only
// while the standby is connected, because a waiting account statement blocks logins.
func (f *foreignReplicas) replicateRevokes(ctx context.Context) error {
	if len(f.unreplicated) == 0 {
		return nil
	}
	connected, err := f.Row(ctx, `SELECT 1 FROM tripod.standbys JOIN tripod.awaited USING (cluster) WHERE at > UTC_TIMESTAMP(6) - INTERVAL 1 SECOND
		UNION SELECT 1 FROM DUAL WHERE NOT @@`+f.lifecycle.flavor.semisyncSwitch())
	if connected == nil {
		return err
	}
	logged := server.Open(f.lifecycle.place.Logged())
	defer logged.Close()
	f.unreplicated = slices.DeleteFunc(f.unreplicated, func(account server.Row) bool {
		failure := f.execIfRevoked(ctx, logged, revokeReplication, account)
		err = errors.Join(err, failure)
		return failure == nil
	})
	return err
}

// execIfRevoked does nothing if an administrator has granted the permission again, or dropped the account.
func (f *foreignReplicas) execIfRevoked(ctx context.Context, db *server.Client, statement string, account server.Row) error {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	revoked, err := f.Row(ctx, "SELECT 1 FROM mysql.user WHERE user = ? AND host = ? AND repl_slave_priv = 'N'", account["name"], account["host"])
	if revoked == nil {
		return err
	}
	return db.Exec(ctx, statement, account["name"], account["host"])
}
