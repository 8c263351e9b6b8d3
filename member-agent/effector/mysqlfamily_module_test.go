package effector_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// These tests try to bypass the synchronous standby, which the guard's module prevents.

// requireHeld fails if a transfer is answered or visible within half a second, or while the server counts no waiting commit.
func (f *mariadbs) requireHeld(name string, answer chan error) {
	f.t.Helper()
	select {
	case err := <-answer:
		f.t.Fatalf("the commit has ended without the standby: %v", err)
	case <-time.After(500 * time.Millisecond):
	}
	waiting, err := f.root(name).Status(f.t.Context(), "Rpl_semi_sync_%_wait_sessions")
	must(f.t, err)
	if ids, err := f.shown(name); err != nil || len(ids) != len(f.acknowledged()) || waiting.Int("Value") != 1 {
		f.t.Fatalf("%s commits wait, and clients read %v (%v), of which %v are acknowledged", waiting["Value"], ids, err, f.acknowledged())
	}
}

func (f *mariadbs) requireEnforced(name string) {
	f.t.Helper()
	f.awaitCheck(name, "CommitModule", "")
	if answers := f.observed(name).GetAnswers(); !answers.GetEnforced() || answers.GetEarly() > 0 {
		f.t.Fatalf("%s reports %v", name, answers)
	}
}

func TestMariaDBIgnoresChangesOfManagedSettings(t *testing.T) {
	testManagedSettings(t, server.Name, "sync_relay_log = 0", "binlog_format = STATEMENT", "gtid_strict_mode = OFF", "rpl_semi_sync_master_wait_no_slave = OFF")
}

func TestMySQLIgnoresChangesOfManagedSettings(t *testing.T) {
	f := testManagedSettings(t, "mysql", "rpl_semi_sync_source_wait_no_replica = OFF")
	must(t, f.root("north-1").Exec(t.Context(), "SET GLOBAL binlog_format = STATEMENT")) // On a replica, MySQL itself refuses this.
	if format := f.value("north-1", "@@GLOBAL.binlog_format"); format != "ROW" {
		t.Errorf("the primary's binlog_format is %s", format)
	}
	if err := f.root("north-1").Exec(t.Context(), "UNINSTALL PLUGIN rpl_semi_sync_source"); err == nil {
		t.Error("an administrator has removed the plugin for semi-synchronous replication")
	}
}

