package effector_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// prepareXA prepares a transaction that inserts two transfers, -id and -id - 100, and returns its session.
func (f *mariadbs) prepareXA(name string, id int) *server.Client {
	f.t.Helper()
	c, xid := f.client(name), fmt.Sprintf("'x%d', 'ü', 7", id)
	must(f.t, c.All(f.t.Context(), "XA START "+xid, fmt.Sprintf("INSERT INTO ledger.transfer VALUES (%d)", -id), "SAVEPOINT half",
		fmt.Sprintf("INSERT INTO ledger.transfer VALUES (%d)", -id-100), "XA END "+xid, "XA PREPARE "+xid))
	return c
}

func completeXA(verb string, id int) string { return fmt.Sprintf("XA %s 'x%d', 'ü', 7", verb, id) }

func (f *mariadbs) requirePrepared(name string, want ...string) {
	f.t.Helper()
	rows, err := f.root(name).Rows(f.t.Context(), "XA RECOVER")
	must(f.t, err)
	var got []string
	for _, row := range rows {
		got = append(got, row["data"][:row.Int("gtrid_length")])
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		f.t.Fatalf("%s has the prepared transactions %q, want %q", name, got, want)
	}
}

const xaTransfers = "SELECT group_concat(id ORDER BY id DESC) FROM ledger.transfer WHERE id < 0"

// The standby crashes when its binlog has an acknowledged XA statement that InnoDB has not executed, and the primary is lost.
func TestMariaDBKeepsAcknowledgedXAStatementsThroughACrashOfTheStandby(t *testing.T) {
	beyondCI(t)
	for _, verb := range []string{"PREPARE", "COMMIT", "ROLLBACK"} {
		t.Run(verb, func(t *testing.T) {
			f := newAdministeredPair(t, server.Name)
			session := f.prepareXA("north-1", 1)
			f.awaitValue("north-2", "@@gtid_slave_pos", f.value("north-1", "@@gtid_binlog_pos"))
			must(t, f.root("north-2").Exec(t.Context(), setAsGuard+"rpl_semi_sync_master_enabled = ON")) // it has no replica to wait for
			if verb == "PREPARE" {
				f.prepareXA("north-1", 2)
			} else {
				must(t, session.Exec(t.Context(), completeXA(verb, 1)))
			}
			f.awaitValue("north-2", awaitingAck, "1")
			f.cutPower("north-2")
			f.cutPower("north-1")
			f.comeBack("north-2")
			f.failOver("north-2")
			if verb == "PREPARE" {
				f.requirePrepared("north-2", "x1", "x2")
				must(t, f.client("north-2").All(t.Context(), completeXA("ROLLBACK", 1), completeXA("COMMIT", 2)))
			}
			f.requirePrepared("north-2")
			want := map[string]string{"PREPARE": "-2,-102", "COMMIT": "-1,-101"}[verb]
			if got := f.value("north-2", xaTransfers); got != want {
				t.Fatalf("the new primary has the transfers %q, want %q", got, want)
			}
			f.comeBack("north-1")
			f.awaitChecked("north-1")
			f.awaitValue("north-1", xaTransfers, want)
			if clones := f.clones("north-1"); clones > 0 {
				t.Errorf("the former primary needed %d clones", clones)
			}
		})
	}
}

