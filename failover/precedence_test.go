package failover

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestWhatHasChangedNothingGivesWayToALoss(t *testing.T) {
	for name, tc := range map[string]struct {
		action   v1alpha1.Action
		to, hook string
		paused   bool
	}{
		"a failover that waits for an approval":  {v1alpha1.ActionFailover, "south-1", "", false},
		"a failover to a misspelt cluster":       {v1alpha1.ActionFailover, "nroth-2", "", false},
		"a failover that waits for its hook":     {v1alpha1.ActionFailover, "north-2", "hangs", false},
		"a failover that its hook has stopped":   {v1alpha1.ActionFailover, "north-2", "fails", false},
		"a switchover that a person has paused":  {v1alpha1.ActionSwitchover, "north-2", "hangs", true},
		"a switchover that its hook has stopped": {v1alpha1.ActionSwitchover, "north-2", "fails", false},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDay(t)
			d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: tc.hook, At: "BeforeRun"})
			d.move("order", tc.action, tc.to, "city")
			d.play(time.Second)
			if tc.paused {
				d.word("order", v1alpha1.StepPause, v1alpha1.DecisionReject)
			}
			d.blackout("north-1")
			d.wantAt("ledger", "north-2")
			d.wantRun("order", v1alpha1.RunAborted, ReasonSourceLost, "north-1")
		})
	}
}

func TestAnOrderStaysWhereTheEngineHasNoAnswer(t *testing.T) {
	d := newDay(t)
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverManual
	d.move("order", v1alpha1.ActionFailover, "south-1", "")
	d.blackout("north-1")
	d.wantRun("order", v1alpha1.RunAwaitingApproval, ReasonApproval, "tripodctl approve order")
}

func TestALastHookThatFailsIsToldAndHoldsUpNothing(t *testing.T) {
	for _, at := range []v1alpha1.HookPoint{"AfterVerify", "AfterRun", "AfterPlan"} {
		d := newDay(t)
		d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: at})
		d.evacuate("out", v1alpha1.ActionSwitchover, "city")
		d.play(4 * time.Second)
		d.wantRun(d.calls[0].Run.Name, v1alpha1.RunCompleted, ReasonHookFailed, "the primary has moved, but hook fails")
	}
}

func TestLaterStepsHoldBackNeitherProtectionNorTheNextLoss(t *testing.T) {
	for _, at := range []v1alpha1.HookPoint{"AfterPromote", "BeforeRoute", "AfterRoute", "BeforeVerify", "AfterVerify", "AfterRun"} {
		for _, hook := range []string{"hangs", "fails"} {
			t.Run(string(at)+" "+hook, func(t *testing.T) {
				d := newDay(t)
				d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: hook, At: at})
				d.move("order", v1alpha1.ActionFailover, "north-2", "city")
				for range 30 {
					d.play(100 * time.Millisecond)
					st := d.db().Status
					if meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionProtected) && (st.Phase != v1alpha1.DatasetSteady || len(st.SyncSet) < 2) {
						d.failf("Protected in phase %s with the sync set %v", st.Phase, st.SyncSet)
					}
				}
				d.wantAt("ledger", "north-2")
				if held := at == "AfterPromote" || at == "BeforeRoute"; held != (d.name().Status.Active[0] == "north-1") || !snapshot.InSyncSet(d.db(), "north-1") {
					d.failf("the name leads to %v, the sync set is %v", d.name().Status.Active, d.db().Status.SyncSet)
				}
				d.blackout("north-2")
				d.wantAt("ledger", "north-1")
			})
		}
	}
}

func TestAPromotionThatIsProvenInAPauseIsCommitted(t *testing.T) {
	d := newDay(t)
	d.answer = func(c Command) (Result, bool) { return Result{Outcome: Done}, c.Verb != VerbPromote }
	d.move("order", v1alpha1.ActionFailover, "north-2", "")
	d.play(time.Second)
	d.word("order", v1alpha1.StepPause, v1alpha1.DecisionReject)
	d.s.Results[d.sent[len(d.sent)-1].ID] = Result{Outcome: Done}
	d.play(time.Second)
	d.wantAt("ledger", "north-2")
	d.wantRun("order", v1alpha1.RunPaused, ReasonPausedByPerson, "")
}

func TestTheLastHookOfADependencyHoldsUpNoLoss(t *testing.T) {
	d := newDay(t)
	d.add("shop", "ledger")
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "AfterRun"})
	d.move("order", v1alpha1.ActionFailover, "north-2", "city")
	d.play(2 * time.Second)
	d.blackout("north-1")
	d.wantAt("shop", "north-2")
}

func TestANameOfAllHealthyClustersFollowsALossWhileARunWaits(t *testing.T) {
	d := newDay(t)
	d.name().Spec.Mode = v1alpha1.AllHealthy
	d.play(time.Second)
	d.move("order", v1alpha1.ActionFailover, "nroth-2", "")
	d.blackout("south-1")
	if got := d.name().Status.Active; !slices.Equal(got, []string{"north-1", "north-2"}) {
		t.Errorf("the name leads to %v", got)
	}
}

