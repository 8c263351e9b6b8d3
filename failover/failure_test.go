package failover

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// fails makes the present primary report a fault that has lasted for some time, and its replicas
// lose their streams.
func (w *world) fails(reason v1alpha1.FaultReason, lasted time.Duration) {
	st := w.db().Status
	for _, m := range w.db().Spec.Members {
		w.alter(m.Cluster, func(o *Observed) { o.State = v1alpha1.StateDetached })
	}
	w.alter(st.Primary, func(o *Observed) {
		*o = Observed{Role: v1alpha1.RoleNone, State: v1alpha1.StateStopped, Epoch: st.Epoch, Guarded: v1alpha1.Guarded,
			Fault: Fault{Reason: reason, Message: "it is broken", Lasted: lasted, Epoch: st.Epoch}}
		if o.Fault.Gone() {
			o.State, o.Guarded = v1alpha1.StateUnknown, v1alpha1.GuardUnknown
		}
	})
}

func (w *world) readyMessage() string {
	return meta.FindStatusCondition(w.app().Status.Conditions, v1alpha1.ConditionReady).Message
}

func TestAPrimaryFailsOverAtTheThresholdOfItsFault(t *testing.T) {
	custom := v1alpha1.PrimaryFailurePolicy{ErrorSeconds: 41, UnresponsiveSeconds: 42, UnreachableSeconds: 43, RestartSeconds: 44, StorageTimeoutSeconds: 45}
	for reason, seconds := range map[v1alpha1.FaultReason][2]time.Duration{
		v1alpha1.FaultCannotStart: {2, 41}, v1alpha1.FaultDiskFull: {2, 41}, v1alpha1.FaultStorageError: {2, 41},
		v1alpha1.FaultUnresponsive: {5, 42}, v1alpha1.FaultUnreachable: {5, 43}, v1alpha1.FaultPodMissing: {20, 44},
		v1alpha1.FaultStorageTimeout: {30, 45}, v1alpha1.FaultCommitsHang: {30, 45},
	} {
		for i, policy := range []v1alpha1.PrimaryFailurePolicy{{}, custom} {
			w, threshold := newWorld(t).steady(), seconds[i]*time.Second
			w.app().Spec.Failover.PrimaryFailure = policy
			w.fails(reason, threshold-time.Millisecond)
			if w.beats(10); len(w.s.Runs) > 0 {
				t.Fatalf("%s: a run began before %v", reason, threshold)
			}
			w.fails(reason, threshold)
			w.beats(12)
			if st := w.db().Status; st.Primary != "north-2" || st.Phase != v1alpha1.DatasetSteady || st.LastFailure.Reason != reason {
				t.Fatalf("%s after %v: %s is %s, the last failure is %+v", reason, threshold, st.Primary, st.Phase, st.LastFailure)
			}
			if m := w.run().Status.Measured; snapshot.ParseSeconds(m.DetectSeconds) != threshold || snapshot.ParseSeconds(m.RTOSeconds) < threshold {
				t.Errorf("%s: the RTO leaves out the %v of the fault: %+v", reason, threshold, m)
			}
		}
	}
}

func TestHangingCommitsAreAnOutageBeforeTheyCauseAFailover(t *testing.T) {
	for lasted, want := range map[time.Duration]string{time.Second: "PrimaryRuns", 3 * time.Second: "CommitsHang"} {
		w := newWorld(t).steady()
		w.alter("north-1", func(o *Observed) {
			o.Fault = Fault{Reason: v1alpha1.FaultCommitsHang, Lasted: lasted, Epoch: w.db().Status.Epoch}
		})
		w.beats(3)
		if c := meta.FindStatusCondition(w.db().Status.Conditions, v1alpha1.ConditionAvailable); c.Reason != want || len(w.s.Runs) > 0 {
			t.Errorf("after %v: Available has the reason %s, and there are %d runs; want %s and none", lasted, c.Reason, len(w.s.Runs), want)
		}
	}
}

func TestWhatDoesNotMoveAPrimary(t *testing.T) {
	for name, change := range map[string]func(*world){
		"a fault of an earlier epoch":          func(w *world) { w.alter("north-1", func(o *Observed) { o.Fault.Epoch-- }) },
		"a reason that is newer than this hub": func(w *world) { w.alter("north-1", func(o *Observed) { o.Fault.Reason = "Haunted" }) },
		"an old report":                        func(w *world) { w.alter("north-1", func(o *Observed) { o.Age = time.Minute }) },
		"a missing pod from which a replica streams": func(w *world) {
			w.alter("south-1", func(o *Observed) { o.State = v1alpha1.StateStreaming })
		},
		"the policy Manual": func(w *world) { w.app().Spec.Failover.WithinRegion = v1alpha1.FailoverManual },
		"two crashes":       func(w *world) { w.replicate(); w.alter("north-1", func(o *Observed) { o.Crashes = 2 }) },
	} {
		w := newWorld(t).steady()
		w.fails(v1alpha1.FaultPodMissing, time.Hour)
		change(w)
		if w.beats(20); len(w.s.Runs) > 0 {
			t.Errorf("%s has started run %s", name, w.run().Name)
		}
	}
}

