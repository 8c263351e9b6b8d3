package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maintenanceWorld has applications with their primary in north-1. Their synchronous standbys are
// declared in north-2 and south-1, so none needs a stand-in.
func maintenanceWorld(t *testing.T, apps ...string) *world {
	w := newPlanWorld(t)
	w.answer = inOrder
	for _, name := range apps {
		w.add(name)
		members := w.dbOf(name).Spec.Members
		members[0].Link, members[2].Link = v1alpha1.LinkAsynchronous, v1alpha1.LinkSynchronous
	}
	w.beat(5)
	return w
}

func (w *world) startMaintenance(name, center string) {
	place := v1alpha1.Place{Center: center}
	w.start(name, v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionMaintenance, From: place, To: place})
}

func (w *world) endMaintenance() { w.say("works", v1alpha1.StepEnd, v1alpha1.DecisionApprove, "bob") }

// wantBlocker fails unless the run is unsafe, and has a blocker with all the words.
func (w *world) wantBlocker(words ...string) {
	w.t.Helper()
	run := w.s.FindRun("works")
	found := slices.ContainsFunc(run.Status.Maintenance.Blockers, func(b v1alpha1.MaintenanceFinding) bool {
		return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(b.Object+" "+b.Message+" "+b.Command, word) })
	})
	if !found || run.SafeToPowerOff() {
		w.t.Fatalf("want a blocker with %q; the run is %s, safe %t, with %+v", words, run.Status.Phase, run.SafeToPowerOff(), run.Status.Maintenance.Blockers)
	}
}

// powerOff stops the reports of a center's hub member. The caller keeps its cluster silent.
func (w *world) powerOff(center string) {
	for i, m := range w.s.Fleet.Members {
		if m.Center == center {
			w.s.Fleet.Members[i].Reported = time.Hour
		}
	}
}

func (w *world) addName(name string, mode v1alpha1.ServiceMode, clusters ...string) {
	g := &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}, Spec: v1alpha1.GlobalServiceSpec{Mode: mode, TTLSeconds: 3}}
	for _, cluster := range clusters {
		g.Spec.Endpoints = append(g.Spec.Endpoints, v1alpha1.ServiceEndpoint{Cluster: cluster, Address: cluster})
	}
	w.s.Services = append(w.s.Services, g)
}

func (w *world) answers() string {
	var all []string
	for _, g := range w.s.Services {
		all = append(all, g.Name+"="+strings.Join(g.Status.Answers, ","))
	}
	return strings.Join(all, " ")
}

func TestAMaintenanceDrainsACenterAndItsEndRestoresIt(t *testing.T) {
	w := maintenanceWorld(t, "ledger", "other")
	elsewhere := w.dbOf("other")
	elsewhere.Status.Primary, elsewhere.Status.SyncSet, elsewhere.Status.SyncTarget = "north-2", []string{"north-2"}, nil
	w.addName("web", v1alpha1.AllHealthy, "north-1", "north-2")
	w.addName("batch", v1alpha1.ActiveOnly, "north-1", "south-1")
	w.addName("local", v1alpha1.AllHealthy, "north-1")
	w.beat(5)
	before := w.answers()

	w.startMaintenance("works", "north-1")
	run := w.until("works", v1alpha1.RunDrained)
	if !run.SafeToPowerOff() || w.dbOf("ledger").Status.Primary != "north-2" || w.answers() != "web=north-2 batch=south-1 local=north-1" {
		t.Fatalf("drained with the primary in %s and the names %s: %+v", w.dbOf("ledger").Status.Primary, w.answers(), run.Status)
	}
	if waited := snapshot.FindStep(&run.Status, snapshot.StepExpireNames, ""); waited.FinishedAt.Sub(waited.StartedAt.Time) < 3*time.Second {
		t.Errorf("the run did not wait for the TTL: %+v", waited)
	}
	if warnings := run.Status.Maintenance.Warnings; len(warnings) != 1 || warnings[0].Object != "GlobalService pay/local" {
		t.Errorf("want a warning for the name without another endpoint: %+v", warnings)
	}

	w.beat(700, "north-1")
	w.endMaintenance()
	w.beat(20, "north-1")
	w.wantBlocker("Cluster north-1", "power it on")
	w.until("works", v1alpha1.RunCompleted)
	if w.dbOf("ledger").Status.Primary != "north-1" || w.dbOf("other").Status.Primary != "north-2" || w.answers() != before {
		t.Errorf("ledger is in %s, other in %s, and the names are %s", w.dbOf("ledger").Status.Primary, w.dbOf("other").Status.Primary, w.answers())
	}
	if by := w.s.FindRun("works.switch-back").Spec.Requester; by != "bob" || len(w.turn().Maintenance) > 0 {
		t.Errorf("%s has requested the way back; conditions %v", by, w.turn().Maintenance)
	}
}

