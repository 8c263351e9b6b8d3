package effector_test

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const unflushedFile = "tripod.unflushed-transactions"

// crashUnflushed powers a server off after InnoDB has stopped flushing its commits, and before the guard has restored that setting.
func (f *mariadbs) crashUnflushed(name string, write func()) {
	f.t.Helper()
	f.transfers("north-1", 200) // InnoDB replaces the binlog position of a clone's source after 128 commits
	f.agree("north-1", "north-2")
	f.signal(name, syscall.SIGSTOP, 0, 1)
	must(f.t, f.root(name).Exec(f.t.Context(), setAsGuard+"innodb_flush_log_at_timeout = 2700, GLOBAL innodb_flush_log_at_trx_commit = 0"))
	write()
	f.awaitValue("north-2", "@@gtid_slave_pos", f.value("north-1", "@@gtid_binlog_pos"))
	f.cutPower(name)
}

func TestMariaDBReclonesAStandbyThatHasLostUnflushedCommits(t *testing.T) {
	inParallel(t)
	for name, write := range map[string]func(*mariadbs){
		"plain": func(f *mariadbs) { f.transfers("north-1", 5) },
		"XA":    func(f *mariadbs) { must(f.t, f.prepareXA("north-1", 1).Exec(f.t.Context(), completeXA("COMMIT", 1))) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newAdministeredPair(t, server.Name)
			f.crashUnflushed("north-2", func() { write(f) })
			f.comeBack("north-2")
			f.awaitClone("north-2")
			f.awaitWrites("north-1")
			f.agree("north-1", "north-2")
			f.awaitCheck("north-2", traits.MissingTransactionsCheck, "")
		})
	}
}

func TestMariaDBPromotesAStandbyThatHasLostUnflushedCommitsOnlyOnRequest(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.crashUnflushed("north-2", func() { f.transfers("north-1", 5) })
	f.cutPower("north-1")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	f.comeBack("north-2")
	file := f.volume("north-2", "data", unflushedFile)
	f.until("north-2", "its guard is connected", (*agentv1.DatasetObservation).GetGuardKnown)
	if r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, *workloadTimeout, nil); !strings.Contains(r.GetMessage(), file) {
		t.Fatalf("the promotion of a replica that lacks transactions ended with %v: %s", r.GetOutcome(), r.GetMessage())
	}
	must(t, os.Remove(file))
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.transfers("north-2", 1)
}

func TestMariaDBDoesNotRestartAPrimaryThatHasLostUnflushedCommits(t *testing.T) {
	inParallel(t)
	for name, write := range map[string]func(*mariadbs){
		"row": func(f *mariadbs) { f.transfers("north-1", 1) },
		"sequence": func(f *mariadbs) {
			must(f.t, f.client("north-1").Exec(f.t.Context(), "CREATE SEQUENCE ledger.numbers"))
		},
	} {
		t.Run(name, func(t *testing.T) { testUnflushedPrimary(t, write) })
	}
}

func testUnflushedPrimary(t *testing.T, write func(*mariadbs)) {
	f := newAdministeredPair(t, server.Name)
	f.crashUnflushed("north-1", func() { write(f) })
	for range 2 { // the refusal survives a restart of the guard
		f.comeBack("north-1")
		f.hasFault("north-1", v1alpha1.FaultCannotStart)
		if o := f.observed("north-1"); !strings.Contains(o.String(), unflushedFile) {
			t.Fatalf("the primary does not report the loss: %v", o)
		}
		f.cutPower("north-1")
	}
	f.failOver("north-2")
	f.comeBack("north-1")
	f.awaitClone("north-1")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
}

func TestMariaDBReclonesAFormerPrimaryThatHasLostUnflushedCommits(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.crashUnflushed("north-1", func() { f.transfers("north-1", 5) })
	f.failOver("north-2")
	f.comeBack("north-1")
	f.awaitClone("north-1")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
}

// InnoDB stores the binlog position on several paths, and a commit that takes none of them would look lost.
func TestMariaDBRestartsAPrimaryThatHasFlushedItsLastCommit(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.transfers("north-1", 3)
	for _, last := range []string{
		"CREATE SEQUENCE numbers NOCACHE; CREATE TABLE copy AS SELECT * FROM transfer",
		"CREATE OR REPLACE TABLE copy AS SELECT * FROM transfer",
		"SET binlog_format = STATEMENT; CREATE TEMPORARY TABLE scratch AS SELECT * FROM transfer",
		"SET binlog_format = STATEMENT; CREATE TEMPORARY TABLE scratch (id int); INSERT INTO scratch VALUES (1)",
		"CREATE TABLE notes (id int) ENGINE = Aria; BEGIN; INSERT INTO copy VALUES (-6); INSERT INTO notes VALUES (1); ROLLBACK",
		"BEGIN; SAVEPOINT s; INSERT INTO copy VALUES (-7); INSERT INTO notes VALUES (2); ROLLBACK TO s; COMMIT",
		"DROP TABLE notes; BEGIN; DELETE FROM copy; INSERT INTO copy SELECT * FROM transfer; COMMIT",
		"CREATE TABLE nothing AS SELECT * FROM transfer WHERE false",
		"SET unique_checks = 0, foreign_key_checks = 0; INSERT INTO nothing SELECT seq FROM seq_1_to_1000",
		"XA START 'x'; INSERT INTO copy VALUES (-1); XA END 'x'; XA COMMIT 'x' ONE PHASE",
		"XA START 'y'; INSERT INTO copy VALUES (-2); XA END 'y'; XA PREPARE 'y'; XA COMMIT 'y'",
		"BEGIN; DO nextval(numbers); COMMIT",
		"BEGIN; SAVEPOINT s; INSERT INTO copy VALUES (nextval(numbers)); ROLLBACK TO s; COMMIT",
		"CREATE TEMPORARY TABLE scratch (id int); BEGIN; SAVEPOINT s; INSERT INTO copy VALUES (-3); CREATE TEMPORARY TABLE more (id int); ROLLBACK TO s; COMMIT",
		"SET binlog_format = STATEMENT; UPDATE copy SET id = id",
		"SET binlog_format = STATEMENT; INSERT IGNORE INTO transfer SELECT * FROM transfer",
		"INSERT INTO copy VALUES (-4); ALTER TABLE copy ADD note text, ADD FULLTEXT (note)",
		"INSERT INTO copy VALUES (-5, 'flushed'); FLUSH BINARY LOGS",
	} {
		root := f.root("north-1")
		must(t, root.All(t.Context(), strings.Split("USE ledger; "+last, "; ")...))
		f.crashServer("north-1")
		root.Close()
		wait(t, time.Minute, "the primary admits clients", func() bool {
			if finding, err := os.ReadFile(f.volume("north-1", "data", unflushedFile)); err == nil {
				t.Errorf("after %q, the guard reports %s", last, finding)
				must(t, os.Remove(f.volume("north-1", "data", unflushedFile)))
			}
			_, err := f.shown("north-1")
			return err == nil
		})
	}
}
