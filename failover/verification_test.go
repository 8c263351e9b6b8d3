package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// markDifferent records a difference as the verification controller does.
func (w *world) markDifferent(clusters ...string) *world {
	status := &v1alpha1.VerificationStatus{Phase: v1alpha1.VerificationCompleted}
	for _, cluster := range clusters {
		status.Replicas = append(status.Replicas, v1alpha1.ReplicaVerification{Cluster: cluster, Result: v1alpha1.VerificationDifferent,
			CheckedAt: metav1.NewTime(w.s.Now), CopyID: "old", DifferentTables: 1,
			Differences: []v1alpha1.TableFinding{{Table: "ledger.transfer", KeyRange: "id = 42", Message: "the row's contents differ"}}})
	}
	w.db().Status.Verification = status
	w.beats(2)
	return w
}

func (w *world) approveReclone(cluster string) {
	w.s.Approvals = append(w.s.Approvals, &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{Name: cluster, CreationTimestamp: metav1.NewTime(w.s.Now)},
		Spec: v1alpha1.ApprovalSpec{Run: DiscardSubject(w.db(), cluster), Decision: v1alpha1.DecisionApprove, Approver: "bob"}})
}

func TestADifferentReplicaIsReportedWithItsTableAndKey(t *testing.T) {
	w := newWorld(t).steady().markDifferent("north-2")
	for _, conditions := range [][]metav1.Condition{w.db().Status.Conditions, w.app().Status.Conditions} {
		c := meta.FindStatusCondition(conditions, v1alpha1.ConditionReplicasEqual)
		if c == nil || c.Status != metav1.ConditionFalse || !strings.Contains(c.Message, "table ledger.transfer, id = 42") ||
			!strings.HasSuffix(c.Message, "tripodctl approve discard.pay.ledger-db.north-2.1") {
			t.Errorf("the condition is %+v", c)
		}
	}
	if !slices.ContainsFunc(w.app().Status.Preflight, func(c v1alpha1.PreflightCheck) bool {
		return c.Check == "ReplicasEqual" && c.Target == "north-2" && c.Result == v1alpha1.PreflightFailed
	}) || meta.IsStatusConditionTrue(w.app().Status.Conditions, v1alpha1.ConditionReady) {
		t.Errorf("the application is Ready, or its preflight passes: %+v", w.app().Status)
	}
}

func TestAFailoverDoesNotPromoteADifferentReplica(t *testing.T) {
	for name, tc := range map[string]struct {
		different []string
		allowed   string
		target    string
	}{
		"another replica is chosen":           {[]string{"north-2"}, "", "south-1"},
		"there is no target if all differ":    {[]string{"north-2", "south-1"}, "", ""},
		"an allowed replica is the last pick": {[]string{"north-2"}, "north-2", "south-1"},
		"an allowed replica needs approval":   {[]string{"north-2", "south-1"}, "north-2", "north-2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady().markDifferent(tc.different...)
			w.db().Annotations = map[string]string{v1alpha1.AnnotationAllowDifferent: tc.allowed}
			w.lose("north-1")
			w.beats(20, "north-1")
			if w.db().Status.Epoch != 1 || (len(w.s.Runs) == 0) != (tc.target == "") {
				t.Fatalf("epoch %d with %d runs", w.db().Status.Epoch, len(w.s.Runs))
			}
			if tc.target == "" {
				return
			}
			w.approve("bob", 3600)
			if w.beats(30, "north-1"); w.db().Status.Primary != tc.target {
				t.Errorf("the primary is %s, want %s: %s", w.db().Status.Primary, tc.target, w.run().Status.Message)
			}
		})
	}
}

func TestAnOrderedMoveToADifferentReplicaWaits(t *testing.T) {
	for _, action := range []v1alpha1.Action{v1alpha1.ActionSwitchover, v1alpha1.ActionFailover} {
		w := newWorld(t).steady().markDifferent("north-2")
		run := automatic.NewRun(&w.s, "move", w.app(), action, "north-1", "north-2")
		run.Spec.Requester, run.CreationTimestamp = "alice", metav1.NewTime(w.s.Now)
		w.s.Runs = append(w.s.Runs, run)
		w.beats(30)
		if st := w.run().Status; st.Reason != ReasonNoTarget || !strings.Contains(st.Message, "id = 42") || w.db().Status.Phase != v1alpha1.DatasetSteady {
			t.Errorf("%s: the run is %s %s: %s", action, st.Phase, st.Reason, st.Message)
		}
	}
}

// recloningWorld answers RECLONE with a new copy after the replica has been away.
func recloningWorld(t *testing.T, different ...string) *rolling {
	r := newRolling(newWorld(t))
	r.outdated, r.copyIDs = nil, map[string]string{"north-2": "old", "south-1": "old"}
	r.markDifferent(different...)
	answer := r.answer
	r.answer = func(c Command) (Result, bool) {
		if c.Verb == VerbReclone && c.CopyID == r.copyIDs[c.Cluster] {
			r.deeds, r.copyIDs[c.Cluster], r.down[c.Cluster] = append(r.deeds, "RECLONE "+c.Cluster), "new", r.restart
		}
		return answer(c)
	}
	return r
}

func TestAnApprovedRecloneClearsTheDifferenceAndBlocksNoWrite(t *testing.T) {
	for name, tc := range map[string]struct {
		different, approved []string
		want, waits         string
	}{
		"nothing happens without an approval":  {[]string{"north-2"}, nil, "", ""},
		"an asynchronous replica":              {[]string{"south-1"}, []string{"south-1"}, "RECLONE south-1", ""},
		"the synchronous replica":              {[]string{"north-2"}, []string{"north-2"}, "RECLONE north-2", ""},
		"both replicas, one after the other":   {[]string{"north-2", "south-1"}, []string{"north-2", "south-1"}, "RECLONE south-1, RECLONE north-2", ""},
		"a different replica is no substitute": {[]string{"north-2", "south-1"}, []string{"north-2"}, "", "writes would block without this synchronous standby"},
	} {
		for suffix, single := range map[string]bool{"": false, "/single standby": true} {
			t.Run(name+suffix, func(t *testing.T) {
				r := recloningWorld(t, tc.different...)
				r.s.Traits = map[string]traits.Set{r.db().Spec.Driver: {SingleStandby: single}}
				for _, cluster := range tc.approved {
					r.approveReclone(cluster)
				}
				if got := r.play(); got != tc.want {
					t.Fatalf("the engine commanded %q, want %q", got, tc.want)
				}
				r.lacks(v1alpha1.ConditionUpToDate, tc.waits)
				if st := r.db().Status; (len(st.Verification.Replicas) == 0) != (tc.want != "") || !slices.Equal(st.SyncSet, []string{"north-1", "north-2"}) {
					t.Errorf("the results are %+v, and the sync set is %v", st.Verification.Replicas, st.SyncSet)
				}
			})
		}
	}
}

func TestAnApprovalFromBeforeADifferenceStartsNoReclone(t *testing.T) {
	r := recloningWorld(t)
	r.approveReclone("south-1")
	r.pass(2 * time.Second)
	r.markDifferent("south-1")
	if got := r.play(); got != "" {
		t.Errorf("the engine commanded %q", got)
	}
}
