package effector_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// The standby has confirmed transfers that it could not apply yet, and loses its power, too. The
// primary ends with a commit that nobody has confirmed.
func TestMariaDBLosesNoAcknowledgedTransferAndTheOldPrimaryRejoins(t *testing.T) {
	t.Parallel()
	f := formedMariaDBs(t)
	f.transfers("north-1", 5)
	f.agree("north-1", "north-2")
	must(t, f.root("north-2").Exec(t.Context(), "FLUSH TABLES WITH READ LOCK"))
	must(t, f.client("north-1").Exec(t.Context(), "CREATE TABLE ledger.later (id int PRIMARY KEY)"))
	f.transfers("north-1", 20)
	if applied, err := f.shown("north-2"); err != nil || len(applied) != 5 {
		t.Fatalf("the standby was to stand at 5 transfers: %v %v", applied, err)
	}
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	f.powerOff("north-1")
	if <-answer == nil {
		t.Fatal("a commit was answered without its standby")
	}

	f.comeBack("north-2")
	f.failOver("north-2")
	must(t, f.client("north-2").Exec(t.Context(), "INSERT INTO ledger.later VALUES (1)"))
	f.transfers("north-2", 5)
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	f.awaits("north-1")
	f.transfers("north-2", 5)
	f.agree("north-2", "north-1")
	f.keptAside("north-1", "binlog.*")
	f.until("north-1", "the old primary says what it took back", func(o *agentv1.DatasetObservation) bool {
		return strings.Contains(o.GetMessage(), "had 1 transactions")
	})
}

// A replica that flushed each event would not catch up with a busy primary. A relay log that is not
// flushed may be lost, and so is no part of a replica's position.
func TestMariaDBFlushesAndCountsTheRelayLogOfTheAwaitedStandbyAlone(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	root := f.root("north-2")
	flushes := func(want int64) {
		wait(t, 10*time.Second, fmt.Sprint("north-2 receives with sync_relay_log = ", want), func() bool {
			row, _ := root.Row(t.Context(), "SELECT @@sync_relay_log AS every")
			r, _ := root.Replication(t.Context())
			return r.Receives && row != nil && row.Int("every") == want
		})
	}
	// behind has north-2 receive transfers that it cannot apply, and counts those beyond its position.
	behind := func() int64 {
		f.agree("north-1", "north-2")
		lock := f.root("north-2")
		defer lock.Close()
		must(t, lock.Exec(t.Context(), "FLUSH TABLES WITH READ LOCK"))
		f.transfers("north-1", 7)
		sent, err := f.root("north-1").State(t.Context())
		must(t, err)
		wait(t, 10*time.Second, "north-2 has received all", func() bool {
			r, _ := root.Replication(t.Context())
			return r.Received == sent.History.End()
		})
		set := driver.Dataset{Namespace: dataset.GetNamespace(), Name: dataset.GetName(), Cluster: "north-2"}
		return sent.History.End().Sequence - f.centers["north-2"].effector.BuiltIn("mariadb").Observe(t.Context(), set).Position.Bytes
	}
	flushes(1)
	if n := behind(); n != 0 {
		t.Errorf("the awaited standby reports %d transactions less than it has confirmed", n)
	}
	f.awaits()
	flushes(0)
	if n := behind(); n != 7 {
		t.Errorf("a replica that has 7 transactions only in an unflushed log reports that it lacks %d", n)
	}
	f.awaits("north-2")
	flushes(1)
}

func TestMariaDBIsKilledAtItsDeadlineUnderLoad(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	ended := f.busy("north-1")
	f.silence("north-1", true)
	silenced := time.Now()
	ended()
	t.Logf("clients were cut off %v after the last grant of %v", time.Since(silenced), f.lease)
	wait(t, 10*time.Second, "the guard says why", func() bool {
		return strings.Contains(f.observed("north-1").GetMessage(), "lease expired")
	})
	t.Logf("promoted in %d ms", f.failOver("north-2").GetElapsedMillis())
	f.transfers("north-2", 5)
	f.silence("north-1", false)
	f.waitState("north-1", "Streaming")
	f.agree("north-2", "north-1")
}

