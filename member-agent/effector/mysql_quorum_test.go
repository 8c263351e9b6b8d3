package effector_test

import (
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const semisyncClients = "SELECT variable_value FROM performance_schema.global_status WHERE variable_name = 'Rpl_semi_sync_source_clients'"

// formedMySQLQuorum has north-1 wait for north-2 or south-1.
func formedMySQLQuorum(t *testing.T) *mariadbs {
	f := newMySQLs(t, "north-1", "north-2", "south-1").form("south-1")
	f.enterQuorum()
	f.awaitValue("north-1", semisyncClients, "2")
	return f
}

func TestMySQLQuorumEndsOnlyWithAStandbyThatHasEveryCommit(t *testing.T) {
	f := formedMySQLQuorum(t)
	const dumpThreads = "SELECT group_concat(id) FROM information_schema.PROCESSLIST WHERE command LIKE 'Binlog Dump%'"
	t.Log("a standby that has just failed is not chosen, and the other one keeps acknowledging")
	f.powerOff("north-2")
	f.transfers("north-1", 5)
	r := f.direct("north-1", agentv1.Verb_VERB_SET_SYNC_SET, time.Minute, func(d *agentv1.Directive) { d.Role.SyncSet = []string{"north-1", "north-2"} })
	if r.GetOutcome() != agentv1.Outcome_OUTCOME_FAILED {
		t.Fatalf("the quorum ended with a standby that is powered off: %v", r)
	}
	f.hasQuorum("north-1")

	t.Log("a restart keeps the quorum, and one standby is enough to admit clients")
	f.powerOff("north-1")
	f.comeBack("north-1")
	f.awaitWrites("north-1")
	f.hasQuorum("north-1")

	t.Log("the remaining standby keeps its connection when the quorum ends")
	before := f.value("north-1", dumpThreads)
	f.awaits("south-1")
	f.transfers("north-1", 5)
	if after := f.value("north-1", dumpThreads); after != before {
		t.Errorf("the standby's connection changed from %s to %s", before, after)
	}

	t.Log("a connected standby acknowledges nothing after it has left the quorum")
	f.comeBack("north-2")
	f.agree("north-1", "north-2")
	f.enterQuorum()
	f.awaitValue("north-1", semisyncClients, "2")
	f.awaits("north-2")
	f.powerOff("north-2")
	answer := f.stuck("north-1", "")
	f.awaitValue("south-1", "SELECT count(*) FROM ledger.transfer", "12")
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state LIKE '%semi-sync%' AND time > 2", "1")
	f.comeBack("north-2")
	must(t, <-answer)
}

func TestMySQLQuorumFailsOverWithWhatOnlyTheRemoteStandbyHas(t *testing.T) {
	f := formedMySQLQuorum(t)
	t.Log("only the remote standby acknowledges the transfers, and it does not apply them")
	blocker := f.open(server.Login{Address: f.volume("south-1", "run", "mysql.sock"), Local: true, Guard: true, User: "root"}) // the guard spares its own sessions
	must(t, blocker.Exec(t.Context(), "LOCK TABLES ledger.transfer READ"))
	f.transfers("north-1", 3)
	f.agree("north-1", "north-2")
	f.powerOff("north-2")
	f.transfers("north-1", 20)
	tagged := f.root("north-1")
	must(t, tagged.Exec(t.Context(), tagTransactions("batch")))
	must(t, f.transfer(t.Context(), tagged, ""))

	t.Log("a detached standby acknowledges nothing more, although the primary still runs")
	remote := f.must("south-1", agentv1.Verb_VERB_DETACH, func(d *agentv1.Directive) { d.Epoch = 2 }).GetObservation().GetPositionBytes()
	answer := f.stuck("north-1", "")
	f.until("north-1", "no standby streams", func(o *agentv1.DatasetObservation) bool { return len(o.GetStreaming()) == 0 })
	f.powerOff("north-1")
	if <-answer == nil {
		t.Fatal("a commit was acknowledged without any standby")
	}

	f.commit(func() { f.primary, f.epoch, f.fencing = "", 2, true })
	f.comeBack("north-2")
	if near := f.must("north-2", agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes(); remote-near < 21 {
		t.Fatalf("north-2 has %d transactions, and south-1 only %d", near, remote)
	}
	fetch := func(d *agentv1.Directive) {
		d.Role.Primary, d.Role.PrimaryAddress, d.PositionBytes = "south-1", f.centers["south-1"].address, remote
	}
	if r := f.direct("north-2", agentv1.Verb_VERB_FETCH, 2*time.Second, fetch); r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
		t.Fatalf("the fetch ended before its source had applied the transfers: %v", r)
	}
	must(t, blocker.Exec(t.Context(), "DO RELEASE_ALL_LOCKS()")) // the session is now a client's, so the guard ends it
	t.Logf("fetched in %d ms", f.must("north-2", agentv1.Verb_VERB_FETCH, fetch).GetElapsedMillis())

	t.Log("the remote standby follows the new primary without a restart")
	uuid := f.value("south-1", "@@server_uuid")
	f.commit(func() { f.primary, f.fencing, f.syncSet = "north-2", false, []string{"north-2"} })
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.transfers("north-2", 1)
	f.agree("north-2", "south-1")
	f.awaitValue("south-1", "@@server_uuid", uuid)
	f.comeBack("north-1")
	f.requireApproval("north-1", 1)
}