func TestAnOrderedFailoverTakesThePlaceOfARunThatHasChangedNothing(t *testing.T) {
	for name, order := range map[string]func(*day){
		"of the application": func(d *day) { d.move("order", v1alpha1.ActionFailover, "", "") },
		"naming the run": func(d *day) {
			d.move("order", v1alpha1.ActionFailover, "", "").Spec.InsteadOf = "city.north-1.1.1.pay.ledger"
		},
		"of the center": func(d *day) { d.evacuate("order", v1alpha1.ActionFailover, "") },
	} {
		t.Run(name, func(t *testing.T) {
			d := newDay(t)
			d.add("shop", "ledger")
			d.runbook(v1alpha1.PlanAutomatic, v1alpha1.PlanHook{Name: "fails", At: "BeforeRun", Applications: new(named("ledger"))})
			d.blackout("north-1")
			d.wantRun("city.north-1.1.1.pay.ledger", v1alpha1.RunPaused, ReasonHookFailed, "tripodctl failover pay/ledger")
			order(d)
			d.play(5 * time.Second)
			d.wantRun("city.north-1.1.1.pay.ledger", v1alpha1.RunAborted, ReasonReplaced, "run order")
			d.wantAt("ledger", "north-2")
			d.wantAt("shop", "north-2")
			d.wantRun("city.north-1.1", v1alpha1.RunCompleted, "", "2 of 2")
		})
	}
}

func TestAnOrderThatTakesARunsPlaceNeedsItsApproval(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanAutomatic, v1alpha1.PlanHook{Name: "fails", At: "BeforeRun"})
	d.blackout("north-1")
	d.move("misspelt", v1alpha1.ActionFailover, "suoth-1", "")
	d.play(time.Second)
	d.wantRun("city.north-1.1.1.pay.ledger", v1alpha1.RunPaused, ReasonHookFailed, "")
	d.move("order", v1alpha1.ActionFailover, "south-1", "")
	d.play(3 * time.Second)
	d.wantRun("order", v1alpha1.RunAwaitingApproval, ReasonApproval, "not a synchronous standby")
}

func TestAFailoverBesideARunThatHasChangedSomethingNamesIt(t *testing.T) {
	for _, at := range []v1alpha1.HookPoint{"BeforePromote", "AfterPromote"} {
		t.Run(string(at), func(t *testing.T) {
			d := newDay(t)
			d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: at})
			d.move("first", v1alpha1.ActionFailover, "north-2", "city")
			d.play(3 * time.Second)
			d.move("second", v1alpha1.ActionFailover, "north-1", "")
			d.play(time.Second)
			d.wantRun("second", v1alpha1.RunAborted, ReasonOtherRun, "--instead-of first")
			d.move("third", v1alpha1.ActionFailover, "north-1", "").Spec.InsteadOf = "first"
			d.play(time.Second)
			d.word("third", "", v1alpha1.DecisionApprove)
			d.play(2 * time.Second)
			d.wantRun("third", v1alpha1.RunCompleted, "", "")
			d.wantAt("ledger", "north-1")
		})
	}
}

func TestASecondMoveIsRefusedAndNotQueued(t *testing.T) {
	for _, action := range []v1alpha1.Action{v1alpha1.ActionSwitchover, v1alpha1.ActionFailover} {
		for turns := range 4 {
			d := newDay(t)
			d.move("there", action, "north-2", "")
			d.play(time.Duration(turns) * 100 * time.Millisecond)
			d.move("again", action, "north-2", "").Spec.From.Cluster = "north-1"
			d.move("back", action, "north-1", "").Spec.From.Cluster = "north-2"
			d.play(5 * time.Second)
			d.wantAt("ledger", "north-2")
			d.wantRun("there", v1alpha1.RunCompleted, "", "")
			d.wantRun("again", v1alpha1.RunAborted, v1alpha1.ReasonSameOrder, "run there")
			d.wantRun("back", v1alpha1.RunAborted, ReasonOtherRun, "run there")
		}
	}
}

func TestAPlanThatIsOrderedTwiceIsOneOrder(t *testing.T) {
	for turns := range 7 {
		d := newDay(t)
		d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "notice", At: "BeforePlan"})
		d.evacuate("once", v1alpha1.ActionSwitchover, "city")
		d.play(time.Duration(turns) * 100 * time.Millisecond)
		d.evacuate("again", v1alpha1.ActionSwitchover, "city")
		d.play(5 * time.Second)
		d.wantRun("again", v1alpha1.RunAborted, v1alpha1.ReasonSameOrder, "run once")
		if d.wantRun("once", v1alpha1.RunCompleted, "", ""); len(d.calls) != 1 {
			d.failf("%d notices", len(d.calls))
		}
	}
}

