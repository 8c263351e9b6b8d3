package mariadb

import (
	"context"
	"errors"
	"log/slog"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// endEndlessWaits watches a primary until ctx ends, for the two cases in which the standby could
// never acknowledge the commits that wait.
func (p *place) endEndlessWaits(ctx context.Context, l *instance) {
	var clone cloneWatch
	mysqlfamily.KeepUp(ctx, mysqlfamily.PollInterval, "unblock commits that are stuck waiting for a standby", func() error {
		waiting, err := l.Status(ctx, "Rpl_semi_sync_master_wait_sessions")
		if err != nil || waiting.Int("Value") == 0 {
			clone = cloneWatch{}
			return err
		}
		return errors.Join(clone.restartIfBlocked(ctx, l), p.acknowledgeReceived(ctx, l.Client))
	})
}

// blockedFor is how long a dump may send nothing before it counts as blocked.
const blockedFor = 10 * time.Second

// cloneWatch resolves a deadlock: a statement waits for the standby and keeps its locks, and the
// dump or backup for that standby's clone waits for these locks. Ending the wait would answer the client too
// early. A restart answers nobody: the guard starts the primary again, and keeps clients out until
// the standby has caught up.
type cloneWatch struct {
	// query is the ID of the statement that has sent nothing at any look since since.
	query string
	since time.Time
}

// restartIfBlocked cannot tell a lock by the session's state, which does not show every kind. But a
// dump that runs is seen writing to the network, because its reader is slower. A session that opens
// a view is listed under the view's definer, so the user alone does not identify the clone's sessions.
// Another replica's crash check has the same user, and may be silent while it reads a large table.
// While the primary refuses clients, a commit always waits, and only an administrator can take a lock or rotate the binlog.
// Silence then causes no restart unless one of these has happened.
func (w *cloneWatch) restartIfBlocked(ctx context.Context, l *instance) error {
	silent, err := l.Row(ctx, `SELECT cluster, query_id, info FROM information_schema.PROCESSLIST,
		(SELECT cluster, IS_USED_LOCK(concat(?, md5(CONVERT(cluster USING utf8mb4)))) AS guard FROM tripod.awaited) AS cloning
		WHERE guard AND (user = ? OR id = guard OR info LIKE 'SHOW %' OR LOCATE(?, info) = 1) AND command NOT IN ('Sleep', 'Binlog Dump')
		AND NOT state <=> 'Writing to net' AND NOT LOCATE(?, info) <=> 1 AND (? OR LOCATE(?, info) OR EXISTS (SELECT 1 FROM information_schema.PROCESSLIST
			WHERE command = 'Query' AND `+mysqlfamily.NotTripodsSession+`)) ORDER BY query_id LIMIT 1`,
		mysqlfamily.CloningLock, server.ReplicationUser, backupComment, crashCheckComment, l.AdmitsClients(), rotatedComment)
	switch {
	case silent == nil || silent["query_id"] != w.query:
		w.query, w.since = silent["query_id"], time.Now()
	case time.Since(w.since) >= blockedFor:
		slog.Warn("restarting the primary to end a deadlock: a commit waits for the standby, and the standby's cloning waits for that commit",
			"standby", silent["cluster"], "blocked", silent["info"])
		l.Child.Signal(syscall.SIGKILL)
	}
	return err
}

// acknowledgeReceived ends the wait of commits that the awaited standby has on its disk and will
// never acknowledge. A standby acknowledges only what it is sent, and one that connects by GTID is
// not sent what it already has. A later commit would cover the earlier ones, but once two groups of
// commits wait, MariaDB writes no further one, and all writes would hang for good.
func (p *place) acknowledgeReceived(ctx context.Context, c *server.Client) error {
	return p.AcknowledgeReceived(ctx, c, binaryLogs, countLogged)
}

// countLogged implements mysqlfamily.Flavor.CountLogged.
func countLogged(ctx context.Context, c *server.Client) (int64, error) {
	state, err := c.State(ctx)
	return state.History.Count(), err
}
