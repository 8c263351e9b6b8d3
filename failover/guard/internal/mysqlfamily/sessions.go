package mysqlfamily

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

const (
	// DumpGrace is the grace period of EndSessions for a binlog dump thread. KILL CONNECTION shuts TLS down at once.
	// If MySQL's ACK receiver has read only part of an acknowledgement, it then spins forever, and no commit completes.
	// After KILL QUERY the thread first deregisters from the receiver, unless it is blocked in a write.
	DumpGrace = time.Second
	// reconnectGrace is how long readers may delay a replica that is becoming the synchronous standby.
	reconnectGrace = 3 * time.Second
	sessionPoll    = 100 * time.Millisecond
)

// NotTripodsSession is the condition on PROCESSLIST that leaves out the sessions of Tripod's accounts and of the guard.
const NotTripodsSession = "LOCATE('tripod_', user) <> 1 AND IS_USED_LOCK(concat('" + server.GuardSessionLock + "', id)) IS NULL"

// clientSessions also leaves out the server's threads and other replicas.
const clientSessions = `SELECT id AS id, user AS name, host AS host FROM information_schema.PROCESSLIST
	WHERE host <> '' AND user NOT IN ('system user', 'event_scheduler', 'unauthenticated user')
	AND command NOT IN ('Daemon', 'Killed') AND command NOT LIKE 'Binlog Dump%' AND ` + NotTripodsSession

// EndSessions kills the sessions whose id a query selects, and returns when they have ended.
// During the grace period it only interrupts their commands.
func EndSessions(ctx context.Context, db *server.Client, grace time.Duration, query string, args ...any) error {
	began := time.Now()
	return retry.Poll(ctx, 10*time.Millisecond, func() (bool, error) {
		what := "CONNECTION"
		if time.Since(began) < grace {
			what = "QUERY"
		}
		sessions, err := db.Rows(ctx, query, args...)
		for _, session := range sessions {
			if err := kill(ctx, db, what, session.Int("id")); err != nil {
				return false, err
			}
		}
		return len(sessions) == 0, err
	})
}

func kill(ctx context.Context, db *server.Client, what string, id int64) error {
	const noSuchThread = 1094
	if err := db.Exec(ctx, "KILL "+what+" ?", id); server.ErrorNumber(err) != noSuchThread {
		return err
	}
	return nil
}

// EndClientSessionsAfter waits for the grace period, and then ends every client's session until stop is called.
// Even an idle reader can hold a metadata lock or a row lock that the replica's applier needs.
func (in *Instance) EndClientSessionsAfter(grace time.Duration) (stop func()) {
	return in.Run(func(ctx context.Context) {
		if retry.Sleep(ctx, grace) == nil {
			in.endClientSessions(ctx, clientSessions)
		}
	})
}

// EndBlockingSessions ends the sessions of clients whenever the applier or the guard waits for a lock, until ctx ends.
func (in *Instance) EndBlockingSessions(ctx context.Context) {
	in.endClientSessions(ctx, clientSessions+` AND EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for % lock'
		AND (user = 'system user' OR IS_USED_LOCK(concat('`+server.GuardSessionLock+`', id)) IS NOT NULL))`)
}

// endClientSessions ends a session when it sees it for the second time, because a new session of the guard has no lock yet.
func (in *Instance) endClientSessions(ctx context.Context, query string) {
	seen := map[int64]bool{}
	KeepUp(ctx, sessionPoll, "end the client sessions that may block replication", func() error {
		sessions, err := in.Rows(ctx, query)
		before := seen
		seen = map[int64]bool{}
		for _, session := range sessions {
			id := session.Int("id")
			if seen[id] = true; before[id] {
				slog.Info("ending a client session, because it may block a start or a role change", "session", id, "user", session["name"], "host", session["host"])
				err = errors.Join(err, kill(ctx, in.Client, "CONNECTION", id))
			}
		}
		return err
	})
}