func TestAWaveWaitsForTheRunOfAnotherOrder(t *testing.T) {
	d := newDay(t)
	d.add("shop")
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "BeforePromote", Applications: new(named("ledger"))})
	d.s.Plans[0].Spec.Waves = []v1alpha1.PlanWave{{Name: "early", Applications: named("ledger")}}
	d.move("alone", v1alpha1.ActionFailover, "north-2", "city")
	d.evacuate("out", v1alpha1.ActionSwitchover, "city")
	d.play(5 * time.Second)
	d.wantAt("shop", "north-1")
	d.play(planning.RunTimeout)
	d.wantAt("shop", "north-2")
}

func TestMistakesInDependenciesHoldUpNobodyElse(t *testing.T) {
	d := newDay(t)
	d.add("x", "y")
	d.add("y", "x")
	d.add("on-x", "x")
	d.add("early", "ledger")
	d.refusing(VerbPromote, "x")
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Waves: []v1alpha1.PlanWave{{Name: "first", Applications: named("early", "x")}}})
	d.evacuate("out", v1alpha1.ActionFailover, "city")
	d.play(6 * time.Second)
	if got := d.moved(); got != "ledger on-x early x y" {
		d.failf("moved %q", got)
	}
	d.wantRun("out", v1alpha1.RunWaves, "", "moved last because of a dependency cycle: pay/x; pay/y")
}

func TestAnAbortEndsARunThatAHookHasStopped(t *testing.T) {
	for _, at := range []v1alpha1.HookPoint{"BeforePlan", "BeforeRun"} {
		d := newDay(t)
		d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: at})
		d.evacuate("out", v1alpha1.ActionSwitchover, "city")
		d.play(time.Second)
		d.word(d.calls[0].Run.Name, v1alpha1.StepAbort, v1alpha1.DecisionReject)
		d.wantRun(d.calls[0].Run.Name, v1alpha1.RunAborted, ReasonAborted, "bob")
	}
}

func TestASecondDrillIsTheSameOrderOrNamesTheFirst(t *testing.T) {
	d := newDay(t)
	d.answer = func(Command) (Result, bool) { return Result{}, false }
	d.move("first", v1alpha1.ActionDrill, "north-2", "")
	d.move("again", v1alpha1.ActionDrill, "north-2", "").Spec.PauseLimitSeconds = 10
	d.move("other", v1alpha1.ActionDrill, "south-1", "")
	d.play(time.Second)
	d.wantRun("again", v1alpha1.RunAborted, v1alpha1.ReasonSameOrder, "run first")
	d.wantRun("other", v1alpha1.RunPending, ReasonOtherRun, "waits for drill first")
}

func TestASourceThatIsLostOnTheWayBackCanBeReplaced(t *testing.T) {
	for _, stalled := range []Verb{VerbFence, VerbPromote} {
		d := newDay(t)
		answer := d.answer
		d.answer = func(c Command) (Result, bool) {
			r, heard := answer(c)
			return r, heard && c.Verb != stalled && c.Verb != VerbPromote
		}
		d.move("out", v1alpha1.ActionSwitchover, "north-2", "")
		d.play(2 * time.Second)
		d.word("out", v1alpha1.StepAbort, v1alpha1.DecisionReject)
		d.answer = answer
		d.blackout("north-1")
		d.wantRun("out.rest", v1alpha1.RunPaused, ReasonTargetLost, "--instead-of out.rest")
		d.move("instead", v1alpha1.ActionFailover, "north-2", "").Spec.InsteadOf = "out.rest"
		d.play(time.Second)
		d.accept("instead")
		d.wantAt("ledger", "north-2")
	}
}

func TestAnApprovalCountsAlthoughAnotherLossyTargetIsBack(t *testing.T) {
	d := newDay(t)
	d.db().Spec.Protection, d.db().Status.SyncSet, d.db().Status.SyncTarget = v1alpha1.Asynchronous, []string{"north-1"}, nil
	d.blackout("north-2")
	d.move("order", v1alpha1.ActionFailover, "", "")
	d.play(time.Second)
	d.blackout()
	d.accept("order")
	d.wantAt("ledger", "south-1")
}

func TestAQuestionIsAskedAgainAfterAPause(t *testing.T) {
	d := newDay(t)
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverApproval
	d.move("one", v1alpha1.ActionFailover, "", "")
	d.evacuate("all", v1alpha1.ActionFailover, "")
	d.play(time.Second)
	for _, run := range []string{"one", "all"} {
		d.word(run, v1alpha1.StepPause, v1alpha1.DecisionReject)
		d.word(run, v1alpha1.StepResume, v1alpha1.DecisionApprove)
		d.wantRun(run, v1alpha1.RunAwaitingApproval, ReasonApproval, "tripodctl approve "+run)
	}
}

func TestADatasetThatNeverFormedIsNeitherAskedAboutNorMoved(t *testing.T) {
	d := newDay(t)
	d.add("podless")
	d.dbOf("podless").Status.Phase = v1alpha1.DatasetPromoting
	d.refusing(VerbPromote, "podless")
	d.evacuate("out", v1alpha1.ActionFailover, "")
	d.play(4 * time.Second)
	d.wantRun("out", v1alpha1.RunCompleted, "",
		"1 of 2 applications were moved. These applications were skipped, because none of their primaries needed to move: pay/podless")
}
