package mariadb

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"tripod.dev/tripod/failover/driver/mariadb/server"
)

// endEndlessWaits looks at a primary whose commits wait, for the two cases in which the standby
// could never acknowledge them.
func (p *place) endEndlessWaits(ctx context.Context, l *life) error {
	waiting, err := l.Status(ctx, "Rpl_semi_sync_master_wait_sessions")
	if err != nil || waiting.Int("Value") == 0 {
		return err
	}
	if err := p.acknowledgeReceived(ctx, l.Client); err != nil || l.gate.Load() != nil {
		return err // behind the gate no client holds a lock
	}
	return restartForClone(ctx, l.daemon)
}

// cloningLock, followed by the MD5 of a cluster's name, is a named lock that a guard holds on its
// source while it clones. The name of a lock has 64 characters at most.
const cloningLock = "tripod.cloning."

// restartForClone resolves a deadlock: a schema or account change waits for the standby and holds its
// locks, and the dump for that standby's clone waits for these locks. Ending the wait would answer the
// client too early. A restart answers nobody: the guard starts the primary again, and keeps clients
// out until the standby has caught up.
func restartForClone(ctx context.Context, d *daemon) error {
	const blockedSeconds = 10
	blocked, err := d.Row(ctx, `SELECT cluster, info FROM tripod.awaited, information_schema.PROCESSLIST
		WHERE IS_USED_LOCK(concat(?, md5(CONVERT(cluster USING utf8mb4)))) AND user = ? AND command = 'Query' AND time >= ?
		AND coalesce(state, '') NOT IN ('Sending data', 'Writing to net')`, cloningLock, server.ReplicationUser, blockedSeconds)
	if blocked != nil {
		slog.Warn("primary restarts because a commit that waits for the standby blocks that standby's clone", "standby", blocked["cluster"], "blocked", blocked["info"])
		d.child.Signal(syscall.SIGKILL)
	}
	return err
}

// acknowledgeReceived ends the wait of commits that the awaited standby has on its disk and will
// never acknowledge. A standby acknowledges only what it is sent, and one that connects by GTID is
// not sent what it already has. A later commit would cover the earlier ones, but once two groups of
// commits wait, MariaDB writes no further one, and all writes would hang for good.
func (p *place) acknowledgeReceived(ctx context.Context, c *server.Client) error {
	files, err := p.series(binaryLogs)
	if err != nil || len(files) == 0 {
		return err
	}
	end, err := os.Stat(files[len(files)-1])
	if err != nil {
		return err
	}
	// The order matters. A transaction enters the history before it is written to the file, so a
	// history that is read after the size has every transaction below that size.
	state, err := c.State(ctx)
	if err != nil {
		return err
	}
	complete, err := c.Row(ctx, `SELECT 1 FROM tripod.standbys JOIN tripod.awaited USING (cluster)
		WHERE received >= ? AND at > UTC_TIMESTAMP(6) - INTERVAL 3 SECOND`, state.History.End().Sequence)
	if err != nil || complete == nil {
		return err
	}
	return server.Acknowledge(ctx, p.local(), filepath.Base(end.Name()), end.Size())
}
