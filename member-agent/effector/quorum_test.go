package effector_test

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// formedQuorum has north-1 wait for north-2 or south-1.
func formedQuorum(t *testing.T) *fleet {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	f.enterQuorum()
	return f
}

func (f *fleet) enterQuorum() {
	f.t.Helper()
	f.commit(func() { f.syncSet = []string{"north-1"} })
	f.until("south-1", "it confirms the version of the sync set", func(o *agentv1.DatasetObservation) bool {
		return slices.Equal(o.GetKnownSyncSet(), []string{"north-1"}) && o.GetKnownSyncSetVersion() == 1
	})
	o := f.must("north-1", agentv1.Verb_VERB_SET_SYNC_SET, func(d *agentv1.Directive) {
		d.Role.SyncSet, d.Role.Alternates = []string{"north-1", "north-2"}, []string{"south-1"}
	}).GetObservation()
	if !o.GetSupportsQuorum() || len(o.GetAcknowledges())+len(o.GetHeldSyncSet()) > 0 {
		f.t.Fatalf("the primary of a quorum reports %v", o)
	}
	f.hasQuorum("north-1")
}

func (f *fleet) hasQuorum(primary string) {
	f.t.Helper()
	f.until(primary, "it waits for any standby", func(o *agentv1.DatasetObservation) bool {
		return slices.Equal(o.GetQuorum(), []string{"north-2", "south-1"})
	})
}

func (f *fleet) goesOn(l *ledger, why string) {
	f.t.Helper()
	before := l.count()
	wait(f.t, 30*time.Second, "transfers "+why, func() bool { return l.count() > before+50 })
}

func TestAQuorumWritesWithEitherStandbyAndEndsWithTheOneThatAnswers(t *testing.T) {
	f, l := formedQuorum(t), &ledger{}
	f.off("north-2")
	f.crash("north-1")
	f.letIn("north-1") // the restart keeps the quorum, and one standby opens the gate
	f.hasQuorum("north-1")
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")

	stop := f.start(l, "north-1")
	f.freeze("north-2", syscall.SIGSTOP)
	f.goesOn(l, "with the standby frozen")
	f.until("north-1", "north-2 is reported", func(o *agentv1.DatasetObservation) bool {
		return slices.Contains(o.GetStalled(), "north-2") || !slices.Contains(o.GetStreaming(), "north-2")
	})
	waitFor := func(standby string) func(*agentv1.Directive) {
		return func(d *agentv1.Directive) { d.Role.SyncSet = []string{"north-1", standby} }
	}
	if r := f.direct("north-1", agentv1.Verb_VERB_SET_SYNC_SET, 30*time.Second, waitFor("north-2")); r.GetOutcome() != agentv1.Outcome_OUTCOME_FAILED {
		t.Fatalf("the quorum ends with a frozen standby: %v", r)
	}
	f.hasQuorum("north-1")
	o := f.must("north-1", agentv1.Verb_VERB_SET_SYNC_SET, waitFor("south-1")).GetObservation()
	if !slices.Equal(o.GetAcknowledges(), []string{"south-1"}) || len(o.GetQuorum()) > 0 {
		t.Fatalf("the primary waits for %v or any of %v", o.GetAcknowledges(), o.GetQuorum())
	}
	f.goesOn(l, "with the stand-in")
	f.powerOff("north-1")
	close(stop)
	<-l.done
	f.freeze("north-2", syscall.SIGCONT)
	f.failOver("south-1")
	f.mustHold("south-1", l.acknowledged())
}

// PostgreSQL lists a frozen standby as streaming until its sender times out.
func TestCommitsNeverWaitForAStandbyThatFrozeBeforeItWasAdded(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f, l := newFleet(t, "north-1", "north-2", "south-1"), &ledger{}
	f.form()
	defer close(f.start(l, "north-1"))
	f.freeze("south-1", syscall.SIGSTOP)
	added := make(chan *agentv1.DirectiveResult, 1)
	go func() {
		added <- f.direct("north-1", agentv1.Verb_VERB_SET_SYNC_SET, time.Minute, func(d *agentv1.Directive) {
			d.Role.SyncSet = []string{"north-1", "north-2", "south-1"}
		})
	}()
	wait(t, 2*time.Minute, "the directive is answered", func() bool {
		if setting := f.superuser("north-1", "SHOW synchronous_standby_names"); strings.Contains(setting, "south-1") {
			t.Errorf("commits wait for %s", setting)
		}
		return len(added) > 0 || t.Failed()
	})
	if r := <-added; r.GetOutcome() != agentv1.Outcome_OUTCOME_FAILED {
		t.Errorf("a frozen standby was added: %v", r)
	}
	f.goesOn(l, "after that")
}

func TestTheStandbyOfAQuorumFetchesWhatOnlyTheRemoteOneHas(t *testing.T) {
	f, l := formedQuorum(t), &ledger{}
	stop := f.start(l, "north-1")
	f.off("north-2")
	f.goesOn(l, "with the standby off")
	close(stop)
	<-l.done
	f.leaveUnacknowledgedTail("north-1", "south-1")
	f.powerOff("north-1")
	f.off("south-1") // it finds the end of its WAL again after a restart

	f.commit(func() { f.primary, f.epoch, f.fencing = "", 2, true })
	f.comeBack("north-2")
	f.comeBack("south-1")
	near := f.must("north-2", agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes()
	remote := f.must("south-1", agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes()
	if near >= remote {
		t.Fatalf("north-2 is at %d, and south-1 only at %d", near, remote)
	}
	fetched := f.must("north-2", agentv1.Verb_VERB_FETCH, func(d *agentv1.Directive) {
		d.Role.Primary, d.Role.PrimaryAddress, d.PositionBytes = "south-1", f.centers["south-1"].address, remote
	})
	t.Logf("fetched %d bytes in %d ms", remote-near, fetched.GetElapsedMillis())
	f.commit(func() { f.primary, f.fencing, f.syncSet = "north-2", false, []string{"north-2"} })
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.mustHold("north-2", l.acknowledged())
	f.waitState("south-1", "Streaming")

	// The old primary does not know which standby had its last writes, so it needs the hub's word.
	f.comeBack("north-1")
	f.waitState("north-1", "Diverged")
	f.must("north-1", agentv1.Verb_VERB_FOLLOW, func(d *agentv1.Directive) { d.Role.LosslessEpochs = []int64{2} })
	f.waitState("north-1", "Streaming")
}

func TestADetachedStandbyAcknowledgesNothingOfAPrimaryThatStillRuns(t *testing.T) {
	f, l := formedQuorum(t), &ledger{}
	f.start(l, "north-1")
	ends := map[string]int64{}
	for _, name := range []string{"north-2", "south-1"} {
		ends[name] = f.must(name, agentv1.Verb_VERB_DETACH, func(d *agentv1.Directive) { d.Epoch = 2 }).GetObservation().GetPositionBytes()
	}
	f.until("north-1", "no standby streams", func(o *agentv1.DatasetObservation) bool { return len(o.GetStreaming()) == 0 })
	wait(t, 10*time.Second, "a commit waits", func() bool { return f.waiting("north-1") > 0 })
	f.powerOff("north-1")
	<-l.done
	ahead := "south-1"
	if ends[ahead] < ends["north-2"] {
		ahead = "north-2"
	}
	f.failOver(ahead)
	f.mustHold(ahead, l.acknowledged())
}
