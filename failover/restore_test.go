package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// shelvedWorld is a world whose dataset moves by restore. It has a good backup of ten minutes ago in
// the store of north-1, and of an hour and of two hours ago in that of south-1.
func shelvedWorld(t *testing.T) *world {
	w := newWorld(t)
	w.s.Traits = map[string]traits.Set{"tapes": {FromBackup: true, WholeNamespace: true, NeverGuarded: true}}
	w.db().Spec.Driver, w.db().Spec.Protection = "tapes", v1alpha1.Asynchronous
	p := &v1alpha1.BackupPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "daily"},
		Spec: v1alpha1.BackupPolicySpec{Application: "ledger", MaxAgeSeconds: 7200}}
	everywhere := []string{"north-1", "north-2", "south-1"}
	p.Status.Stores = []v1alpha1.BackupStore{{Name: "near", Center: "north-1", AvailableIn: everywhere}, {Name: "far", Center: "south-1", AvailableIn: everywhere}}
	add := func(name, store string, age time.Duration, phase v1alpha1.BackupPhase) {
		p.Status.Backups = append(p.Status.Backups, v1alpha1.Backup{Name: name, Store: store, Cluster: "north-1", Epoch: 1, Phase: phase,
			StartedAt: metav1.NewTime(w.s.Now.Add(-age)), ExpiresAt: metav1.NewTime(w.s.Now.Add(24 * time.Hour))})
	}
	add("old", "far", 2*time.Hour, v1alpha1.BackupGood)
	add("far", "far", time.Hour, v1alpha1.BackupGood)
	add("near", "near", 10*time.Minute, v1alpha1.BackupGood)
	add("unchecked", "far", time.Minute, v1alpha1.BackupTaken)
	p.Status.LastGood = &p.Status.Backups[1].StartedAt
	w.s.Policies = []*v1alpha1.BackupPolicy{p}
	w.turns(3)
	w.shelve()
	w.turns(2)
	w.sent = nil
	return w
}

// shelve sets the observations that the driver makes at the committed epoch.
func (w *world) shelve() {
	for _, m := range w.db().Spec.Members {
		o := Observed{Role: v1alpha1.RoleReplica, State: v1alpha1.StateStreaming, Copy: v1alpha1.CopyEmpty,
			Epoch: w.db().Status.Epoch, Guarded: v1alpha1.Unguarded, Checks: []CopyCheck{{Name: v1alpha1.CheckVacant}}}
		if m.Cluster == w.db().Status.Primary {
			o.Role, o.State, o.Copy = v1alpha1.RolePrimary, v1alpha1.StateRunning, v1alpha1.CopyWhole
		}
		w.s.Observed[Copy{Dataset: ledger, Cluster: m.Cluster}] = o
	}
}

func (w *world) orderRestore(backup, to string) {
	run := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "pay.restore", CreationTimestamp: metav1.NewTime(w.s.Now)}, Spec: v1alpha1.RecoveryRunSpec{
		Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "ledger"}, Action: v1alpha1.ActionFailover, Requester: "ann",
		Backup: backup, From: v1alpha1.Place{Cluster: to}, To: v1alpha1.Place{Cluster: to}}}
	w.stamp(run)
	w.s.Runs = append(w.s.Runs, run)
}

// restores are the backups that promotions have named.
func (w *world) restores() (names []string) {
	for _, c := range w.sent {
		if c.Verb == VerbPromote {
			names = append(names, c.Parameters[v1alpha1.ParameterBackup]+" in "+c.Cluster)
		}
	}
	return slices.Compact(names)
}

func (w *world) wantRun(phase v1alpha1.RunPhase, message string) {
	w.t.Helper()
	if st := w.run().Status; st.Phase != phase || !strings.Contains(st.Message, message) {
		w.t.Fatalf("the run is %s: %q, want %s: %q", st.Phase, st.Message, phase, message)
	}
}

