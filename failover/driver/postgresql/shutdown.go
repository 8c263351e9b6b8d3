package postgresql

import (
	"context"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/retry"
)

// preparationTimeout bounds prepareShutdown, which uses up the pause limit until the hub learns that clients
// could still write during it. The checkpoint itself continues.
const preparationTimeout = 3 * time.Second

// prepareShutdown does work of a switchover while clients can still write. Its checkpoint leaves less for the shutdown's own.
// It ignores errors, because they only lengthen the pause.
func (d *Driver) prepareShutdown(ctx context.Context, set driver.Dataset, address string) {
	timeout := preparationTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/3)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = d.withSession(ctx, set, address, func(s *session) error {
		switched, _ := s.conn.Exec(ctx, switchSegment) // An older guard has not granted the permission.
		if _, err := s.conn.Exec(ctx, "CHECKPOINT"); err != nil || switched.RowsAffected() == 0 {
			return err
		}
		return s.awaitStreamingStandbys(ctx)
	})
}

// switchSegment begins a new WAL segment if more than a third of the current one is used. A standby that connects to the new
// primary receives the used part twice, once for each timeline, and the first commit waits for that. The switch instead sends the
// unused part once.
const switchSegment = `SELECT pg_switch_wal() FROM pg_settings
	WHERE name = 'wal_segment_size' AND (pg_walfile_name_offset(pg_current_wal_lsn())).file_offset > setting::bigint / 3`

// standbyIsBehind ignores archivers and logical consumers, which may confirm a position only every few seconds.
const standbyIsBehind = `SELECT EXISTS (SELECT FROM pg_stat_replication
	WHERE usename = '` + replicationUser + `' AND state = 'streaming' AND replay_lsn IS NOT NULL AND flush_lsn < $1::text::pg_lsn)`

// awaitStreamingStandbys returns when they have the WAL that exists now. The shutdown would otherwise wait for them.
func (s *session) awaitStreamingStandbys(ctx context.Context) error {
	var position string
	if err := s.conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&position); err != nil {
		return err
	}
	return retry.Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		var behind bool
		err := s.conn.QueryRow(ctx, standbyIsBehind, s.pollingMode(), position).Scan(&behind)
		return !behind, err
	})
}
