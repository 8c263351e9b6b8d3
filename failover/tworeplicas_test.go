package failover

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

var (
	likePostgreSQL = traits.Set{QuickAttach: true, StreamsLog: true}
	likeMariaDB    = traits.Set{SingleStandby: true, StreamsLog: true}
)

// databaseWorld is a protected dataset whose replicas are all at the position at which a switchover closes.
func databaseWorld(t *testing.T, driver traits.Set) *world {
	w := newWorld(t)
	w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: driver}
	w.steady()
	for _, m := range w.db().Spec.Members {
		w.alter(m.Cluster, func(o *Observed) { o.PositionBytes, o.SupportsQuorum = final, m.Cluster == "south-1" })
	}
	return w
}

// assertNeverAlone fails the test if a primary was told to wait for no standby.
func (w *world) assertNeverAlone() {
	w.t.Helper()
	for _, c := range w.sent {
		if (c.Verb == VerbPromote || c.Verb == VerbSetSyncSet) && len(c.SyncSet) < 2 {
			w.t.Errorf("%s has the sync set %v", c.ID, c.SyncSet)
		}
	}
	if alone := w.db().Status.CommitsAlone; alone != nil {
		w.t.Errorf("the dataset reports that it committed alone: %+v", alone)
	}
}

func (w *world) approveWaiver() {
	w.s.Approvals = append(w.s.Approvals, &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(w.s.Now)},
		Spec: v1alpha1.ApprovalSpec{Run: w.db().WaiverSubject(), Decision: v1alpha1.DecisionApprove, Approver: "bob"}})
}

func TestASwitchoverOpensWithAStandby(t *testing.T) {
	for name, tc := range map[string]struct {
		driver traits.Set
		remote func(*Observed)
		first  string
	}{
		"the remote replica follows by a reload": {likePostgreSQL, func(*Observed) {}, "south-1"},
		"the remote replica is stopped":          {likePostgreSQL, func(o *Observed) { o.State = v1alpha1.StateStopped }, "north-1"},
		"every replica has to restart":           {likeMariaDB, func(*Observed) {}, "north-1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := databaseWorld(t, tc.driver)
			w.alter("south-1", tc.remote)
			w.plan("north-2", 10)
			w.at(v1alpha1.DatasetSteady, 2)
			fetches := w.count(VerbFetch)
			w.beats(10)
			if got := w.db().Status.SyncTarget; !slices.Equal(got, []string{tc.first}) {
				t.Errorf("the new primary waits for %v, want %s", got, tc.first)
			}
			if attached := w.count(VerbFetch) > 0; fetches > 0 || attached != (tc.first == "south-1") {
				t.Errorf("%d replicas followed the target before the point of no return, and %d after it", fetches, w.count(VerbFetch))
			}
			if w.planned().Status.Timeline.OpenedAt != nil {
				t.Error("the run reports the end of the pause before a standby replicates")
			}
			if got := w.without(false); got != "north-2 north-1" || w.planned().Status.Phase != v1alpha1.RunCompleted {
				t.Errorf("the sync set is %s, and the run is %s", got, w.planned().Status.Phase)
			}
			w.assertNeverAlone()
		})
	}
}

func TestASwitchoverWithoutAStandbyBlocksWritesUntilAnOperatorDecides(t *testing.T) {
	w := databaseWorld(t, likePostgreSQL)
	w.plan("north-2", 10)
	w.at(v1alpha1.DatasetSteady, 2)
	w.without(false, "north-1", "south-1")
	w.assertNeverAlone()
	w.lacks(v1alpha1.ConditionAvailable, snapshot.WaiveStandby(w.db()))
	w.approveWaiver()
	if w.without(false, "north-1", "south-1"); len(w.db().Status.SyncTarget) > 0 || w.planned().Status.Phase != v1alpha1.RunCompleted {
		t.Errorf("the primary waits for %v, and the run is %s", w.db().Status.SyncTarget, w.planned().Status.Phase)
	}
}

func TestARolledBackSwitchoverReopensWithAStandby(t *testing.T) {
	for _, phase := range []v1alpha1.DatasetPhase{v1alpha1.DatasetFencing, v1alpha1.DatasetPromoting} {
		w := databaseWorld(t, likePostgreSQL)
		w.plan("north-2", 10)
		w.at(phase, 2)
		w.abort("ann")
		if w.at(v1alpha1.DatasetSteady, 3); w.db().Status.Primary != "north-1" || !w.db().Status.StandbyRequired {
			t.Errorf("aborted in %s, the status is %+v", phase, w.db().Status)
		}
		w.assertNeverAlone()
	}
}

