package postgresql

import (
	"context"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/eta"
)

// A receiver asks its primary for a message after half of wal_receiver_timeout. One that has
// had no message for twice that time-out stands still itself.
const replicaQuery = `SELECT
	greatest(coalesce(pg_last_wal_receive_lsn(), '0/0'), coalesce(pg_last_wal_replay_lsn(), '0/0'))::text,
	coalesce(pg_last_wal_replay_lsn(), '0/0')::text,
	coalesce(w.status, ''),
	coalesce(w.received_tli, (SELECT timeline_id FROM pg_control_checkpoint()), 0)::bigint,
	greatest(0, pg_wal_lsn_diff(w.latest_end_lsn, w.flushed_lsn))::bigint,
	CASE WHEN w.status IS NULL THEN NULL
	     WHEN pg_last_wal_receive_lsn() = pg_last_wal_replay_lsn() THEN 0
	     ELSE greatest(0, extract(epoch FROM now() - pg_last_xact_replay_timestamp()))::bigint END,
	pg_get_wal_replay_pause_state() = 'paused',
	pg_last_wal_receive_lsn() IS NULL AND current_setting('primary_conninfo') <> '',
	coalesce(now() - w.last_msg_receipt_time > 2 * nullif(current_setting('wal_receiver_timeout'), '0')::interval, false)
	FROM (SELECT 1) one LEFT JOIN pg_stat_wal_receiver w ON true`

func (s *session) observeReplica(ctx context.Context, o *observation) error {
	var position, replayed, receiver string
	var timeline int64
	var paused, ownLog, still bool
	err := s.conn.QueryRow(ctx, replicaQuery, s.pollingMode()).
		Scan(&position, &replayed, &receiver, &timeline, &o.LagBytes, &o.LagSeconds, &paused, &ownLog, &still)
	if err != nil {
		return err
	}
	if err := setPosition(&o.Observation, position, timeline); err != nil {
		return err
	}
	s.observeReplay(&o.Observation, int64(lsnOf(replayed)), paused)
	switch {
	case still && receiver == "streaming":
		o.State, o.Message, o.LagSeconds = driver.StateDetached, "the WAL receiver is stalled", nil
		o.Waits = "is stalled and receives no WAL: check its disk and its node"
	case receiver == "streaming" && o.LagBytes != nil && *o.LagBytes > catchingUpBytes:
		o.State, o.Waits = driver.StateCatchingUp, "is catching up on "+size(*o.LagBytes)+" of WAL"
	case receiver == "streaming":
		o.State = driver.StateStreaming
	case receiver != "":
		o.State, o.Message = driver.StateCatchingUp, "the WAL receiver is "+receiver
	case ownLog && !paused:
		o.State, o.Message = driver.StateDetached, "the replica is replaying the WAL on its volume before it streams from the primary"
		o.Waits, o.replaysLocalWAL = "is replaying the WAL on its volume, now at "+replayed, true
	default:
		o.State, o.Message = driver.StateDetached, "the replica is not receiving WAL"
	}
	return nil
}

// observeReplay estimates the replay that a promotion would wait for. The last record may
// have arrived in part, so a small rest counts as none.
func (s *session) observeReplay(o *driver.Observation, replayed int64, paused bool) {
	left := s.replay.Left(eta.Sample{At: time.Now(), Done: replayed, Goal: o.Position.Bytes - caughtUpBytes}, assumedReplay)
	switch {
	case paused:
		left, o.Waits = driver.Never, "has paused WAL replay. If the standby does not restart automatically, run SELECT pg_wal_replay_resume() on it"
	case left > eta.SettleTime:
		o.Waits = replays(o.Position.Bytes-replayed, left)
	}
	o.Replay = &left
}
