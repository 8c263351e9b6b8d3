package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mysql/internal/binlog"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/retry"
)

const (
	// verifySettings allow a long pause in a result, because the scan of a table without a primary key stays open between chunks.
	verifySettings = `SET NAMES utf8mb4, character_set_results = NULL, time_zone = '+00:00', sql_mode = '',
		sql_select_limit = 18446744073709551615, sql_big_selects = 1, max_execution_time = 0,
		lock_wait_timeout = 1, net_write_timeout = 120, wait_timeout = 120`
	// holdTimeout limits how long a snapshot delays commits. It normally needs one flush of the binlog.
	holdTimeout = time.Second
)

// verifier implements guard.Verifier.
type verifier struct {
	mysqlfamily.Scanner
	engine *engine
}

func newVerifier(e *engine) verifier {
	return verifier{mysqlfamily.Scanner{Place: e.Place, Settings: verifySettings, NotGenerated: "generation_expression = ''", JustStarted: "time <= 1",
		StoredGenerated: "extra LIKE '%STORED GENERATED%'"}, e}
}

// snapshot implements guard.PreparedSnapshot.
type snapshot struct {
	*mysqlfamily.Reader
	place place
	// visible holds exactly the transactions that the snapshot shows.
	visible gtidset.Set
	// unlock is set while the applier is paused or has an UNTIL condition.
	unlock func()
}

func (v verifier) newSnapshot(ctx context.Context, database string) (s *snapshot, err error) {
	s = &snapshot{place: place{v.Place}}
	s.Reader, err = v.NewReader(ctx, database, s.checkNoDDL)
	return s, err
}

// Export takes a snapshot between two group commits, because MySQL does not report the GTIDs of a
// snapshot. A busy primary has no such moment unless its commits are held.
func (v verifier) Export(ctx context.Context, database string) (guard.Snapshot, []byte, error) {
	s, err := v.newSnapshot(ctx, database)
	if err != nil {
		return nil, nil, err
	}
	exact, err := s.tryBegin(ctx)
	if err == nil && !exact {
		err = v.engine.withCommitsHeld(ctx, func() error {
			ctx, cancel := context.WithTimeout(ctx, holdTimeout)
			defer cancel()
			return retry.Poll(ctx, time.Millisecond, func() (bool, error) { return s.tryBegin(ctx) })
		})
	}
	if err != nil {
		s.Close()
		return nil, nil, fmt.Errorf("cannot take a snapshot between two commits; run tripodctl verify again: %w", err)
	}
	return s, []byte(s.visible.String()), nil
}

// tryBegin takes a snapshot, and reports whether visible describes it. A transaction becomes visible
// shortly before it enters gtid_executed. No transaction is between these two steps while none owns a
// GTID, or while a group waits for the standby, because that group holds the commit lock.
func (s *snapshot) tryBegin(ctx context.Context) (exact bool, err error) {
	before, err := mysqlserver.ReadState(ctx, s.Admin)
	if err := errors.Join(err, s.Begin(ctx)); err != nil {
		return false, err
	}
	settled, err := s.Admin.Row(ctx, `SELECT 1 WHERE @@GLOBAL.gtid_owned = '' OR `+commitWaits)
	if err != nil || settled == nil {
		return false, err
	}
	after, err := mysqlserver.ReadState(ctx, s.Admin)
	s.visible = before.Executed
	return before.Executed.Contains(after.Executed), err
}

// Prepare stops the applier, so that the replica cannot pass the position that is exported next. The
// receiver keeps acknowledging.
func (v verifier) Prepare(ctx context.Context, database string, release func()) (guard.PreparedSnapshot, error) {
	s, err := v.newSnapshot(ctx, database)
	if err != nil {
		return nil, err
	}
	if err := s.pause(ctx, release); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *snapshot) pause(ctx context.Context, release func()) error {
	unlock := s.place.Replay.Try(release)
	if unlock == nil {
		return errors.New("tripod-guard is reconfiguring replication. Run tripodctl verify again later")
	}
	if r, err := mysqlserver.ReadReplica(ctx, s.Admin); err != nil || !r.Threads.Receives || !r.Threads.Applies {
		unlock()
		return errors.Join(fmt.Errorf("the replica is not replicating: %q", r.Threads.Error), err)
	}
	s.unlock = unlock
	return s.control("STOP REPLICA SQL_THREAD")
}

// control takes no context, because a canceled statement could take effect after resume.
func (s *snapshot) control(statement string, args ...any) error {
	return s.Admin.Exec(context.Background(), statement, args...)
}

func (s *snapshot) Import(ctx context.Context, position []byte) error {
	wanted, err := gtidset.Parse(string(position))
	if err != nil {
		return fmt.Errorf("cannot read the primary's snapshot: %w", err)
	}
	state, err := mysqlserver.ReadState(ctx, s.Admin)
	if err == nil && !state.Executed.Contains(wanted) {
		err = s.applyExactly(ctx, wanted)
	}
	if err != nil {
		return fmt.Errorf("the replica did not catch up to the primary's position %s: %w", wanted.Position(), err)
	}
	if err := s.control("STOP REPLICA SQL_THREAD"); err != nil {
		return err
	}
	if exact, err := s.tryBegin(ctx); err != nil || !exact || !wanted.Contains(s.visible) {
		return errors.Join(errors.New("the replica has already applied transactions beyond the primary's snapshot. Run tripodctl verify again"), err)
	}
	return s.resume()
}

// applyExactly runs the applier up to the first transaction that is not wanted. With SQL_AFTER_GTIDS,
// MySQL 8.0 would use a single thread, and fall further behind a busy primary.
func (s *snapshot) applyExactly(ctx context.Context, wanted gtidset.Set) error {
	status, err := s.Admin.Row(ctx, "SHOW REPLICA STATUS")
	if err != nil {
		return err
	}
	possible := gtidset.Set{}
	for _, source := range append(slices.Collect(maps.Keys(wanted)), status["Source_UUID"]) {
		possible.Add(source, 1, math.MaxInt64-1)
	}
	if err := s.control("START REPLICA SQL_THREAD UNTIL SQL_BEFORE_GTIDS = ?", possible.Subtract(wanted).String()); err != nil {
		return err
	}
	return replica{s.Admin}.awaitApplied(ctx, wanted)
}

// resume restarts the applier without a condition.
func (s *snapshot) resume() error {
	if s.unlock == nil {
		return nil
	}
	defer s.unlock()
	s.unlock = nil
	return errors.Join(s.control("STOP REPLICA SQL_THREAD"), s.control("START REPLICA SQL_THREAD"))
}

func (s *snapshot) Close() {
	if err := s.resume(); err != nil {
		slog.Warn("cannot restart the replication SQL thread, which was paused to compare the replica with the primary", "error", err)
	}
	s.Reader.Close()
}

// checkNoDDL searches the binlog after the snapshot. DDL is logged before it releases the metadata lock that the caller now holds.
func (s *snapshot) checkNoDDL(ctx context.Context, table string) error {
	changed := false
	oldest, err := s.place.readBinlog(ctx, func(t binlog.Transaction) {
		changed = changed || !s.visible.Has(t.Source, t.Number) &&
			slices.ContainsFunc(t.Statements, func(statement string) bool { return mysqlfamily.MayRedefine(statement, table) })
	}, s.visible.Contains)
	if err == nil && (changed || !s.visible.Contains(oldest.Previous)) {
		return mysqlfamily.ErrSchemaChanged
	}
	return err
}