func TestAMaintenanceWaitsUntilTheRemoteReplicaStandsIn(t *testing.T) {
	w := newPlanWorld(t)
	w.answer = inOrder
	w.add("ledger")
	w.startMaintenance("works", "north-1")
	w.until("works", v1alpha1.RunDrained)
	if st := w.db().Status; !slices.Equal(st.SyncSet, []string{"north-2", "south-1"}) || !slices.Equal(st.SyncTarget, []string{"south-1"}) {
		t.Errorf("drained with the sync set %v and the target %v", st.SyncSet, st.SyncTarget)
	}
	w.endMaintenance()
	w.until("works", v1alpha1.RunCompleted)
	if st := w.db().Status; !slices.Equal(st.SyncSet, []string{"north-1", "north-2"}) {
		t.Errorf("restored with the sync set %v", st.SyncSet)
	}
}

func TestAMaintenanceSurvivesTheLossOfEachWrite(t *testing.T) {
	for lost, writes := 1, 1; lost <= writes; lost++ {
		w := maintenanceWorld(t, "ledger")
		writes = 0
		w.drop = func(string) bool {
			if writes++; writes != lost {
				return false
			}
			w.det, w.s.Results = Detection{}, map[string]Result{} // the next leader has no memory
			return true
		}
		w.startMaintenance("works", "north-1")
		w.until("works", v1alpha1.RunDrained)
		w.endMaintenance()
		w.until("works", v1alpha1.RunCompleted)
		if st := w.dbOf("ledger").Status; st.Primary != "north-1" || st.Epoch != 3 {
			t.Fatalf("without write %d the primary is %s at epoch %d, want two switchovers", lost, st.Primary, st.Epoch)
		}
	}
}

func TestASecondMaintenanceIsRefused(t *testing.T) {
	w := maintenanceWorld(t, "ledger")
	w.startMaintenance("works", "north-1")
	w.startMaintenance("second", "south-1")
	w.startMaintenance("again", "north-1")
	w.until("works", v1alpha1.RunDrained)
	if st := w.s.FindRun("second").Status; st.Reason != ReasonOtherRun || !strings.Contains(st.Message, "tripodctl maintenance end north-1") {
		t.Errorf("another center: %s %s", st.Reason, st.Message)
	}
	if st := w.s.FindRun("again").Status; st.Reason != v1alpha1.ReasonSameOrder {
		t.Errorf("the same center: %s %s", st.Reason, st.Message)
	}
}

func TestAMaintenanceCanBeEndedAtEveryTurn(t *testing.T) {
	for turns, drained := 0, false; !drained; turns++ {
		w := maintenanceWorld(t, "ledger", "other")
		w.startMaintenance("works", "north-1")
		w.beat(turns)
		drained = w.s.FindRun("works").SafeToPowerOff()
		w.endMaintenance()
		w.until("works", v1alpha1.RunCompleted)
		w.beat(10)
		for _, d := range w.s.Datasets {
			if d.Status.Primary != "north-1" || d.Status.Phase != v1alpha1.DatasetSteady {
				t.Fatalf("ended after %d turns, %s is %s in %s", turns, d.Name, d.Status.Phase, d.Status.Primary)
			}
		}
	}
}

func TestAnAbortedMaintenanceLeavesThePrimariesWhereTheyAre(t *testing.T) {
	w := maintenanceWorld(t, "ledger")
	w.startMaintenance("works", "north-1")
	w.until("works", v1alpha1.RunDrained)
	w.say("works", v1alpha1.StepAbort, v1alpha1.DecisionReject, "ann")
	run := w.until("works", v1alpha1.RunAborted)
	if w.beat(20); run.SafeToPowerOff() || w.dbOf("ledger").Status.Primary != "north-2" || len(w.turn().Maintenance) > 0 {
		t.Errorf("the primary is in %s: %+v", w.dbOf("ledger").Status.Primary, run.Status)
	}
}