func TestACrashLoopFailsOverWhileThePrimaryRuns(t *testing.T) {
	w := newWorld(t).steady()
	w.alter("north-1", func(o *Observed) { o.Crashes = 3 })
	if w.beats(12); w.db().Status.Primary != "north-2" {
		t.Errorf("the primary is %s", w.db().Status.Primary)
	}
}

func TestAStandbyThatHasFailedTooIsNoTarget(t *testing.T) {
	w := newWorld(t).steady()
	w.fails(v1alpha1.FaultDiskFull, time.Minute)
	w.alter("north-2", func(o *Observed) { o.Fault = w.s.Observed[Copy{Dataset: ledger, Cluster: "north-1"}].Fault })
	w.beats(12)
	if run := w.run(); run.Spec.To.Cluster != "south-1" || run.Status.Phase != v1alpha1.RunAwaitingApproval {
		t.Errorf("the run to %s is %s", run.Spec.To.Cluster, run.Status.Phase)
	}
}

func TestElapsedTimeFencesOneGuardOnlyIfItIsGoneWithItsDatabase(t *testing.T) {
	for name, tc := range map[string]struct {
		before v1alpha1.GuardCoverage
		now    func(*Observed)
		proof  v1alpha1.FenceProof
	}{
		"the pod is gone":            {v1alpha1.Guarded, func(*Observed) {}, v1alpha1.FenceElapsed},
		"the node is silent":         {v1alpha1.Guarded, func(o *Observed) { o.Guarded, o.GuardSilent = v1alpha1.Unguarded, true }, v1alpha1.FenceElapsed},
		"the pod was never guarded":  {v1alpha1.Unguarded, func(*Observed) {}, v1alpha1.FenceNone},
		"the database still answers": {v1alpha1.Guarded, func(o *Observed) { o.Fault = Fault{} }, v1alpha1.FenceNone},
	} {
		w := newWorld(t).steady()
		w.s.Fence = w.book
		w.answer = func(c Command) (Result, bool) {
			if c.Verb == VerbFence {
				return Result{Outcome: Failed, Message: "its guard is not connected"}, true
			}
			return Result{Outcome: Done}, true
		}
		w.alter("north-1", func(o *Observed) { o.Guarded = tc.before })
		w.beats(1)
		w.fails(v1alpha1.FaultUnreachable, time.Minute)
		w.beats(3)
		w.alter("north-1", tc.now)
		if w.beats(45); w.db().Status.Phase != v1alpha1.DatasetFencing {
			t.Errorf("%s: the dataset is %s before the lease is over", name, w.db().Status.Phase)
		}
		if w.beats(20); w.db().Status.FenceProof != tc.proof {
			t.Errorf("%s: the proof is %q, want %q", name, w.db().Status.FenceProof, tc.proof)
		}
	}
}

func TestAFaultThatFollowsTheRoleMovesItOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		healthy time.Duration
		runs    int
	}{"at once": {time.Second, 1}, "after the hold time": {11 * time.Minute, 2}} {
		w := newWorld(t).steady()
		w.fails(v1alpha1.FaultCannotStart, time.Minute)
		w.beats(12)
		for range 10 {
			w.replicate()
			w.beats(1)
		}
		w.pass(tc.healthy + time.Hour)
		w.fails(v1alpha1.FaultCannotStart, time.Hour)
		if w.beats(12); len(w.s.Runs) != tc.runs || tc.runs == 1 && !strings.Contains(w.readyMessage(), "same fault occurred on the previous primary in cluster north-1") {
			t.Errorf("%s: %d runs, and Ready says %q", name, len(w.s.Runs), w.readyMessage())
		}
	}
}

func TestARejectionStandsUntilTheFailedPrimaryWorksAgain(t *testing.T) {
	w := newWorld(t).steady()
	w.app().Spec.Failover.WithinRegion = v1alpha1.FailoverApproval
	w.fails(v1alpha1.FaultCannotStart, time.Minute)
	w.beats(5)
	w.approve("alice", 0)
	w.s.Approvals[0].Spec.Decision = v1alpha1.DecisionReject
	if w.beats(20); len(w.s.Runs) != 1 || w.run().Status.Reason != ReasonRejected {
		t.Fatalf("%d runs, the last one ended for %q", len(w.s.Runs), w.run().Status.Reason)
	}
	w.replicate()
	w.beats(3)
	w.fails(v1alpha1.FaultCannotStart, time.Minute)
	if w.beats(5); len(w.s.Runs) != 2 || w.run().Status.Phase != v1alpha1.RunAwaitingApproval {
		t.Fatalf("%d runs after the next failure, the last one is %s", len(w.s.Runs), w.run().Status.Phase)
	}
	w.replicate()
	if w.beats(3); w.run().Status.Reason != ReasonSourceBack {
		t.Errorf("the run is %s although the primary works", w.run().Status.Phase)
	}
}