// Without the module, KILL ends the wait. It is counted, and the copy that alone holds the
// transfer is not taken back without a person, although it was killed right after its answer.
func TestMariaDBAnswersAKilledWaitAndThatNeedsAnApproval(t *testing.T) {
	f := newAdministeredPair(t, server.Name, withoutModule)
	f.powerOff("north-2")
	kill := func() {
		answer := f.stuck("north-1", "")
		c := f.client("north-1")
		row, err := c.Row(t.Context(), "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'INSERT%'")
		must(t, err)
		must(t, c.Exec(t.Context(), "KILL QUERY ?", row.Int("id")))
		must(t, <-answer)
	}
	kill()
	wait(t, 10*time.Second, "the early answer is counted", func() bool { return f.observed("north-1").GetAnswers().GetEarly() == 1 })
	if a := f.observed("north-1").GetAnswers(); a.GetEnforced() || !strings.Contains(a.GetReason(), "KILL") {
		t.Errorf("the primary promises %v", a)
	}
	kill()
	f.powerOff("north-1")

	f.comeBack("north-2")
	f.failOver("north-2")
	f.told = nil
	f.transfers("north-2", 3)
	f.comeBack("north-1")
	f.waitState("north-1", "Diverged")
	if r := f.direct("north-1", agentv1.Verb_VERB_FOLLOW, 30*time.Second, nil); r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE ||
		!strings.Contains(r.GetMessage(), "holds 2 transactions") {
		t.Fatalf("without an approval: %v", r)
	}
	f.must("north-1", agentv1.Verb_VERB_DISCARD, nil)
	f.waitState("north-1", "Streaming")
	f.agree("north-2", "north-1")
	f.keptAside("north-1", "data-*/ledger/transfer.ibd")
}

func TestMariaDBWaitsThroughATimeOutAndARestart(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.powerOff("north-2")
	answer := f.stuck("north-1", "SET STATEMENT max_statement_time = 0.2 FOR ")
	root := f.root("north-1")
	wait(t, 10*time.Second, "the commit has outlasted its time-out", func() bool {
		row, _ := root.Row(t.Context(), "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'SET STATEMENT%' AND time_ms > 1000")
		return row != nil
	})
	if ids, err := f.shown("north-1"); err != nil || len(ids) > 0 {
		t.Fatalf("while the commit waits, clients read %v (%v)", ids, err)
	}
	f.powerOff("north-1")
	if <-answer == nil {
		t.Fatal("a commit was answered without its standby")
	}
	f.comeBack("north-1")
	wait(t, 30*time.Second, "the primary is back, and keeps its clients away", func() bool {
		o := f.observed("north-1")
		return o.GetState() == "Running" && slices.Equal(o.GetClientsAwait(), []string{"north-2"})
	})
	if ids, err := f.shown("north-1"); err == nil {
		t.Fatalf("a client reads %v, which the standby lacks", ids)
	}
	f.comeBack("north-2")
	wait(t, 30*time.Second, "clients are let in", func() bool { ids, _ := f.shown("north-1"); return len(ids) == 1 })
	f.agree("north-1", "north-2")
}

func TestMariaDBTakesNoOtherReplicasWordForItsStandbys(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t, "south-1")
	f.awaits("north-2", "south-1")
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	wait(t, 10*time.Second, "south-1 has the transfer, and north-2 is missed", func() bool {
		ids, _ := f.shown("south-1")
		return len(ids) == 1 && slices.Equal(f.observed("north-1").GetStreaming(), []string{"south-1"})
	})
	if len(answer) > 0 {
		t.Fatalf("the commit has ended: %v", <-answer)
	}
	// Clients take every connection that they may have.
	var clients sync.WaitGroup
	for range 50 {
		c := f.client("north-1")
		clients.Go(func() { _ = f.transfer(t.Context(), c, ""); c.Close() })
	}
	f.comeBack("north-2")
	must(t, <-answer)
	clients.Wait()

	f.awaits("south-1")
	f.powerOff("south-1")
	answer = f.stuck("north-1", "")
	// The crash check of north-2 cannot finish while that commit waits, and must not keep it from standing in.
	wait(t, time.Minute, "north-2 has the transfer, and is the only standby that reports", func() bool {
		return f.value("north-2", "@@gtid_binlog_pos") == f.value("north-1", "@@gtid_binlog_pos") &&
			slices.Equal(f.observed("north-1").GetStreaming(), []string{"north-2"})
	})
	if len(answer) > 0 {
		t.Fatalf("the commit has ended: %v", <-answer)
	}
	// A second group of commits holds the log's lock meanwhile.
	for range 5 {
		c := f.client("north-1")
		clients.Go(func() { _ = f.transfer(t.Context(), c, "") })
	}
	f.awaits()
	must(t, <-answer)
	clients.Wait()
	f.agree("north-1", "north-2")
	f.awaitChecked("north-2")
	if early := f.observed("north-1").GetAnswers().GetEarly(); early != 0 {
		t.Errorf("%d commits that a smaller sync set has let go count as early", early)
	}
}