func testManagedSettings(t *testing.T, driver string, assignments ...string) *mariadbs {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	assignments = append(assignments, "sync_binlog = 0", "innodb_flush_log_at_trx_commit = 0", "binlog_checksum = NONE",
		"rpl_semi_sync_master_enabled = OFF", "rpl_semi_sync_master_timeout = DEFAULT", "rpl_semi_sync_master_wait_point = AFTER_COMMIT")
	for _, name := range []string{"north-1", "north-2"} {
		root := f.root(name)
		for _, assignment := range assignments {
			variable, _, _ := strings.Cut(f.forProduct(assignment), " ")
			before := f.value(name, "@@GLOBAL."+variable)
			must(t, root.Exec(ctx, "SET GLOBAL "+f.forProduct(assignment)))
			warning, err := root.Row(ctx, "SHOW WARNINGS")
			if after := f.value(name, "@@GLOBAL."+variable); after != before || !strings.Contains(warning["Message"], variable) {
				t.Errorf("%s in %s was %s and is %s, with the warning %v (%v)", variable, name, before, after, warning, err)
			}
			f.awaitCheck(name, "ManagedSettings", variable)
		}
	}

	t.Log("other settings and the sessions' values can change, also in the same statement")
	root := f.root("north-1")
	must(t, root.Exec(ctx, "SET GLOBAL sync_binlog = 0, GLOBAL max_connect_errors = 77, SESSION binlog_format = MIXED"))
	if row, err := root.Row(ctx, "SELECT concat_ws(' ', @@sync_binlog, @@max_connect_errors, @@SESSION.binlog_format) AS v"); row["v"] != "1 77 MIXED" {
		t.Errorf("the values are %v (%v)", row, err)
	}

	t.Log("neither a procedure nor a prepared statement ends a commit's wait")
	off := f.forProduct("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
	must(t, root.Exec(ctx, "CREATE PROCEDURE ledger.hurry() "+off))
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	must(t, root.All(ctx, "CALL ledger.hurry()", "PREPARE hurry FROM '"+off+"'", "EXECUTE hurry"))
	f.requireHeld("north-1", answer)
	f.comeBack("north-2")
	must(t, <-answer)
	f.agree("north-1", "north-2")
	f.requireEnforced("north-1")
	return f
}

func TestMariaDBLetsOnlyItsStandbyAcknowledge(t *testing.T) { testForeignReplica(t, server.Name) }
func TestMySQLLetsOnlyItsStandbyAcknowledge(t *testing.T)   { testForeignReplica(t, "mysql") }

func testForeignReplica(t *testing.T, driver string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	own := f.attachOwnReplica()
	f.transfers("north-1", 2)
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	own.awaitTransfers(3)

	t.Log("a replica that has the waiting commit would acknowledge it as soon as it reconnects")
	must(t, own.All(ctx, "STOP REPLICA", own.acknowledge+"ON", "START REPLICA"))
	f.awaitCheck("north-1", "ForeignReplicas", `"reports"`)
	f.requireHeld("north-1", answer)

	t.Log("it continues as an asynchronous replica, without a new grant")
	must(t, own.All(ctx, "STOP REPLICA", own.acknowledge+"OFF", "START REPLICA"))
	f.comeBack("north-2")
	must(t, <-answer)
	f.transfers("north-1", 1)
	own.awaitTransfers(4)
	f.requireEnforced("north-1")

	t.Log("a client that ignores the error has no way to assign the variable with SET")
	root := f.root("north-1")
	for _, statement := range []string{"SET @RPL_SEMI_SYNC_SLAVE = 1", "SET @other = 1, @`rpl_semi_sync_slave` := 1"} {
		const accessDenied = 1227
		if err := root.Exec(ctx, statement); server.ErrorNumber(err) != accessDenied {
			t.Errorf("%s has ended with %v", statement, err)
		}
	}
	if row, err := root.Row(ctx, "SELECT @rpl_semi_sync_slave AS value"); err != nil || row["value"] != "" {
		t.Errorf("the variable is %v (%v)", row, err)
	}
	must(t, f.client("north-1").Exec(ctx, "SET @note = 'SET @rpl_semi_sync_slave = 1'"))
}

func TestMariaDBNoticesADeletedRelayLogBetweenTwoPolls(t *testing.T) {
	testDeletedRelayLog(t, server.Name, "STOP SLAVE", "START SLAVE")
}

func TestMySQLNoticesADeletedRelayLogBetweenTwoPolls(t *testing.T) {
	testDeletedRelayLog(t, "mysql", "STOP REPLICA", "RESET REPLICA")
}

func testDeletedRelayLog(t *testing.T, driver string, statements ...string) {
	f, ctx := newAdministeredPair(t, driver), t.Context()
	root := f.root("north-2")
	t.Log("the standby fetches the transactions again while the primary runs")
	must(t, root.Exec(ctx, "STOP REPLICA SQL_THREAD"))
	f.transfers("north-1", 5)
	must(t, root.All(ctx, append(statements, "START REPLICA")...))
	f.agree("north-1", "north-2")
	f.awaitCheck("north-2", "MissingTransactions", "")
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2")

	t.Log("the guard does not poll between the last acknowledgement and the deletion, and then loses power")
	f.commit(func() { f.mayReturnTo = "nobody" })
	must(t, root.Exec(ctx, "STOP REPLICA SQL_THREAD"))
	if driver == server.Name { // MySQL's acknowledgements pass through the guard.
		f.signal("north-2", syscall.SIGSTOP, 0, 1)
	}
	f.transfers("north-1", 3)
	f.signal("north-2", syscall.SIGSTOP, 0, 1)
	f.powerOff("north-1")
	must(t, root.All(ctx, statements...))
	kept := func() []string {
		files, _ := filepath.Glob(f.volume("north-2", "data", "tripod.deleted-relay.*"))
		return files
	}
	if len(kept()) == 0 {
		t.Fatal("the module has not kept the relay log")
	}
	f.cutPower("north-2")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	f.comeBack("north-2")
	f.until("north-2", "its guard is connected", (*agentv1.DatasetObservation).GetGuardKnown)
	if r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, 2*time.Minute, nil); !strings.Contains(r.GetMessage(), "tripod.lost-transactions") {
		t.Fatalf("the promotion of a replica that lacks transactions ended with %v: %s", r.GetOutcome(), r.GetMessage())
	}
	if left := kept(); len(left) > 0 {
		t.Errorf("the guard has left %v", left)
	}
}

