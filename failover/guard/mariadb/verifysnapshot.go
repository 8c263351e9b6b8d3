package mariadb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver/mariadb/server"
	"tripod.dev/tripod/failover/guard"
)

// A replica opens its primary's snapshot by stopping its SQL thread at the snapshot's binlog
// position. The IO thread keeps receiving and acknowledging, so no commit on the primary waits.

const replayPoll = 5 * time.Millisecond

// replayLock gives either a verification or the guard control of the replication threads. The
// guard always wins: MariaDB discards the relay log if the IO thread is stopped as well.
type replayLock struct {
	held sync.Mutex

	mu      sync.Mutex
	waiting int
	release func() // asks the verification that holds the lock to give it up
}

// preempt returns when no verification has the SQL thread paused. None can pause it until unlock.
func (l *replayLock) preempt() (unlock func()) {
	l.mu.Lock()
	l.waiting++
	if l.release != nil {
		l.release()
	}
	l.mu.Unlock()
	l.held.Lock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting--
	return l.held.Unlock
}

// try takes the lock for a verification, and returns nil if the guard holds or wants it.
func (l *replayLock) try(release func()) (unlock func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting > 0 || !l.held.TryLock() {
		return nil
	}
	l.release = release
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.release = nil
		l.held.Unlock()
	}
}

// binlogPosition is a snapshot's position in the binlog of the server that took it.
type binlogPosition struct {
	File   string
	Offset int64
	GTID   string
}

// snapshot implements guard.PreparedSnapshot.
type snapshot struct {
	*session
	// admin runs the statements that are not part of the transaction.
	admin    *server.Client
	database string
	position binlogPosition
	// unlock is set while the SQL thread is paused or has an UNTIL condition.
	unlock func()
	scan   *tableScan
}

func (v verifier) newSnapshot(ctx context.Context, database string) (*snapshot, error) {
	s, err := v.openSession(ctx)
	if err != nil {
		return nil, err
	}
	return &snapshot{session: s, admin: server.Open(v.local()), database: database}, nil
}

func (v verifier) Export(ctx context.Context, database string) (guard.Snapshot, []byte, error) {
	s, err := v.newSnapshot(ctx, database)
	if err != nil {
		return nil, nil, err
	}
	var row server.Row
	if err = s.begin(ctx); err == nil {
		row, err = s.admin.Row(ctx, "SELECT BINLOG_GTID_POS(?, ?) AS gtid", s.position.File, s.position.Offset)
	}
	if s.position.GTID = row["gtid"]; err != nil || s.position.GTID == "" {
		s.Close()
		return nil, nil, errors.Join(errors.New("MariaDB did not report the GTID position of the snapshot"), err)
	}
	position, _ := json.Marshal(s.position) // strings and a number
	return s, position, nil
}

func (s *snapshot) begin(ctx context.Context) error {
	// Rolling back to the savepoint releases the metadata locks, and keeps the snapshot.
	if err := s.exec(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SAVEPOINT chunk"); err != nil {
		return err
	}
	rows, err := s.query(ctx, "SHOW STATUS LIKE 'Binlog_snapshot_%'")
	for _, row := range rows {
		switch strings.ToLower(row[0]) {
		case "binlog_snapshot_file":
			s.position.File = row[1]
		case "binlog_snapshot_position":
			s.position.Offset, _ = strconv.ParseInt(row[1], 10, 64)
		}
	}
	return err
}

// Prepare stops the SQL thread, so that the replica cannot pass the position that is exported next.
func (v verifier) Prepare(ctx context.Context, database string, release func()) (guard.PreparedSnapshot, error) {
	s, err := v.newSnapshot(ctx, database)
	if err != nil {
		return nil, err
	}
	if err := s.pause(ctx, &v.replay, release); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *snapshot) pause(ctx context.Context, lock *replayLock, release func()) error {
	unlock := lock.try(release)
	if unlock == nil {
		return errors.New("tripod-guard is reconfiguring replication. Run tripodctl verify again later")
	}
	if r, err := s.admin.Replication(ctx); err != nil || !r.Receives || !r.Applies {
		unlock()
		return errors.Join(fmt.Errorf("the replica is not replicating: %q", r.Error), err)
	}
	s.unlock = unlock
	return s.stopSQLThread()
}