// Any of a leader's parallel writes may be lost, as when it dies between them.
func TestARestoreIsApprovedThenFencedThenPromotedOnceWhicheverWritesAreLost(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w, to := shelvedWorld(t), rapid.SampledFrom([]string{"north-1", "north-2", "south-1"}).Draw(r, "to")
		fenced := false
		w.answer = func(c Command) (Result, bool) {
			if c.Verb == VerbPromote && !fenced {
				r.Fatalf("%s is promoted before north-1 has stopped", c.Cluster)
			}
			answers := rapid.Bool().Draw(r, "answers")
			fenced = fenced || answers && c.Verb == VerbFence && c.Cluster == "north-1"
			return Result{Outcome: Done}, answers
		}
		w.drop = func(string) bool { return rapid.IntRange(0, 2).Draw(r, "lost") == 2 }
		w.orderRestore("old", to)
		w.turns(6)
		w.drop = func(string) bool { return false }
		w.turns(2)
		if w.wantRun(v1alpha1.RunAwaitingApproval, "backup old"); len(w.sent) > 0 || w.db().Status.Epoch != 1 {
			r.Fatalf("before any approval the epoch is %d, after %+v", w.db().Status.Epoch, w.sent)
		}
		w.approve("bob", w.run().Status.Loss.Seconds)
		w.drop = func(string) bool { return rapid.IntRange(0, 2).Draw(r, "lost") == 2 }
		w.turns(rapid.IntRange(0, 30).Draw(r, "turns"))
		sure := w.answer
		w.drop, w.answer = func(string) bool { return false }, func(c Command) (Result, bool) {
			result, _ := sure(c)
			fenced = fenced || c.Verb == VerbFence
			return result, true
		}
		w.turns(15)
		w.wantRun(v1alpha1.RunCompleted, "")
		if st := w.db().Status; st.Primary != to || st.Epoch != 2 || !slices.Equal(w.restores(), []string{"old in " + to}) {
			r.Fatalf("the primary is %s at epoch %d, after restores of %q", st.Primary, st.Epoch, w.restores())
		}
	})
}

func TestALostCenterIsAnsweredWithTheNewestBackupThatHasNotBurnt(t *testing.T) {
	w := shelvedWorld(t)
	w.s.StorageClasses = map[string]v1alpha1.StorageClasses{"north-2": {{Name: "fast", Local: "ssd"}}}
	w.lose("north-1")
	w.turns(3)
	w.wantRun(v1alpha1.RunAwaitingApproval, "north-2 restores backup far")
	w.approve("bob", 3599)
	w.turns(3)
	w.wantRun(v1alpha1.RunAwaitingApproval, "")
	w.approve("bob", w.run().Status.Loss.Seconds)
	w.turns(6)
	if w.wantRun(v1alpha1.RunPaused, "north-1"); w.run().Status.Reason != ReasonFenceUnproven || len(w.restores()) > 0 {
		t.Fatalf("without a proof, the run has the reason %s and has restored %q", w.run().Status.Reason, w.restores())
	}
	for _, person := range []string{"bob", "carol"} {
		w.approve(person, 0)
		word := &w.s.Approvals[len(w.s.Approvals)-1].Spec
		word.Step, word.PoweredOff = v1alpha1.StepAttest, "north-1"
	}
	w.turns(10)
	w.wantRun(v1alpha1.RunCompleted, "")
	promote := w.sent[slices.IndexFunc(w.sent, func(c Command) bool { return c.Verb == VerbPromote })]
	if lost := *w.run().Status.Datasets[0].LossSeconds; promote.Parameters["backup"] != "far" ||
		promote.Parameters["class.fast"] != "ssd" || lost < 3600 || lost > 3620 {
		t.Errorf("promoted with %v, and %d s are lost", promote.Parameters, lost)
	}
}

func TestAnOrderedRestoreTakesThePlaceOfTheEnginesAnswerToALoss(t *testing.T) {
	w := shelvedWorld(t)
	w.lose("north-1")
	w.turns(3)
	w.orderRestore("old", "south-1")
	w.turns(5)
	if w.wantRun(v1alpha1.RunAwaitingApproval, "south-1 restores backup old"); w.run().Spec.Backup != "old" || w.s.Runs[0].Status.Reason != ReasonReplaced {
		t.Errorf("the last run is %s, and the engine's ended with %q", w.run().Name, w.s.Runs[0].Status.Reason)
	}
}

func TestNothingIsStoppedForARestoreThatCannotBeDone(t *testing.T) {
	for want, spoil := range map[string]func(*world){
		"not a verified backup of the application": func(w *world) { w.run().Spec.Backup = "unchecked" },
		"far is not a verified backup":             func(w *world) { w.s.Policies[0].Spec.Application = "another" },
		"cannot reach backup store far":            func(w *world) { w.s.Policies[0].Status.Stores[1].AvailableIn = []string{"north-1"} },
		"cannot accept a restore": func(w *world) {
			w.s.Observed[Copy{Dataset: ledger, Cluster: "north-2"}].Checks[0].Problem = "a claim is there"
		},
		"has not reported whether the application's namespace is free": func(w *world) {
			w.s.Observed[Copy{Dataset: ledger, Cluster: "north-2"}] = Observed{State: v1alpha1.StateUnknown}
		},
		"shares with dataset beside": func(w *world) {
			beside := w.db().DeepCopy()
			beside.Name = "beside"
			w.s.Datasets = append(w.s.Datasets, beside)
		},
	} {
		w := shelvedWorld(t)
		w.orderRestore("far", "north-2")
		spoil(w)
		w.turns(3)
		w.approve("bob", snapshot.UnknownLoss)
		w.turns(5)
		if w.wantRun(v1alpha1.RunPreflight, want); w.count(VerbFence) > 0 {
			t.Errorf("%s: the primary was fenced", want)
		}
	}
}

