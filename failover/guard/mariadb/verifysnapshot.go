package mariadb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// A replica opens its primary's snapshot by stopping its SQL thread at the snapshot's binlog
// position. The IO thread keeps receiving and acknowledging, so no commit on the primary waits.

const (
	replayPoll = 5 * time.Millisecond
	// exactPositionTimeout is shorter than the time for which a replica stays paused for a snapshot.
	exactPositionTimeout = 2 * time.Second
)

// binlogPosition is a snapshot's position in the binlog of the server that took it.
type binlogPosition struct {
	File   string
	Offset int64
	GTID   string
}

// snapshot implements guard.PreparedSnapshot.
type snapshot struct {
	*mysqlfamily.Reader
	position binlogPosition
	// unlock is set while the SQL thread is paused or has an UNTIL condition.
	unlock func()
}

// verifySettings make every copy return a value as the same bytes, whatever the server's defaults
// are. A scan of a table without a primary key stays open between chunks, hence the long timeout.
const verifySettings = `SET NAMES utf8mb4, character_set_results = NULL, time_zone = '+00:00', sql_mode = '',
	sql_select_limit = 18446744073709551615, sql_big_selects = 1, max_statement_time = 0, query_cache_type = OFF,
	lock_wait_timeout = 1, net_write_timeout = 120, wait_timeout = 120,
	idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0`

// verifier implements guard.Verifier.
type verifier struct{ mysqlfamily.Scanner }

func newVerifier(p *place) verifier {
	return verifier{mysqlfamily.Scanner{Place: p.Place, Settings: verifySettings, NotGenerated: "is_generated = 'NEVER'", JustStarted: "time_ms < 1000",
		// The period columns of a system-versioned table can hold transaction IDs, which differ between servers.
		StoredGenerated: "extra LIKE '%STORED GENERATED%' AND generation_expression NOT IN ('ROW START', 'ROW END')"}}
}

func (v verifier) newSnapshot(ctx context.Context, database string) (s *snapshot, err error) {
	s = &snapshot{}
	s.Reader, err = v.NewReader(ctx, database, s.checkNoDDL)
	return s, err
}

func (v verifier) Export(ctx context.Context, database string) (guard.Snapshot, []byte, error) {
	s, err := v.newSnapshot(ctx, database)
	if err != nil {
		return nil, nil, err
	}
	if err := s.export(ctx); err != nil {
		s.Close()
		return nil, nil, err
	}
	position, _ := json.Marshal(s.position) // strings and a number
	return s, position, nil
}

// export takes a snapshot, and completes its position with the GTID.
func (s *snapshot) export(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, exactPositionTimeout)
	defer cancel()
	var commits commitProgress
	for {
		if err := commits.poll(ctx, s.Admin); err != nil {
			return err
		}
		if err := s.begin(ctx); err != nil {
			return err
		}
		if s.position.File != commits.position.File || s.position.Offset != commits.position.Offset {
			commits.position, commits.waiting = s.position, true // a commit may have been in progress
		}
		if exact, err := commits.isExact(ctx, s.Admin); err != nil {
			return err
		} else if exact {
			return s.position.findGTID(ctx, s.Admin)
		}
		select {
		case <-waiting.Done():
			return errors.New("the snapshot has no exact binlog position, because the binlog was rotated while a commit waits for the synchronous standby")
		case <-time.After(10 * replayPoll):
		}
	}
}

func (p *binlogPosition) findGTID(ctx context.Context, c *server.Client) error {
	row, err := c.Row(ctx, "SELECT BINLOG_GTID_POS(?, ?) AS gtid", p.File, p.Offset)
	if p.GTID = row["gtid"]; err != nil || p.GTID == "" {
		return errors.Join(errors.New("MariaDB did not report the GTID position of the snapshot"), err)
	}
	return nil
}