// A parallel SQL thread executes XA COMMIT without logging it if an earlier transaction fails. The table has no key, so it would show a second execution.
func TestMariaDBPromotesAStandbyThatHasCommittedAnXATransactionOutOfOrder(t *testing.T) {
	beyondCI(t)
	for name, crashes := range map[string]bool{"running": false, "crashed": true} {
		t.Run(name, func(t *testing.T) {
			inParallel(t)
			f, ctx := formedMariaDBs(t, "south-1"), t.Context()
			const rows = "SELECT count(*) FROM ledger.journal"
			session := f.client("north-1")
			must(t, session.All(ctx, "CREATE TABLE ledger.journal (n int)", "XA START 'x'", "INSERT INTO ledger.journal VALUES (1)", "XA END 'x'", "XA PREPARE 'x'"))
			for _, replica := range []string{"north-2", "south-1"} {
				f.awaitValue(replica, "@@gtid_slave_pos", f.value("north-1", "@@gtid_binlog_pos"))
			}
			f.cutPower("south-1")
			blocker := f.root("north-2")
			must(t, blocker.All(ctx, setUnlogged, "BEGIN", "INSERT INTO ledger.transfer VALUES (-1)"))
			must(t, f.client("north-1").Exec(ctx, "INSERT INTO ledger.transfer VALUES (-1)"))
			must(t, session.Exec(ctx, "XA COMMIT 'x'"))
			f.awaitValue("north-2", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state = 'Waiting for prior transaction to commit'", "1")
			f.signal("north-2", syscall.SIGSTOP, 0, 1) // the guard would have the standby cloned
			f.cutPower("north-1")
			must(t, blocker.Exec(ctx, "COMMIT"))
			f.awaitValue("north-2", rows, "1")
			must(t, blocker.Exec(ctx, "DELETE FROM ledger.transfer WHERE id = -1"))
			if crashes {
				f.cutPower("north-2")
				f.comeBack("north-2")
			} else {
				f.signal("north-2", syscall.SIGCONT, 0, 1)
			}

			f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
			wait(t, time.Minute, "north-2 is promoted", func() bool {
				return f.direct("north-2", agentv1.Verb_VERB_PROMOTE, time.Minute, nil).GetOutcome() == agentv1.Outcome_OUTCOME_DONE
			})
			f.transfers("north-2", 1)
			f.comeBack("south-1")
			f.agree("north-2", "south-1")
			for _, name := range []string{"north-2", "south-1"} {
				f.requirePrepared(name)
				if got := f.value(name, rows); got != "1" {
					t.Errorf("%s has %s rows of the XA transaction, want 1", name, got)
				}
			}
		})
	}
}

// awaitBinlogCheckpoint waits for the event that completes a rotation. If it followed a waiting commit, a clone would restart the primary.
func (f *mariadbs) awaitBinlogCheckpoint(name string) {
	f.t.Helper()
	root := f.root(name)
	wait(f.t, time.Minute, "the rotation is complete", func() bool {
		status, err := root.Row(f.t.Context(), "SHOW MASTER STATUS")
		must(f.t, err)
		events, err := root.Rows(f.t.Context(), "SHOW BINLOG EVENTS IN ?", status["File"])
		must(f.t, err)
		return slices.ContainsFunc(events, func(e server.Row) bool { return e["Event_type"] == "Binlog_checkpoint" && e["Info"] == status["File"] })
	})
}

func TestMariaDBClonesPreparedXATransactions(t *testing.T) {
	beyondCI(t)
	forEachCloneMethod(t, testClonePreparedXA)
}

func testClonePreparedXA(t *testing.T, f *mariadbs, _ bool) {
	ctx := t.Context()
	f.prepareXA("north-1", 1)
	for range 4 {
		must(t, f.root("north-1").Exec(ctx, "FLUSH LOCAL BINARY LOGS"))
	}
	f.awaitBinlogCheckpoint("north-1")
	must(t, f.prepareXA("north-1", 2).Exec(ctx, completeXA("COMMIT", 2)))
	session := f.prepareXA("north-1", 3)
	t.Log("the standby is cloned while one XA COMMIT waits for it")
	f.emptyVolume("north-2")
	answer := make(chan error, 1)
	go func() { answer <- session.Exec(ctx, completeXA("COMMIT", 3)) }()
	f.awaitValue("north-1", awaitingAck, "1")
	f.comeBack("north-2")
	f.until("north-2", "its clone streams", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
	must(t, <-answer)

	t.Log("the crash check finds a prepared transaction that the replica lacks")
	f.awaitValue("north-2", xaTransfers, "-2,-3,-102,-103")
	must(t, f.root("north-2").All(ctx, setUnlogged, completeXA("ROLLBACK", 1), "FLUSH LOCAL ENGINE LOGS"))
	f.cutPower("north-2")
	f.comeBack("north-2")
	f.awaitClone("north-2")
	if clones := f.clones("north-2"); clones != 3 {
		t.Errorf("north-2 was cloned %d times, want 3", clones)
	}

	f.powerOff("north-1")
	f.failOver("north-2")
	f.requirePrepared("north-2", "x1")
	must(t, f.client("north-2").Exec(ctx, completeXA("COMMIT", 1)))
	f.awaitValue("north-2", xaTransfers, "-1,-2,-3,-101,-102,-103")
}

func TestMariaDBClonesStoredGeneratedValuesOrRefuses(t *testing.T) {
	beyondCI(t)
	forEachCloneMethod(t, testCloneGeneratedValues)
}

func testCloneGeneratedValues(t *testing.T, f *mariadbs, physical bool) {
	ctx := t.Context()
	f.awaits()
	must(t, f.root("north-1").Exec(ctx, "SET GLOBAL time_zone = '+08:00'"))
	c := f.client("north-1")
	for _, table := range []string{"local", "utc", "mixed"} {
		must(t, c.Exec(ctx, "CREATE TABLE ledger."+table+" (at timestamp NOT NULL, day date AS (DATE(at)) STORED, rate float DEFAULT 1.23456789)"))
	}
	book := func(table string) string {
		return "INSERT INTO ledger." + table + " (at) VALUES (FROM_UNIXTIME(1767207600))"
	}
	must(t, c.All(ctx, book("local"), book("mixed"), "SET time_zone = '+00:00'", book("utc"), book("mixed")))
	f.emptyVolume("north-2")
	f.comeBack("north-2")
	if !physical {
		f.until("north-2", "the clone is refused", func(o *agentv1.DatasetObservation) bool { return strings.Contains(o.GetWaits(), "`ledger`.`mixed`") })
		must(t, c.Exec(ctx, "ALTER TABLE ledger.mixed MODIFY day date"))
	}
	f.until("north-2", "its clone streams", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" })
	for table, want := range map[string]string{"local": "2026-01-01", "utc": "2025-12-31", "mixed": "2025-12-31,2026-01-01"} {
		f.awaitValue("north-2", "SELECT group_concat(day ORDER BY day) FROM ledger."+table, want)
	}
}

// sql_select_limit cuts off the answers that mariadb-backup needs. The dump then looks for the XA transaction in the binlog before the crash.
func TestMariaDBClonesAPreparedTransactionFromBeforeATornOne(t *testing.T) {
	beyondCI(t)
	f, ctx := formedMariaDBs(t, "south-1"), t.Context()
	f.prepareXA("north-1", 1).Close()
	f.powerOff("south-1")
	f.powerOff("north-2")
	answer, client := make(chan error), f.client("north-1")
	go func() {
		answer <- client.Exec(ctx, "INSERT INTO ledger.transfer SELECT seq FROM ledger.seq_1000_to_50000")
	}()
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for semi-sync%'", "1")
	f.cutPower("north-1")
	<-answer
	binlogs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
	info, err := os.Stat(slices.Max(binlogs))
	must(t, err)
	must(t, os.Truncate(slices.Max(binlogs), info.Size()-50000))
	f.comeBack("north-1")
	f.comeBack("north-2")
	f.awaitCommit("north-1")

	must(t, f.root("north-1").Exec(ctx, "SET GLOBAL sql_select_limit = 100"))
	f.eraseVolume("south-1")
	f.comeBack("south-1")
	f.waitState("south-1", "Streaming")
	f.requirePrepared("south-1", "x1")
	if log := f.guardLog("south-1"); !strings.Contains(log, "sql_select_limit") {
		t.Errorf("the guard does not name the setting that prevents a physical clone:\n%s", log)
	}
	must(t, f.client("north-1").Exec(ctx, completeXA("COMMIT", 1)))
	f.agree("north-1", "north-2", "south-1")
}

// The MEMORY table requires a dump, which needs the purged binlog. XA COMMIT would in turn wait for the clone.
func TestMariaDBNamesTheWayOutIfAPreparedTransactionBlocksItsStandbysClone(t *testing.T) {
	f, ctx := newAdministeredPair(t, server.Name), t.Context()
	root := f.root("north-1")
	must(t, root.Exec(ctx, "CREATE TABLE ledger.cache (id int PRIMARY KEY) ENGINE = MEMORY"))
	f.prepareXA("north-1", 1).Close()
	must(t, root.Exec(ctx, "FLUSH LOCAL BINARY LOGS"))
	f.transfers("north-1", 1)
	wait(t, time.Minute, "the binlog of the prepared transaction is purged", func() bool {
		binlogs, _ := filepath.Glob(f.volume("north-1", "data", "binlog.0?????"))
		must(t, root.Exec(ctx, "PURGE BINARY LOGS TO ?", filepath.Base(slices.Max(binlogs))))
		return len(binlogs) == 1
	})
	f.emptyVolume("north-2")
	f.cutPower("north-1")
	f.comeBack("north-1")
	f.comeBack("north-2")
	f.until("north-2", "it names the way out", func(o *agentv1.DatasetObservation) bool { return strings.Contains(o.GetWaits(), "Available") })

	f.awaits()
	f.awaitWrites("north-1")
	must(t, f.client("north-1").Exec(ctx, completeXA("COMMIT", 1)))
	f.waitState("north-2", "Streaming")
	f.awaits("north-2")
	f.awaitValue("north-2", xaTransfers, "-1,-101")
	f.agree("north-1", "north-2")
}