func TestMariaDBSwitchesOverUnderLoadAndBack(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	for _, way := range [][2]string{{"north-1", "north-2"}, {"north-2", "north-1"}} {
		from, to := way[0], way[1]
		ended := f.busy(from)
		closed := f.must(from, agentv1.Verb_VERB_CLOSE, nil)
		ended()
		f.must(to, agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = closed.GetObservation().GetPositionBytes() })
		t.Logf("closed in %d ms, promoted in %d ms", closed.GetElapsedMillis(), f.failOver(to, from).GetElapsedMillis())
		f.transfers(to, 3)
		f.awaits(from)
		f.agree(to, from)
	}
}

// Events start on the full second, so each close meets workers that are just starting.
func TestMariaDBClosesInOrderWhileEventsStart(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	c := f.client("north-1")
	must(t, c.Exec(t.Context(), "CREATE TABLE ledger.beat (id int AUTO_INCREMENT PRIMARY KEY)"))
	for i := range 60 {
		must(t, c.Exec(t.Context(), fmt.Sprintf("CREATE EVENT ledger.beat%d ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ledger.beat VALUES ()", i)))
	}
	for round := range 8 {
		f.awaitValue("north-1", "SELECT @@event_scheduler", "ON")
		<-time.After(time.Until(time.Now().Truncate(time.Second).Add(2*time.Second + time.Duration(round-4)*3*time.Millisecond)))
		if r := f.direct("north-1", agentv1.Verb_VERB_CLOSE, 30*time.Second, f.decide(func() {})); r.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
			t.Fatalf("close %d ended with %v: %s", round, r.GetOutcome(), r.GetMessage())
		}
		f.must("north-1", agentv1.Verb_VERB_PROMOTE, f.decide(func() {}))
	}
}

func TestMariaDBCopiesAReplicaWhoseLogIsGoneAndKillsOneThatWrites(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.awaits()
	f.powerOff("north-2")
	f.transfers("north-1", 3)
	root := f.root("north-1")
	must(t, root.Exec(t.Context(), "FLUSH LOCAL BINARY LOGS"))
	wait(t, 30*time.Second, "the old log is gone", func() bool {
		f.transfers("north-1", 1)
		logs, err := root.Rows(t.Context(), "SHOW BINARY LOGS")
		must(t, err)
		must(t, root.Exec(t.Context(), "PURGE BINARY LOGS TO ?", logs[len(logs)-1]["Log_name"]))
		return len(logs) == 1
	})
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	f.agree("north-1", "north-2")

	must(t, f.root("north-2").Exec(t.Context(), "SET GLOBAL read_only = OFF"))
	wait(t, 10*time.Second, "the guard kills the writer", func() bool {
		return strings.Contains(f.guardLog("north-2"), "it became writable although the hub had not promoted it")
	})
}

func TestMariaDBIsDrilledFromAStandby(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.transfers("north-1", 7)
	f.agree("north-1", "north-2")
	if got := f.drill("north-2"); got.Tables != 1 || got.Rows != 7 {
		t.Errorf("measured %+v", got)
	}
	f.checkServedClone("north-2")
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
}

func TestMariaDBIsNotMadeOverSomebodysFiles(t *testing.T) {
	beyondCI(t)
	f := newMariaDBs(t, "north-1")
	theirs := filepath.Join(f.centers["north-1"].dir, "volume", "mysql", "ibdata1")
	must(t, os.Mkdir(filepath.Dir(theirs), 0o700))
	must(t, os.WriteFile(theirs, nil, 0o600))
	if r := f.direct("north-1", agentv1.Verb_VERB_PROMOTE, 30*time.Second, nil); !strings.Contains(r.GetMessage(), "files that Tripod did not create") {
		t.Error(r)
	}
}
