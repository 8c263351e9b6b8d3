package postgresql

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/sqlquote"
)

// A standby starts or replaces its WAL receiver, follows a new timeline, and completes a promotion only after
// it has replayed the WAL that it has. A conflicting query delays that by up to max_standby_streaming_delay,
// and pg_wal_replay_pause() delays it forever. So after each of these events the guard terminates such
// sessions and resumes replay, until the standby streams or is the primary. It leaves a streaming standby alone.
//
// Replay is also paused if a setting such as max_connections is below the primary's. PostgreSQL exits when
// that pause is ended, and its next start has the primary's values.

const (
	// The interval between two attempts doubles while nothing blocks the replay.
	minUnblockInterval = 200 * time.Millisecond
	maxUnblockInterval = time.Second
	unblockTimeout     = 10 * time.Second
)

// unblockScript prints "done", or a line for each action. Its parameters are the source's host and port.
// Only a lock conflict shows which sessions cause it. A snapshot conflict can only be caused by a session
// that holds a snapshot, and any other conflict by a session in a transaction.
const unblockScript = `SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver
	WHERE status = 'streaming' AND sender_host = %s AND sender_port::text = %s) AS done \gset
\if :done
\echo done
\else
WITH conflicting AS MATERIALIZED (
	SELECT s.pid FROM pg_stat_activity s, pg_stat_activity startup
	WHERE startup.backend_type = 'startup' AND s.datid IS NOT NULL AND s.pid <> pg_backend_pid() AND s.usename <> '` + MonitorUser + `' AND CASE
		WHEN startup.wait_event_type = 'Lock' THEN s.pid IN (
			SELECT held.pid FROM pg_locks wanted JOIN pg_locks held USING (database, relation) WHERE wanted.pid = startup.pid AND NOT wanted.granted AND held.granted)
		WHEN startup.wait_event = 'RecoveryConflictSnapshot' THEN s.backend_xmin IS NOT NULL
		WHEN startup.wait_event IN ('BufferPin', 'RecoveryConflictTablespace') THEN s.pid IN (SELECT pid FROM pg_locks WHERE locktype = 'virtualxid')
	END)
SELECT 'terminated the conflicting session with process ID ' || pid FROM conflicting WHERE pg_terminate_backend(pid);
SELECT 'resumed the paused WAL replay' || pg_wal_replay_resume() WHERE pg_is_wal_replay_paused();
\endif
`

// replayUnblocker keeps sessions from delaying a standby's replay. Its methods are called as the engine's are.
type replayUnblocker struct {
	engine   *Engine
	recovery *recoveryLog
	// end is nil before the first run.
	end func()
}

// start replaces the current run, which ends with the database. source may be empty.
func (r *replayUnblocker) start(source string) {
	r.stop()
	host, port, _ := net.SplitHostPort(source)
	script, recovery := fmt.Sprintf(unblockScript, sqlquote.PostgresLiteral(host), sqlquote.PostgresLiteral(port)), r.recovery
	r.end = r.engine.alongside(func(ctx context.Context) {
		r.untilDone(ctx, script)
		for retry.Sleep(ctx, retry.UntilTick(minUnblockInterval)) == nil {
			if recovery.receiverIdle() {
				r.untilDone(ctx, script)
			}
		}
	})
}

func (r *replayUnblocker) untilDone(ctx context.Context, script string) {
	for interval := minUnblockInterval; retry.Sleep(ctx, interval) == nil; {
		actions := r.attempt(ctx, script)
		if actions == "done" {
			return
		}
		interval = min(2*interval, maxUnblockInterval)
		for action := range strings.Lines(actions) {
			fmt.Fprintf(os.Stderr, "tripod-guard: %s, so that the standby can replicate or be promoted\n", strings.TrimSpace(action))
			interval = minUnblockInterval
		}
	}
}

// attempt ignores errors, because PostgreSQL logs them and the next attempt follows.
func (r *replayUnblocker) attempt(ctx context.Context, script string) (output string) {
	if r.engine.unqueryable.State() != nil {
		return "" // the standby has no sessions
	}
	ctx, cancel := context.WithTimeout(ctx, unblockTimeout)
	defer cancel()
	out, _ := r.engine.ask(ctx, script)
	return strings.TrimSpace(string(out))
}

func (r *replayUnblocker) stop() {
	if r.end != nil {
		r.end()
	}
}