func TestAFailoverWaitsForAUsableStandbyOfEveryDatabase(t *testing.T) {
	for _, driver := range []traits.Set{likePostgreSQL, likeMariaDB} {
		w := databaseWorld(t, driver)
		w.sent = nil
		w.fails(v1alpha1.FaultCannotStart, time.Minute)
		w.at(v1alpha1.DatasetSteady, 2)
		w.assertNeverAlone()
	}
}

func TestTheRTOIncludesTheWaitForAStandby(t *testing.T) {
	w := databaseWorld(t, likePostgreSQL)
	w.db().Spec.MinimumReplicas = 2
	w.fails(v1alpha1.FaultCannotStart, time.Minute)
	w.alter("south-1", func(o *Observed) { o.State = v1alpha1.StateStopped })
	w.at(v1alpha1.DatasetSteady, 2)
	if w.without(false, "north-1", "south-1"); w.run().Status.Timeline.RoutedAt != nil {
		t.Fatalf("while writes are blocked, the run reports %+v", w.run().Status.Measured)
	}
	if w.without(false, "north-1"); w.run().Status.Phase != v1alpha1.RunCompleted {
		t.Errorf("with a standby, the run is %s", w.run().Status.Phase)
	}
}

func TestAProtectedPrimaryNeverCommitsAloneAgain(t *testing.T) {
	for _, driver := range []traits.Set{likePostgreSQL, likeMariaDB} {
		w := databaseWorld(t, driver)
		w.fails(v1alpha1.FaultCannotStart, time.Minute)
		w.alter("south-1", func(o *Observed) { o.State = v1alpha1.StateStopped })
		w.at(v1alpha1.DatasetSteady, 2)
		if w.without(false, "north-1", "south-1"); !w.db().Status.CommitsAlone.Ongoing() {
			t.Fatalf("a failover without a standby has the status %+v", w.db().Status)
		}
		if got := w.without(false, "north-1"); got != "north-2 south-1" || w.db().Status.CommitsAlone.Ongoing() {
			t.Fatalf("the sync set is %s, and the period without a standby is %+v", got, w.db().Status.CommitsAlone)
		}
		if got := w.without(false, "north-1", "south-1"); got != "north-2 south-1" {
			t.Errorf("after the stand-in has failed, the sync set is %s", got)
		}
	}
}

func TestTheNextMoveRecordsEveryPeriodWithoutAStandby(t *testing.T) {
	w := databaseWorld(t, likePostgreSQL)
	for range 2 {
		w.without(false, "north-2", "south-1")
		w.approveWaiver()
		w.without(false, "north-2", "south-1")
		w.without(false)
	}
	note := replicas.DescribeCommitsAlone(w.db(), w.s.Now)
	if alone := w.db().Status.CommitsAlone; alone.Ongoing() || alone.EarlierSeconds == 0 || note == "" {
		t.Fatalf("after two periods, the status is %+v", alone)
	}
	w.plan("north-2", 10)
	w.at(v1alpha1.DatasetSteady, 2)
	if !slices.ContainsFunc(w.notes, func(n Note) bool { return n.Text == note }) {
		t.Errorf("the evidence lacks %q", note)
	}
}

func TestAWaiverEndsWhenAStandbyHasCaughtUpAndIsNotUsedAgain(t *testing.T) {
	w := databaseWorld(t, likePostgreSQL)
	w.without(false, "north-2", "south-1")
	w.approveWaiver()
	got := w.without(false, "north-2", "south-1")
	protected := meta.FindStatusCondition(w.db().Status.Conditions, v1alpha1.ConditionProtected)
	if st := w.db().Status; got != "north-1" || !st.CommitsAlone.Ongoing() || st.StandbyWaiver.Approver != "bob" || protected.Reason != v1alpha1.ReasonCommitsAlone {
		t.Fatalf("after the approval, the status is %+v", st)
	}
	if w.without(false, "south-1"); w.db().Status.StandbyWaiver.InEffect() || w.db().Status.CommitsAlone.Ongoing() {
		t.Fatalf("after the standby has returned, the status is %+v", w.db().Status)
	}
	if got := w.without(false, "north-2", "south-1"); got != "north-1 north-2" {
		t.Errorf("at the next failure of the standby, the sync set is %s", got)
	}
}
