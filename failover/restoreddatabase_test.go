package failover

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const restoredBytes = 1 << 30

// replacingWorld has a run that replaces the dataset's data with a restore of an hour ago.
func replacingWorld(t *testing.T, to string) *world {
	w := newWorld(t).steady()
	for _, m := range w.db().Spec.Members {
		w.changeObservation(m.Cluster, func(o *Observed) { o.Staging = &Staging{FreeBytes: 2 * restoredBytes} })
	}
	run := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "pay.replace", UID: "run-1", CreationTimestamp: metav1.NewTime(w.s.Now)},
		Spec: v1alpha1.RecoveryRunSpec{Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "ledger"}, Action: v1alpha1.ActionFailover,
			Requester: "ann", From: v1alpha1.Place{Cluster: to}, To: v1alpha1.Place{Cluster: to},
			RestoredDatabase: &v1alpha1.RestoredDatabase{Dataset: ledger.Name, Name: "restore-1", UID: "restore-uid"}}}
	w.stamp(run)
	w.s.Runs, w.sent = append(w.s.Runs, run), nil
	return w
}

func (w *world) changeObservation(cluster string, change func(*Observed)) {
	o := w.s.Observed[Copy{Dataset: ledger, Cluster: cluster}]
	change(&o)
	w.s.Observed[Copy{Dataset: ledger, Cluster: cluster}] = o
}

func (w *world) finishStaging(cluster string) {
	w.changeObservation(cluster, func(o *Observed) {
		o.Staging = &Staging{Run: "run-1", TotalBytes: restoredBytes, Complete: true, LastCommit: new(metav1.NewTime(w.s.Now.Add(-time.Hour)))}
	})
}

func (w *world) sentTo(verb Verb) (clusters []string) {
	for _, c := range w.sent {
		if c.Verb == verb {
			clusters = append(clusters, c.Cluster)
		}
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// replaceData approves the run, and returns when the restored database in north-2 is the primary.
func (w *world) replaceData() {
	w.finishStaging("north-2")
	w.turns(3)
	w.approve("bob", snapshot.UnknownLoss)
	w.turns(15)
	w.wantPhase(v1alpha1.RunCompleted, "")
	w.changeObservation("north-2", func(o *Observed) { o.Role, o.State, o.Epoch = v1alpha1.RolePrimary, v1alpha1.StateRunning, 2 })
	for _, cluster := range []string{"north-1", "south-1"} {
		w.changeObservation(cluster, func(o *Observed) {
			o.Role, o.State, o.Epoch, o.Copy = v1alpha1.RoleReplica, v1alpha1.StateDetached, 2, v1alpha1.CopyWhole
		})
	}
}

func (w *world) wantPhase(phase v1alpha1.RunPhase, reason string) {
	w.t.Helper()
	if st := w.run().Status; st.Phase != phase || reason != "" && st.Reason != reason {
		w.t.Fatalf("the run is %s (%s: %s), want %s (%s)", st.Phase, st.Reason, st.Message, phase, reason)
	}
}

func TestARestoredDatabaseIsStagedThenApprovedThenPromotedWhicheverWritesAreLost(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		to := rapid.SampledFrom([]string{"north-2", "south-1"}).Draw(r, "to")
		w := replacingWorld(t, to)
		if rapid.Bool().Draw(r, "quorum") {
			w.db().Status.SyncSet, w.db().Status.Quorum = []string{"north-1"}, &v1alpha1.Quorum{Standbys: []string{"north-2", "south-1"}}
		}
		fenced := false
		w.answer = func(c Command) (Result, bool) {
			if c.Verb == VerbPromote && (!fenced || c.StagedRestore != "run-1" || c.Cluster != to) || c.Verb == VerbFetch || c.Verb == VerbDetach {
				r.Fatalf("the command %+v is wrong; the old primary is fenced: %t", c, fenced)
			}
			fenced = fenced || c.Verb == VerbFence && c.Cluster == "north-1"
			return Result{Outcome: Done}, true
		}
		w.turns(4)
		if w.wantPhase(v1alpha1.RunPreflight, ""); !slices.Equal(w.sentTo(VerbStageRestore), []string{to}) {
			r.Fatalf("the commands are %+v", w.sent)
		}
		w.finishStaging(to)
		w.turns(4)
		if w.wantPhase(v1alpha1.RunAwaitingApproval, ""); fenced || w.db().Status.Epoch != 1 {
			r.Fatalf("before any approval, the epoch is %d, and the primary is fenced: %t", w.db().Status.Epoch, fenced)
		}
		w.approve("bob", snapshot.UnknownLoss)
		w.drop = func(string) bool { return rapid.IntRange(0, 2).Draw(r, "lost") == 2 }
		w.turns(rapid.IntRange(0, 20).Draw(r, "turns"))
		w.drop = func(string) bool { return false }
		w.turns(15)
		w.wantPhase(v1alpha1.RunCompleted, "")
		st := w.db().Status
		if st.Primary != to || st.Epoch != 2 || len(st.LosslessEpochs)+len(st.SyncTarget) > 0 || len(st.DataReplacement.PendingReplicas) != 2 {
			r.Fatalf("the dataset's status is %+v, with %+v", st, st.DataReplacement)
		}
		if lost, possible := w.run().Status.PossibleLoss(); !possible || lost < 3600 {
			r.Fatalf("the run reports a loss of %d s", lost)
		}
	})
}