func TestMariaDBHoldsAKilledCommitUntilTheStandbyHasIt(t *testing.T) {
	inParallel(t)
	f, ctx := formedMariaDBs(t), t.Context()
	client := f.client("north-1")
	must(t, client.Exec(ctx, "CREATE PROCEDURE ledger.cancel(id int) KILL QUERY id"))
	waiter := func() string {
		return f.value("north-1", "SELECT id FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for semi-sync%'")
	}
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	must(t, client.All(ctx, "CALL ledger.cancel("+waiter()+")", "KILL HARD QUERY "+waiter()))
	f.requireHeld("north-1", answer)
	f.comeBack("north-2")
	must(t, <-answer)
	f.agree("north-1", "north-2")
	f.requireEnforced("north-1")

	t.Log("a commit whose session was killed stays invisible, and its primary rejoins without an approval")
	f.powerOff("north-2")
	answer = f.stuck("north-1", "")
	must(t, client.Exec(ctx, "KILL CONNECTION "+waiter()))
	if <-answer == nil {
		t.Fatal("a commit was acknowledged without its standby")
	}
	f.requireHeld("north-1", nil)
	f.powerOff("north-1")
	f.comeBack("north-2")
	f.failOver("north-2")
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
}

// Only the first commit of a group waits, and it does so for all the others.
func TestMariaDBLosesNothingWhileItsCommitsAreKilled(t *testing.T) {
	f, ctx := newAdministeredPair(t, server.Name), t.Context()
	done := make(chan struct{})
	for range 8 {
		client := f.client("north-1")
		go func() {
			const interrupted = 1317
			for err := error(nil); err == nil || server.ErrorNumber(err) == interrupted; {
				err = f.transfer(ctx, client, "")
			}
			done <- struct{}{}
		}()
	}
	root := f.root("north-1")
	killUntil := func(what string, condition func() bool) {
		wait(t, time.Minute, what, func() bool {
			for range 20 {
				must(t, root.Exec(ctx, "KILL QUERY USER "+passwords["client-user"]))
			}
			return condition()
		})
	}
	killUntil("commits continue", func() bool { return len(f.acknowledged()) > 500 })
	f.requireEnforced("north-1")
	f.powerOff("north-2")
	killUntil("a commit has waited for a second", func() bool {
		return f.value("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state LIKE '%semi-sync%' AND time_ms > 1000") == "1"
	})
	f.powerOff("north-1")
	for range 8 {
		<-done
	}
	f.comeBack("north-2")
	f.failOver("north-2")
	f.agree("north-2")
}

// The guard cannot block commits then, and the shutdown itself kills the sessions.
func TestMariaDBSwitchesOverUnderLoadWithoutItsLocks(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	from, to := "north-1", "north-2"
	for range 2 {
		ended := f.busy(from)
		go func() { _ = f.root(from).Exec(t.Context(), "CREATE TABLE ledger.slow SELECT SLEEP(600) AS slept") }() // The shutdown ends it.
		f.awaitValue(from, "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state = 'User sleep'", "1")
		f.switchOver(from, to)
		ended()
		if !strings.Contains(f.guardLog(from), "Error 1205") { // The guard logs the timeout of its lock.
			t.Fatal("the guard has blocked all commits")
		}
		f.agree(to, from)
		from, to = to, from
	}
}

func TestMariaDBReplacesADamagedModule(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	file := f.volume("north-1", "tripod", "tripod_module.so")
	must(t, os.Remove(file))
	must(t, os.WriteFile(file, []byte("damaged"), 0o644))
	f.crashServer("north-1")
	f.awaitWrites("north-1")
	f.requireEnforced("north-1")
	must(t, f.root("north-1").Exec(t.Context(), "SET GLOBAL sync_binlog = 0"))
	if value := f.value("north-1", "@@sync_binlog"); value != "1" {
		t.Errorf("sync_binlog is %s", value)
	}
}