// An older leader does not see spec.backup, and takes the dataset for one like any other.
func TestALeaderThatKnowsNoBackupsMovesNothing(t *testing.T) {
	w := shelvedWorld(t)
	w.db().Spec.Driver = "unknown-to-it"
	w.orderRestore("", "north-2")
	w.turns(5)
	w.wantRun(v1alpha1.RunAborted, "nothing was changed")
	w.lose("north-1")
	w.turns(5)
	if len(w.s.Runs) > 1 || w.db().Status.Epoch != 1 {
		t.Errorf("run %s has taken an empty cluster for a target", w.run().Name)
	}
}

func TestARestoreOfADatabaseChangesNothing(t *testing.T) {
	w := newWorld(t).steady()
	w.orderRestore("far", "north-2")
	w.turns(5)
	if w.wantRun(v1alpha1.RunAborted, "pay/ledger"); w.run().Status.Reason != ReasonNothingToDo {
		t.Errorf("the run has the reason %s, want %s", w.run().Status.Reason, ReasonNothingToDo)
	}
}

func TestARestoreBesideADatabaseIsApprovedAndHoldsUpNoFailover(t *testing.T) {
	w := newWorld(t).steady()
	w.s.Policies = shelvedWorld(t).s.Policies
	w.orderRestore("old", "south-1")
	w.run().Spec.Action = v1alpha1.ActionDrill
	if w.turns(3); len(w.turn().Besides) > 0 {
		t.Fatal("it restores before anybody has agreed")
	}
	w.wantRun(v1alpha1.RunAwaitingApproval, "alongside the application")
	w.approve("bob", 0)
	w.turns(2)
	w.lose("north-1")
	w.turns(12)
	w.wantRun(v1alpha1.RunCompleted, "")
	for _, outcome := range []Outcome{Failed, Done} {
		asked := w.turn().Besides
		if len(asked) != 1 || asked[0].Backup != "old" || asked[0].Cluster != "south-1" || asked[0].Namespace != "pay" {
			t.Fatalf("the leader is asked for %+v", asked)
		}
		w.s.Results[asked[0].ID] = Result{Outcome: outcome, Message: "in namespace apart"}
		w.turn()
		w.pass(w.s.Config.Retry, "north-1")
		w.turn()
	}
	if st := w.s.Runs[0].Status; st.Phase != v1alpha1.RunCompleted || st.Message != "in namespace apart" || w.db().Status.Primary != "north-2" {
		t.Errorf("the restore is %s: %q, and the primary %s", st.Phase, st.Message, w.db().Status.Primary)
	}
}

func TestTheHistoryThatARestoreHasLeftIsNotChosenAgain(t *testing.T) {
	w := shelvedWorld(t)
	w.orderRestore("old", "north-1")
	w.turns(3)
	w.approve("bob", w.run().Status.Loss.Seconds)
	w.turns(12)
	w.shelve()
	w.lose("north-1")
	w.turns(3)
	if w.wantRun(v1alpha1.RunAwaitingApproval, "restores backup old"); w.run().Spec.Backup != "" {
		t.Error("the engine has not answered the loss")
	}
}

func TestTheAgeOfBackupsIsPartOfThePreflight(t *testing.T) {
	w := shelvedWorld(t)
	age := func() v1alpha1.PreflightResult {
		return w.app().Status.Preflight[slices.IndexFunc(w.app().Status.Preflight, func(c v1alpha1.PreflightCheck) bool { return c.Check == "BackupAge" })].Result
	}
	protected := func() bool { return meta.IsStatusConditionTrue(w.app().Status.Conditions, v1alpha1.ConditionProtected) }
	if ready := meta.FindStatusCondition(w.app().Status.Conditions, v1alpha1.ConditionReady); age() != v1alpha1.PreflightPassed ||
		!protected() || ready.Reason != ReasonApproval {
		t.Errorf("with a backup of an hour ago: %+v", w.app().Status)
	}
	w.pass(61 * time.Minute)
	if w.turns(3); age() != v1alpha1.PreflightFailed || protected() {
		t.Errorf("with a backup of two hours ago: %+v", w.app().Status)
	}
}