func (s *snapshot) begin(ctx context.Context) error {
	if err := s.Begin(ctx); err != nil {
		return err
	}
	rows, err := s.Query(ctx, "SHOW STATUS LIKE 'Binlog_snapshot_%'")
	for _, row := range rows {
		s.position.setStatus(row[0], row[1])
	}
	return err
}

// Prepare stops the SQL thread, so that the replica cannot pass the position that is exported next.
func (v verifier) Prepare(ctx context.Context, database string, release func()) (guard.PreparedSnapshot, error) {
	s, err := v.newSnapshot(ctx, database)
	if err != nil {
		return nil, err
	}
	if err := s.pause(ctx, &v.Replay, release); err != nil {
		s.Close()
		return nil, fmt.Errorf("%w. Run tripodctl verify again later", err)
	}
	return s, nil
}

func (s *snapshot) pause(ctx context.Context, lock *mysqlfamily.ReplayLock, release func()) error {
	unlock := lock.Try(release)
	if unlock == nil {
		return errors.New("tripod-guard is reconfiguring replication, or is running another comparison")
	}
	if r, err := s.Admin.Replication(ctx); err != nil || !r.Receives || !r.Applies {
		unlock()
		return errors.Join(fmt.Errorf("the replica is not replicating: %q", r.Error), err)
	}
	s.unlock = unlock
	return s.stopSQLThread()
}

// stopSQLThread takes no context: a cancelled statement would continue in the server, and could
// take effect after resume.
func (s *snapshot) stopSQLThread() error {
	return s.Admin.Exec(context.Background(), "STOP SLAVE SQL_THREAD")
}

func (s *snapshot) Import(ctx context.Context, position []byte) error {
	var wanted binlogPosition
	if err := json.Unmarshal(position, &wanted); err != nil {
		return fmt.Errorf("cannot read the primary's snapshot: %w", err)
	}
	if err := s.stopAt(ctx, wanted); err != nil {
		return fmt.Errorf("%w. Run tripodctl verify again", err)
	}
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.resume()
}

// stopAt lets the paused SQL thread apply exactly the transactions up to a position of the primary.
func (s *snapshot) stopAt(ctx context.Context, wanted binlogPosition) error {
	if err := s.replayUntil(ctx, wanted); err != nil {
		return fmt.Errorf("the replica did not catch up to the primary's GTID %s: %w", wanted.GTID, err)
	}
	// The position is exact only while no transaction is being applied.
	if err := s.stopSQLThread(); err != nil {
		return err
	}
	if reached, err := s.isAt(ctx, wanted); err != nil || !reached {
		return cmp.Or(err, errBeyondSnapshot)
	}
	return nil
}

var errBeyondSnapshot = errors.New("the replica has already applied transactions beyond the primary's snapshot")

// isAt is true when the last transaction that the replica has committed is the position's. It fails if the replica
// has more transactions, such as a commit that still waits on the primary. The SQL thread would not stop at a position that it has passed.
func (s *snapshot) isAt(ctx context.Context, wanted binlogPosition) (bool, error) {
	row, err := s.Admin.Row(ctx, "SELECT @@gtid_slave_pos AS committed")
	committed, committedErr := gtid.Parse(row["committed"])
	target, targetErr := gtid.Parse(wanted.GTID)
	if err = errors.Join(err, committedErr, targetErr); err == nil && committed.Count() > target.Count() {
		err = errBeyondSnapshot
	}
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
	return retry.Poll(ctx, replayPoll, func() (bool, error) {
		r, err := s.Admin.Replication(ctx)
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
	row, err := s.Admin.Row(ctx, "SHOW SLAVE STATUS")
	if err != nil || row == nil || row["Slave_IO_Running"] == "No" {
		return errors.Join(errors.New("the replica's IO thread has stopped"), err)
	}
	return s.Admin.Exec(ctx, "START SLAVE SQL_THREAD"+condition, args...)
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
	s.Reader.Close()
}
