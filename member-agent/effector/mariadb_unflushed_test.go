package effector_test

import (
	"os"
	"strings"
	"syscall"
	"testing"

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
	must(f.t, f.root(name).Exec(f.t.Context(), "SET GLOBAL innodb_flush_log_at_timeout = 2700, GLOBAL innodb_flush_log_at_trx_commit = 0"))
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
	f := newAdministeredPair(t, server.Name)
	f.crashUnflushed("north-1", func() { f.transfers("north-1", 1) })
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