func TestAMaintenanceNamesWhatPreventsThePowerOff(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*world)
		words  []string
	}{
		"a dataset without an application": {func(w *world) { w.s.Applications = nil }, []string{"Dataset pay/ledger-db", "no Application"}},
		"a dataset without another replica": {func(w *world) {
			d := w.dbOf("ledger")
			d.Spec.Members, d.Status.SyncSet, d.Status.SyncTarget = d.Spec.Members[:1], []string{"north-1"}, nil
		}, []string{"no replica elsewhere", "kubectl -n pay edit dataset ledger-db"}},
		"a ZeroLoss dataset with two replicas": {func(w *world) {
			d := w.dbOf("ledger")
			d.Spec.Members, d.Status.SyncSet, d.Status.SyncTarget = []v1alpha1.DatasetMember{{Cluster: "north-1"}, {Cluster: "north-2"}},
				d.Status.SyncSet[:2], []string{"north-2"}
		}, []string{"Dataset pay/ledger-db", "could temporarily replace", "MaxAvailability"}},
		"a dataset that refuses a stand-in": {func(w *world) {
			d := w.dbOf("ledger")
			d.Spec.StandIn, d.Spec.Members[0].Link, d.Spec.Members[2].Link = v1alpha1.StandInNever, v1alpha1.LinkSynchronous, v1alpha1.LinkAsynchronous
		}, []string{"Dataset pay/ledger-db", "spec.standIn"}},
		"a switchover that needs an approval": {func(w *world) { w.app().Spec.Failover.WithinRegion = v1alpha1.FailoverApproval },
			[]string{"tripodctl approve works.switch-over"}},
		"a hub member that is down elsewhere": {func(w *world) {
			w.s.Fleet.Voters = []HubVoter{{Name: "hub-north-1", Center: "north-1", Leader: false},
				{Name: "hub-north-2", Center: "north-2", Leader: true}, {Name: "hub-south-1", Center: "south-1", Leader: false}}
			w.powerOff("south-1")
		}, []string{"quorum", "tripodctl hub status"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := maintenanceWorld(t, "ledger")
			tc.change(w)
			w.startMaintenance("works", "north-1")
			w.beat(100)
			w.wantBlocker(tc.words...)
		})
	}
}

func TestAStandbyApplicationInTwoClustersNeedsNoStandIn(t *testing.T) {
	w := maintenanceWorld(t, "shop")
	d := w.dbOf("shop")
	d.Spec.Driver, d.Spec.Members = v1alpha1.DriverPlace, []v1alpha1.DatasetMember{{Cluster: "north-1"}, {Cluster: "north-2"}}
	d.Status.SyncSet, d.Status.SyncTarget = []string{"north-1", "north-2"}, []string{"north-2"}
	w.startMaintenance("works", "north-2")
	w.until("works", v1alpha1.RunDrained)
}

func TestTheLeadershipLeavesAfterThePrimaries(t *testing.T) {
	w := maintenanceWorld(t, "ledger")
	w.s.Fleet.Voters = []HubVoter{{Name: "hub-north-1", Center: "north-1", Leader: true}, {Name: "hub-north-2", Center: "north-2", Leader: false},
		{Name: "hub-south-1", Center: "south-1", Leader: false}}
	w.startMaintenance("works", "north-1")
	transfer := ""
	for range 100 {
		if transfer = w.turn().TransferLeadership; transfer != "" && w.dbOf("ledger").Status.Primary == "north-1" {
			t.Fatal("the leadership moves before the switchover")
		}
		w.beat(1)
	}
	if w.wantBlocker("leadership"); transfer != "hub-north-2" {
		t.Fatalf("the leadership goes to %q", transfer)
	}
	w.s.Fleet.Voters[0].Leader, w.s.Fleet.Voters[1].Leader = false, true
	w.until("works", v1alpha1.RunDrained)

	w.powerOff("south-1")
	w.beat(2)
	w.wantBlocker("quorum")
}

