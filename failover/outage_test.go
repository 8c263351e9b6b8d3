package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestANoAnswersOneLoss(t *testing.T) {
	for _, run := range []string{"pay.ledger.2", "city.north-1.1"} {
		for _, step := range []string{"", v1alpha1.StepAbort} {
			t.Run(run+" "+step, func(t *testing.T) {
				d := newDay(t)
				if strings.HasPrefix(run, "city") {
					d.runbook(v1alpha1.PlanAutomatic)
				}
				d.s.Fleet.Clusters[1].Hold = "maintenance"
				d.blackout("north-1")
				d.word(run, step, v1alpha1.DecisionReject)
				d.s.Fleet.Clusters[1].Hold = ""
				lost := d.s.Fleet.Sightings["north-1"]
				d.s.Fleet.Sightings["north-1"] = Sighting{} // a leader that has just started
				d.turn()
				d.s.Fleet.Sightings["north-1"] = lost
				d.blackout("north-1")
				d.wantAt("ledger", "north-1")
				d.wantNotReady("NotActing", "tripodctl failover pay/ledger")
				d.blackout()
				d.blackout("north-1")
				d.wantAt("ledger", "north-2")
			})
		}
	}
}

func TestOneLossIsOneRunOfAPlan(t *testing.T) {
	for _, hook := range []v1alpha1.PlanHook{
		{Name: "hangs", At: "BeforePlan"}, {Name: "fails", At: "BeforePlan"}, {Name: "fails", At: "BeforePlan", OnFailure: v1alpha1.HookAbort},
		{Name: "fails", At: "BeforeWave"}, {Name: "fails", At: "BeforeRun"}, {Name: "fails", At: "BeforeRun", OnFailure: v1alpha1.HookAbort},
	} {
		t.Run(fmt.Sprint(hook.Name, hook.At, hook.OnFailure), func(t *testing.T) {
			d := newDay(t)
			d.runbook(v1alpha1.PlanAutomatic, hook)
			d.blackout("north-1")
			d.s.Plans[0].Spec.Waves = []v1alpha1.PlanWave{{Name: "new"}}
			d.det, d.s.Results = Detection{}, map[string]Result{} // another leader
			d.play(3 * time.Second)
			if d.wantPlanRuns(1); len(d.calls) != 1 {
				d.failf("the hook was called %d times", len(d.calls))
			}
			d.wantAt("ledger", "north-1")
			d.blackout()
			if !Finished(d.s.FindRun("city.north-1.1").Status.Phase) {
				d.failf("the run outlasts its loss")
			}
			d.s.Plans[0].Spec.Hooks = nil
			d.blackout("north-1")
			d.wantPlanRuns(2)
			d.wantAt("ledger", "north-2")
		})
	}
}

func TestTheClustersOfACenterAreOneLoss(t *testing.T) {
	d := newDay(t)
	d.s.Fleet.Clusters = append(d.s.Fleet.Clusters, Cluster{Name: "north-1b", Center: "north-1", Region: "north"})
	d.heard("north-1b")
	d.add("shop")
	shop := d.dbOf("shop")
	shop.Spec.Members[0].Cluster, shop.Status.Primary, shop.Status.SyncSet[0] = "north-1b", "north-1b", "north-1b"
	d.runbook(v1alpha1.PlanAutomatic)
	d.dark = []string{"north-1"}
	d.play(time.Second)
	d.blackout("north-1", "north-1b")
	d.wantPlanRuns(1)
	d.wantRun("city.north-1.1", v1alpha1.RunCompleted, "", "2 of 2")
}

func TestAPlanThatWaitsGivesWayToTheEnginesRunOfIt(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanAutomatic)
	d.start("south", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionFailover, Plan: "city", From: v1alpha1.Place{Region: "north"}})
	d.blackout("north-1")
	d.wantAt("ledger", "north-2")
	d.wantRun("south", v1alpha1.RunAborted, ReasonSourceLost, "city.north-1.1")
}

func TestAnApplicationThatThePlansRunLeftOutKeepsThePlansRules(t *testing.T) {
	d := newDay(t)
	d.add("shop")
	d.runbook(v1alpha1.PlanAutomatic)
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverManual
	d.blackout("north-1")
	d.s.Plans[0].Spec.Safety.MinActiveCenters = 3
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverAutomatic
	d.play(time.Second)
	d.wantPlanRuns(1)
	d.wantRun("pay.ledger.2", v1alpha1.RunAwaitingApproval, ReasonApproval, "minActiveCenters")
}

func TestAQuestionGivesWayToATargetThatNeedsNone(t *testing.T) {
	for _, use := range []v1alpha1.PlanUse{v1alpha1.PlanOrdered, v1alpha1.PlanAutomatic} {
		d := newDay(t)
		d.runbook(use)
		d.dark = []string{"north-2"}
		d.play(70 * time.Second)
		d.blackout("north-2", "north-1")
		if d.run().Status.Reason != ReasonApproval {
			d.failf("nobody is asked about the remote copy")
		}
		d.blackout("north-1")
		d.wantAt("ledger", "north-2")
	}
}