// stopSQLThread takes no context: a cancelled statement would continue in the server, and could
// take effect after resume.
func (s *snapshot) stopSQLThread() error {
	return s.admin.Exec(context.Background(), "STOP SLAVE SQL_THREAD")
}

func (s *snapshot) Import(ctx context.Context, position []byte) error {
	var wanted binlogPosition
	if err := json.Unmarshal(position, &wanted); err != nil {
		return fmt.Errorf("cannot read the primary's snapshot: %w", err)
	}
	if err := s.replayUntil(ctx, wanted); err != nil {
		return fmt.Errorf("the replica did not catch up to the primary's GTID %s: %w", wanted.GTID, err)
	}
	// The position is exact only while no transaction is being applied.
	if err := s.stopSQLThread(); err != nil {
		return err
	}
	if reached, err := s.isAt(ctx, wanted); err != nil || !reached {
		return errors.Join(errors.New("the replica has already applied transactions beyond the primary's snapshot. Run tripodctl verify again"), err)
	}
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.resume()
}

// isAt is true when the last transaction that the replica has committed is the position's.
func (s *snapshot) isAt(ctx context.Context, wanted binlogPosition) (bool, error) {
	row, err := s.admin.Row(ctx, "SELECT @@gtid_slave_pos AS committed")
	return sameGTIDs(row["committed"], wanted.GTID), err
}

func sameGTIDs(a, b string) bool {
	return slices.Equal(slices.Sorted(strings.SplitSeq(a, ",")), slices.Sorted(strings.SplitSeq(b, ",")))
}

func (s *snapshot) replayUntil(ctx context.Context, wanted binlogPosition) error {
	if reached, err := s.isAt(ctx, wanted); err != nil || reached {
		return err
	}
	if err := s.startSQLThread(" UNTIL MASTER_LOG_FILE = ?, MASTER_LOG_POS = ?", wanted.File, wanted.Offset); err != nil {
		return err
	}
	return every(ctx, replayPoll, func() (bool, error) {
		r, err := s.admin.Replication(ctx)
		if err != nil {
			return false, err
		}
		reached, err := s.isAt(ctx, wanted)
		if err == nil && !reached && !r.Applies {
			err = fmt.Errorf("the replication SQL thread stopped at a different position (last error: %q)", r.Error)
		}
		return reached, err
	})
}

// startSQLThread refuses to start when the IO thread has ended, because MariaDB would then discard
// the relay log with transactions that the replica has acknowledged. The agent restarts such a replica.
func (s *snapshot) startSQLThread(condition string, args ...any) error {
	ctx := context.Background()
	row, err := s.admin.Row(ctx, "SHOW SLAVE STATUS")
	if err != nil || row == nil || row["Slave_IO_Running"] == "No" {
		return errors.Join(errors.New("the replica's IO thread has stopped"), err)
	}
	return s.admin.Exec(ctx, "START SLAVE SQL_THREAD"+condition, args...)
}

// resume restarts the SQL thread without a condition.
func (s *snapshot) resume() error {
	if s.unlock == nil {
		return nil
	}
	defer s.unlock()
	s.unlock = nil
	if err := s.stopSQLThread(); err != nil {
		return err
	}
	return s.startSQLThread("")
}

func (s *snapshot) Close() {
	if err := s.resume(); err != nil {
		slog.Warn("cannot restart the replication SQL thread, which was paused to compare the replica with the primary", "error", err)
	}
	s.endScan()
	s.close()
	s.admin.Close()
}
