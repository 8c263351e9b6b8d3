package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/region"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// declareNorthLost creates the run "loss" as the hub does, with ann's signature and those of others.
func (w *world) declareNorthLost(plan string, others ...string) *v1alpha1.RegionLoss {
	w.poweredOff = north
	site, stoppedAt := v1alpha1.Place{Region: "north"}, w.s.Now.Add(-time.Minute)
	loss := &v1alpha1.RegionLoss{Region: "north", StoppedClusters: north, DeclaredBy: "ann", DeclaredAt: metav1.NewMicroTime(w.s.Now),
		StoppedAt: metav1.NewMicroTime(stoppedAt), Datasets: region.Losses(&w.s, region.Outage{Region: "north", StoppedAt: stoppedAt})}
	w.start("loss", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionEvacuate, From: site, To: site, Plan: plan, RegionLoss: loss})
	for _, name := range append(others, "ann") {
		w.sign(name)
	}
	return loss
}

func (w *world) sign(name string) {
	w.say("loss", v1alpha1.StepConfirmLoss, v1alpha1.DecisionApprove, name)
}

func (w *world) wantNoPromotion(why string, silent ...string) {
	w.t.Helper()
	if w.beat(200, silent...); w.count(VerbPromote) != 0 {
		w.t.Fatalf("a replica was promoted %s", why)
	}
}

func (w *world) changeReplica(app, cluster string, change func(*Observed)) {
	key := Copy{Dataset: snapshot.Key(w.dbOf(app)), Cluster: cluster}
	o := w.s.Observed[key]
	change(&o)
	w.s.Observed[key] = o
}

func TestOneStatementRecoversEveryApplicationInWaves(t *testing.T) {
	w := recoveredHub(t, "a", "b", "c")
	w.s.Applications[1].Spec.Failover.AcrossRegions = v1alpha1.FailoverManual
	w.writePlan("bank", v1alpha1.RecoveryPlanSpec{Waves: []v1alpha1.PlanWave{
		{Name: "first", Applications: named("c")}, {Name: "second", Applications: named("b")}, {Name: "third", Applications: named("a")}}})
	w.declareNorthLost("bank")
	w.wantNoPromotion("with one signature", north...)
	w.sign("ben")
	if w.until("loss", v1alpha1.RunDrained, north...); w.moved() != "c b a" {
		t.Errorf("the order is %q", w.moved())
	}
	for _, d := range w.s.Datasets {
		if st := d.Status; st.Primary != "south-1" || st.FenceProof != v1alpha1.FenceAttested || !st.StandbyWaiver.InEffect() || slices.Contains(st.LosslessEpochs, st.Epoch) {
			t.Errorf("dataset %s: %+v", d.Name, st)
		}
	}
	w.beat(100, north...)
	for range 100 {
		if w.pass(time.Second, north...); len(w.turn().Runs) > 0 {
			t.Fatal("the run writes while it waits for the region")
		}
	}
}

func TestAPlanGetsItsApproversAfterAStatement(t *testing.T) {
	w := recoveredHub(t, "a")
	plan := v1alpha1.RecoveryPlanSpec{}
	plan.Approvals.Required = 2
	w.writePlan("bank", plan)
	w.declareNorthLost("bank", "ben")
	if w.wantNoPromotion("with one of two approvals", north...); !w.s.FindRun("loss").WaitsForPerson() {
		t.Error("the run does not say that it waits for a person")
	}
	w.sign("cleo")
	w.until("loss", v1alpha1.RunDrained, north...)
}

func TestAHeartbeatEndsTheAttestationOfAStatement(t *testing.T) {
	w := recoveredHub(t, "a")
	w.declareNorthLost("", "ben")
	w.pass(time.Second)
	w.pass(time.Minute, north...)
	w.wantNoPromotion("on a statement that a heartbeat has disproved", north...)
}

func TestAStatementReplacesTheRunsThatWait(t *testing.T) {
	w := recoveredHub(t, "a", "b")
	w.awaitAttestations()
	w.declareNorthLost("", "ben")
	if w.until("loss", v1alpha1.RunDrained, north...); w.dbOf("a").Status.Primary != "south-1" || w.dbOf("b").Status.Phase != v1alpha1.DatasetSteady {
		t.Errorf("the datasets are %+v and %+v", w.dbOf("a").Status, w.dbOf("b").Status)
	}
}

