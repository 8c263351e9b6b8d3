package effector_test

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A shutdown ends the guard's sessions, which hold its locks, before those of newer clients.
func TestMariaDBSwitchesOverWhileClientsAlterAccounts(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	const limits = "SELECT group_concat(JSON_VALUE(priv, '$.max_questions') ORDER BY user) FROM mysql.global_priv WHERE user LIKE 'altered%'"
	from, to := "north-1", "north-2"
	for range 6 {
		var clients sync.WaitGroup
		for i := range 30 {
			root := f.root(from)
			must(t, root.Exec(t.Context(), fmt.Sprintf("CREATE OR REPLACE USER altered%d", i)))
			clients.Go(func() {
				for limit := 1; root.Exec(t.Context(), fmt.Sprintf("ALTER USER altered%d WITH MAX_QUERIES_PER_HOUR %d", i, limit)) == nil; {
					limit++
				}
			})
		}
		f.switchOver(from, to)
		clients.Wait()
		f.agree(to, from)
		if former, current := f.value(from, limits), f.value(to, limits); former != current {
			t.Fatalf("the former primary has the limits %s, and the new one has %s", former, current)
		}
		from, to = to, from
	}
}

// The shutdown cannot wait for that administrator, so the guard does not know that the accounts match the binlog.
func TestMariaDBComparesAFormerPrimaryThatShutDownWithoutItsLocks(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	must(t, f.root("north-1").All(t.Context(), setUnlogged, "CREATE USER unlogged", "LOCK TABLES mysql.global_priv WRITE"))
	f.switchOver("north-1", "north-2")
	f.awaitClone("north-1")
	f.awaitValue("north-1", "SELECT count(*) FROM mysql.global_priv WHERE user = 'unlogged'", "0")
}

// MariaDB's recovery cannot undo DROP TRIGGER. It usually refuses to cut that statement off the binlog, but not always, so it must not run.
func TestMariaDBDoesNotRewindASchemaChangeBehindAWaitingCommit(t *testing.T) {
	f := newAdministeredPair(t, server.Name, withoutModule)
	f.failOverWhileATriggerIsDropped()
	if r := f.direct("north-1", agentv1.Verb_VERB_FOLLOW, time.Minute, nil); r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
		t.Fatalf("the former primary has rejoined without an approval, and has %s of 1 triggers", f.value("north-1", triggers))
	}
	f.waitState("north-1", "Diverged")
	if saved, _ := filepath.Glob(f.volume("north-1", "tripod", "aside", "*", "binlog.*")); len(saved) > 0 {
		t.Errorf("a rewind has begun, and has saved %v", saved)
	}
	f.must("north-1", agentv1.Verb_VERB_DISCARD, nil)
	f.awaitValue("north-1", triggers, "1")
}

func TestMariaDBRejoinsAFormerPrimaryWhoseSchemaChangeWasNeverAcknowledged(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.failOverWhileATriggerIsDropped()
	f.waitState("north-1", "Streaming")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
	f.awaitValue("north-1", triggers, "1")
	f.keptAside("north-1", "binlog.0?????")
}

// The restart commits the transfer that was waiting, so no recovery can roll it back.
func TestMariaDBRejoinsARestartedPrimaryWhoseLastCommitWasNeverAcknowledged(t *testing.T) {
	f := newAdministeredPair(t, server.Name)
	f.transfers("north-1", 3)
	f.cutPower("north-2")
	f.stuck("north-1", "")
	f.cutPower("north-1")
	f.comeBack("north-1")
	f.awaitValue("north-1", "SELECT count(*) FROM ledger.transfer", "4")
	f.cutPower("north-1")
	f.comeBack("north-2")
	f.failOver("north-2")
	f.transfers("north-2", 1)
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	f.agree("north-2", "north-1")
	f.keptAside("north-1", "binlog.0?????")
}

const triggers = "SELECT count(*) FROM information_schema.TRIGGERS WHERE trigger_name = 'kept'"

// failOverWhileATriggerIsDropped ends with the return of north-1, which alone has logged that statement and a transfer before it.
func (f *mariadbs) failOverWhileATriggerIsDropped() {
	t := f.t
	client, root := f.client("north-1"), f.root("north-1")
	must(t, client.All(t.Context(), "CREATE TABLE ledger.audited (id int PRIMARY KEY)", "CREATE TRIGGER ledger.kept AFTER INSERT ON ledger.audited FOR EACH ROW DO 1"))
	f.awaitValue("north-2", triggers, "1")
	f.powerOff("north-2")
	f.stuck("north-1", "")
	before := f.value("north-1", "@@gtid_binlog_pos")
	go func() { _ = client.Exec(t.Context(), "DROP TRIGGER ledger.kept") }() // The power loss ends it.
	wait(t, time.Minute, "the schema change is logged", func() bool {
		row, err := root.Row(t.Context(), "SELECT @@gtid_binlog_pos AS gtid")
		return err == nil && row["gtid"] != before
	})
	f.cutPower("north-1")

	f.comeBack("north-2")
	f.failOver("north-2")
	f.comeBack("north-1")
}