func TestAReplacementChangesNothingUntilItCanFinish(t *testing.T) {
	for name, c := range map[string]struct {
		to     string
		change func(*world)
		phase  v1alpha1.RunPhase
	}{
		"the restore is in the primary's cluster": {"north-1", func(*world) {}, v1alpha1.RunAborted},
		"the dataset is a cell": {"north-2", func(w *world) {
			w.s.KeySpaces = []*v1alpha1.KeySpace{{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "accounts"},
				Spec: v1alpha1.KeySpaceSpec{Cells: []v1alpha1.Cell{{Name: "ledger"}}}}}
		}, v1alpha1.RunAborted},
		"another replica has no space for its clone": {"north-2", func(w *world) {
			w.changeObservation("south-1", func(o *Observed) { o.Staging.FreeBytes = restoredBytes - 1 })
		}, v1alpha1.RunPreflight},
		"the guard is too old": {"north-2", func(w *world) { w.changeObservation("north-2", func(o *Observed) { o.Staging = nil }) }, v1alpha1.RunPreflight},
		"the copy belongs to another run": {"north-2", func(w *world) {
			w.changeObservation("north-2", func(o *Observed) { o.Staging.Run = "run-0" })
		}, v1alpha1.RunPreflight},
	} {
		t.Run(name, func(t *testing.T) {
			w := replacingWorld(t, c.to)
			w.finishStaging(c.to)
			c.change(w)
			w.approve("bob", snapshot.UnknownLoss)
			w.turns(8)
			if w.wantPhase(c.phase, ReasonNoTarget); w.db().Status.Epoch != 1 {
				t.Errorf("the dataset has the epoch %d", w.db().Status.Epoch)
			}
		})
	}
}

func TestReplicasWithReplacedDataAreReclonedWithoutAnotherApproval(t *testing.T) {
	w := replacingWorld(t, "north-2")
	w.replaceData()
	w.changeObservation("north-1", func(o *Observed) { o.State = v1alpha1.StateDiverged })
	w.sent = nil
	w.turns(2)
	if got := w.sentTo(VerbDiscard); !slices.Equal(got, []string{"north-1", "south-1"}) || meta.IsStatusConditionTrue(w.db().Status.Conditions, "Diverged") {
		t.Fatalf("the replicas in %v are re-cloned, and the conditions are %+v", got, w.db().Status.Conditions)
	}

	// The approval covers only the replaced data, and no later divergence.
	w.replicate()
	w.turns(2)
	w.changeObservation("north-1", func(o *Observed) { o.State = v1alpha1.StateDiverged })
	w.sent = nil
	w.turns(2)
	if got := w.sentTo(VerbDiscard); len(got) > 0 || !meta.IsStatusConditionTrue(w.db().Status.Conditions, "Diverged") {
		t.Errorf("after a later divergence, the replicas in %v are re-cloned, and the conditions are %+v", got, w.db().Status.Conditions)
	}
}

func TestAFailoverThatUndoesAReplacementNeedsAnApproval(t *testing.T) {
	w := replacingWorld(t, "north-2")
	w.replaceData()
	w.turns(2)
	w.lose("north-2")
	if w.wantPhase(v1alpha1.RunAwaitingApproval, ""); w.run().Status.Loss.Extent != v1alpha1.LossUnknown {
		t.Fatalf("the approvers are shown the loss %+v", w.run().Status.Loss)
	}
	w.approve("bob", snapshot.UnknownLoss)
	w.sent = nil
	w.lose("north-2")
	staged := slices.ContainsFunc(w.sent, func(c Command) bool { return c.StagedRestore != "" })
	if st := w.db().Status; st.Epoch != 3 || st.Phase != v1alpha1.DatasetSteady || st.DataReplacement != nil || staged {
		t.Errorf("the dataset's status is %+v, after the commands %+v", st, w.sent)
	}
}

func TestTheCopyOfARestoredDatabaseIsDeletedOnlyAfterItsRun(t *testing.T) {
	w := replacingWorld(t, "north-2")
	w.finishStaging("north-2")
	deletes := func() bool {
		w.turns(3)
		return slices.ContainsFunc(w.sent, func(c Command) bool { return c.Staging != nil && c.Staging.Source == nil && c.Staging.Run == "run-1" })
	}
	if deletes() {
		t.Fatal("the copy is deleted while its run waits for an approval")
	}
	if w.s.Runs = nil; !deletes() {
		t.Error("the copy outlasts its run")
	}
}

func TestAReplacementYieldsToAnOutage(t *testing.T) {
	w := replacingWorld(t, "south-1")
	w.turns(3)
	w.lose("north-1")
	if st := w.s.FindRun("pay.replace").Status; st.Phase != v1alpha1.RunAborted || w.db().Status.Primary != "north-2" || w.db().Status.DataReplacement != nil {
		t.Errorf("the replacement is %s, and the dataset's status is %+v", st.Phase, w.db().Status)
	}
}