func TestAnUnrecoverableApplicationIsNamedAndHoldsUpNoOther(t *testing.T) {
	w := recoveredHub(t, "a", "b")
	w.changeReplica("a", "south-1", func(o *Observed) { o.Copy, o.State = v1alpha1.CopyPartial, v1alpha1.StateCatchingUp })
	w.declareNorthLost("", "ben")
	warning := w.until("loss", v1alpha1.RunDrained, north...).Status.Maintenance.Warnings[0]
	if w.moved() != "b" || warning.Object != "Dataset pay/a-db" || !strings.Contains(warning.Message, "incomplete") {
		t.Errorf("%q has moved, and the warning is %+v", w.moved(), warning)
	}
}

func TestAStatementSurvivesAnEpochThatTheHubMemberMissed(t *testing.T) {
	w := recoveredHub(t, "a")
	w.changeReplica("a", "south-1", func(o *Observed) { o.Epoch = 4 })
	w.declareNorthLost("", "ben")
	if w.until("loss", v1alpha1.RunDrained, north...); w.dbOf("a").Status.Epoch <= 4 {
		t.Errorf("the new primary has epoch %d, which its replica would refuse", w.dbOf("a").Status.Epoch)
	}
}

func TestAStatementRestoresTheNewestBackupOutsideTheRegion(t *testing.T) {
	w := shelvedWorld(t)
	w.s.Fleet.Members = w.s.Fleet.Members[2:]
	w.pass(time.Minute, north...)
	w.s.Policies[0].Status.Stores[0].AvailableIn = nil
	if shown := w.declareNorthLost("", "ben").Datasets[0].Seconds; shown == nil || *shown < 3600 || *shown > 3605 {
		t.Fatalf("the statement does not show the backup's age: %+v", w.s.FindRun("loss").Spec.RegionLoss.Datasets)
	}
	if w.until("loss.fail-over", v1alpha1.RunCompleted, north...); !slices.Equal(w.restores(), []string{"far in south-1"}) {
		t.Errorf("the restored backups are %v", w.restores())
	}
}

func TestZeroLossReturnsWithTheRegion(t *testing.T) {
	w := recoveredHub(t, "a")
	w.declareNorthLost("", "ben")
	w.until("loss", v1alpha1.RunDrained, north...)
	if w.beat(100, north...); w.dbOf("a").EffectiveProtection() == v1alpha1.ZeroLoss {
		t.Fatal("the primary waits for a standby in the lost region")
	}
	w.poweredOff = nil
	w.beat(200)

	if d := w.dbOf("a"); d.EffectiveProtection() != v1alpha1.ZeroLoss || len(d.Status.SyncSet) < 2 || d.Status.Primary != "south-1" {
		t.Errorf("with its standbys back, the dataset is %+v", d.Status)
	}
}

func TestAReturnThatExceedsItsPauseLimitOffersALongerOne(t *testing.T) {
	w := recoveredHub(t, "a")
	w.declareNorthLost("", "ben")
	w.until("loss", v1alpha1.RunDrained, north...)
	w.poweredOff = nil
	w.beat(200)

	w.answer = func(c Command) (Result, bool) {
		result, answered := inOrder(c)
		if c.Verb == VerbCatchUp && c.Run != "longer" {
			result.PositionBytes--
		}
		return result, answered
	}
	w.say("loss", v1alpha1.StepEnd, v1alpha1.DecisionApprove, "bob")
	w.until("loss.switch-back", v1alpha1.RunAwaitingApproval)
	w.say("loss.switch-back", v1alpha1.StepApprove, v1alpha1.DecisionApprove, "ann")
	back := w.until("loss.switch-back", v1alpha1.RunPaused).Status.Applications[0]
	if back.Reason != ReasonPauseLimit || !strings.Contains(back.Message, "tripodctl switchover pay/a --to north-1 --pause-limit 20s") {
		t.Fatalf("the application's switch back is %+v", back)
	}

	w.start("longer", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionSwitchover, Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "a"},
		From: v1alpha1.Place{Cluster: "south-1"}, To: v1alpha1.Place{Cluster: "north-1"}, PauseLimitSeconds: 20})
	w.until("longer", v1alpha1.RunAwaitingApproval)
	w.say("longer", v1alpha1.StepApprove, v1alpha1.DecisionApprove, "ben")
	if w.until("loss", v1alpha1.RunCompleted); w.dbOf("a").Status.Primary != "north-1" {
		t.Errorf("after the return, the dataset is %+v", w.dbOf("a").Status)
	}
}