func TestNamesMoveAfterTheAddedReplicasRunAndBeforeTheOldOnesStop(t *testing.T) {
	w := maintenanceWorld(t)
	w.addName("web", v1alpha1.AllHealthy, "north-1", "north-2")
	p := &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "web"}}
	p.Spec.Replicas.Strategy, w.s.Placements = v1alpha1.StrategyDivide, []*v1alpha1.Placement{p}
	p.Status.Templates, p.Status.Decisions = 1, []v1alpha1.PlacementDecision{{Cluster: "north-1"}, {Cluster: "north-2"}}
	// reschedule plays the placement controller, and lets the run go as far as it can.
	reschedule := func(stage v1alpha1.MaintenanceStage, inside, outside int32, names string) {
		t.Helper()
		if got := w.turn().Maintenance["north-1"].Reason; got != string(stage) {
			t.Fatalf("the stage is %q, want %s", got, stage)
		}
		p.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionMaintenance, Status: metav1.ConditionTrue, Reason: string(stage)}}
		p.Status.Clusters = []v1alpha1.PlacementClusterStatus{{Cluster: "north-1", Healthy: inside}, {Cluster: "north-2", Healthy: outside}}
		if w.beat(50); w.answers() != names {
			t.Fatalf("in stage %s the names are %s, want %s", stage, w.answers(), names)
		}
	}
	w.startMaintenance("works", "north-1")
	w.beat(5)
	reschedule(v1alpha1.MaintenanceDraining, 1, 0, "web=north-1,north-2")
	w.wantBlocker("Placement pay/web", "north-2")
	reschedule(v1alpha1.MaintenanceDraining, 1, 1, "web=north-2")
	w.wantBlocker("Placement pay/web", "to reschedule its workloads")
	reschedule(v1alpha1.MaintenanceStoppingWorkloads, 1, 1, "web=north-2")
	w.until("works", v1alpha1.RunDrained)
	w.endMaintenance()
	w.beat(5)
	reschedule(v1alpha1.MaintenanceRestoring, 0, 1, "web=north-2")
	reschedule(v1alpha1.MaintenanceRestoring, 1, 1, "web=north-1,north-2")
}

func TestAnExpectedSilenceDoesNotDelayTheFailoverOfARealLoss(t *testing.T) {
	w := maintenanceWorld(t, "ledger")
	w.app().Spec.Failover.AcrossRegions = v1alpha1.FailoverAutomatic
	w.startMaintenance("works", "north-1")
	w.until("works", v1alpha1.RunDrained)
	w.powerOff("north-1")
	w.beat(20, "north-1")
	w.beat(65, "north-1", "north-2")
	if st := w.dbOf("ledger").Status; st.Primary != "south-1" || st.Phase != v1alpha1.DatasetSteady {
		t.Errorf("the primary is %s in %s: %+v", st.Phase, st.Primary, w.det)
	}
}

func TestASilenceBeforeTheCenterIsDrainedIsALoss(t *testing.T) {
	w := maintenanceWorld(t, "ledger")
	w.answer = unanswered(VerbCatchUp)
	w.startMaintenance("works", "north-1")
	w.beat(2)
	w.beat(60, "north-1", "south-1")
	if w.det.Breaker == "" {
		t.Errorf("the breaker is closed: %+v", w.det)
	}
}

func TestAClusterUnderMaintenanceIsTheLastTarget(t *testing.T) {
	for name, tc := range map[string]struct {
		syncSet  []string
		want     string
		approval bool
	}{
		"another standby is in the sync set": {[]string{"north-1", "north-2", "south-1"}, "south-1", false},
		"it alone has every write":           {[]string{"north-1", "north-2"}, "north-2", false},
		"no standby has every write":         {[]string{"north-1"}, "south-1", true},
	} {
		w := maintenanceWorld(t, "ledger")
		w.app().Spec.Failover.AcrossRegions = v1alpha1.FailoverAutomatic
		w.s.Fleet.Clusters[1].Maintenance, w.db().Status.SyncSet = true, tc.syncSet
		if target, why := Choose(&w.s, w.det, w.app(), w.s.Datasets); target.Cluster != tc.want || (target.NeedsApproval != "") != tc.approval {
			t.Errorf("%s: %+v %s", name, target, why)
		}
	}
}

func TestNoFailbackGoesToAClusterUnderMaintenance(t *testing.T) {
	w := leftAway(t, nil, "ledger")
	w.s.Fleet.Clusters[0].Maintenance = true
	w.start("home", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionFailback, Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "ledger"}})
	if st := w.until("home", v1alpha1.RunAborted).Status; !strings.Contains(st.Message, "north-1 is under maintenance") {
		t.Errorf("%s %s", st.Reason, st.Message)
	}
}