func TestTheRisksOfLosingARegion(t *testing.T) {
	for want, change := range map[string]func(*world, region.Operators){
		"":             func(*world, region.Operators) {},
		"OperatorKeys": func(_ *world, operators region.Operators) { delete(operators, "ben") },
		"HubMember":    func(w *world, _ region.Operators) { w.s.Fleet.Members = w.s.Fleet.Members[:2] },
		"Replica":      func(w *world, _ region.Operators) { w.dbOf("a").Spec.Members = w.dbOf("a").Spec.Members[:2] },
		"Lag":          func(w *world, _ region.Operators) { w.s.Applications[0].Spec.Objectives.RPOSeconds = new(int32(5)) },
		"OnlyInRegion": func(w *world, _ region.Operators) { w.addName("portal", "", north...) },
		"Images": func(w *world, _ region.Operators) {
			w.s.Applications[0].Status.Preflight = []v1alpha1.PreflightCheck{{Check: "Images", Target: "south-1", Result: v1alpha1.PreflightFailed}}
		},
		"Capacity": func(w *world, _ region.Operators) {
			var verdict v1alpha1.LossCapacity
			verdict.Loss, verdict.Verdict = "region/north", v1alpha1.CapacityDoesNotFit
			w.s.LossCapacity = map[string][]v1alpha1.LossCapacity{"south-1": {verdict}}
		},
	} {
		w, operators := newPlanWorld(t), region.Operators{"ann": nil, "ben": nil}
		w.add("a")
		w.beat(3)
		w.s.Fleet.Voters = []HubVoter{{Name: w.s.Fleet.Members[2].Name, Region: "south"}}
		change(w, operators)
		var got string
		risks := region.Risks(&w.s, "north", operators)
		for _, risk := range risks {
			got += risk.Check
		}
		if got != want {
			t.Errorf("the risks are %+v, want %q", risks, want)
		}
	}
}

func TestASouthernPrimaryCanLoseWritesOnlyAfterItsLease(t *testing.T) {
	w := recoveredHub(t, "a")
	w.dbOf("a").Status.Primary = "south-1"
	lease := 2 * w.s.Config.Suspect
	for cutFor, want := range map[time.Duration]int64{time.Second: 0, lease: 1, lease + time.Minute: 61} {
		outage := region.Outage{Region: "north", StoppedAt: w.s.Now, CurrentAt: w.s.Now.Add(-cutFor), HeartbeatDelay: time.Second}
		if got := *region.Losses(&w.s, outage)[0].Seconds; got != want {
			t.Errorf("after a cut of %v, the loss is %d s, want %d s", cutFor, got, want)
		}
	}
}

func TestTheSwitchBackWaitsUntilOneApprovalCanCoverIt(t *testing.T) {
	w := maintenanceWorld(t, "a")
	w.startMaintenance("works", "north-1")
	w.until("works", v1alpha1.RunDrained)
	w.changeReplica("a", "north-1", func(o *Observed) { o.Copy = v1alpha1.CopyPartial })
	w.endMaintenance()
	w.beat(30)
	w.wantBlocker("pay/a", "cannot switch back yet", "incomplete")
}

func TestAnEvacuationTakesTheVotesAfterTheLeadership(t *testing.T) {
	w, site := maintenanceWorld(t, "a"), v1alpha1.Place{Region: "north"}
	w.s.Applications[0].Spec.Failover.AcrossRegions = v1alpha1.FailoverAutomatic
	for i, m := range w.s.Fleet.Members {
		w.s.Fleet.Voters = append(w.s.Fleet.Voters, HubVoter{Name: m.Name, Center: m.Center, Region: m.Center[:5], Leader: i == 0})
	}
	w.start("works", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionEvacuate, From: site, To: site})
	w.beat(100)
	if w.wantBlocker("leadership"); w.turn().DemoteMember != "" {
		t.Fatal("a member loses its vote while the north leads")
	}
	w.s.Fleet.Voters[0].Leader, w.s.Fleet.Voters[2].Leader = false, true
	for range 2 {
		w.beat(20)
		if w.wantBlocker("voting member"); w.turn().DemoteMember != w.s.Fleet.Voters[0].Name {
			t.Fatalf("member %s keeps its vote", w.s.Fleet.Voters[0].Name)
		}
		w.s.Fleet.Voters = w.s.Fleet.Voters[1:]
	}
	if run := w.until("works", v1alpha1.RunDrained); !run.SafeToPowerOff() || !slices.Equal(w.dbOf("a").Status.SyncSet, []string{"south-1"}) {
		t.Errorf("the evacuation ends with %+v", w.dbOf("a").Status)
	}
}
