package failover

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const calledRun = "one.hook.first.1"

// calling orders the shop's plan, which first calls the ledger's plan. That one asks two people.
func calling(t *testing.T) *day {
	d := newDay(t)
	d.add("shop")
	d.writePlan("data",
		v1alpha1.RecoveryPlanSpec{Applications: named("ledger"), Hooks: []v1alpha1.PlanHook{asks}, Approvals: v1alpha1.ApprovalPolicy{Required: 2}})
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Applications: named("shop"),
		Hooks: []v1alpha1.PlanHook{{Name: "first", At: planning.BeforePlan, Plan: &v1alpha1.CallHook{Name: "data"}}}})
	d.evacuate("one", v1alpha1.ActionSwitchover, "city")
	d.play(3 * time.Second)
	d.word(calledRun+".1.pay.ledger", "hook.ask", v1alpha1.DecisionApprove)
	d.play(3 * time.Second)
	d.wantRun("one", v1alpha1.RunWaves, "", "`tripodctl run "+calledRun+"`")
	return d
}

func TestACalledPlanGoesFirstAndFollowsItsCallersPause(t *testing.T) {
	d := calling(t)
	d.word("one", v1alpha1.StepPause, v1alpha1.DecisionReject)
	d.say(calledRun+".1.pay.ledger", "hook.ask", v1alpha1.DecisionApprove, "carl")
	if d.play(3 * time.Second); d.moved() != "" {
		d.failf("%s moved in a pause", d.moved())
	}
	d.word("one", snapshot.StepResume, v1alpha1.DecisionApprove)
	d.play(6 * time.Second)
	if d.wantRun("one", v1alpha1.RunCompleted, "", ""); d.moved() != "ledger shop" {
		d.failf("moved: %s", d.moved())
	}
}

func TestAnAbortReachesTheCalledPlan(t *testing.T) {
	d := calling(t)
	d.word("one", v1alpha1.StepAbort, v1alpha1.DecisionReject)
	d.play(time.Second)
	for _, run := range d.s.Runs {
		d.wantRun(run.Name, v1alpha1.RunAborted, ReasonAborted, "")
	}
	d = calling(t)
	d.word(calledRun, v1alpha1.StepAbort, v1alpha1.DecisionReject)
	d.play(time.Second)
	d.wantRun("one", v1alpha1.RunPaused, ReasonHookFailed, "was aborted")
}

func TestACalledPlanHoldsUpNoLoss(t *testing.T) {
	d := calling(t)
	d.blackout("north-1")
	d.wantAt("ledger", "north-2")
	d.wantAt("shop", "north-2")
}

func TestAPlanOfPlansIsCompletedOnlyIfSomethingHasMoved(t *testing.T) {
	d := newDay(t)
	d.writePlan("data", v1alpha1.RecoveryPlanSpec{})
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Applications: v1alpha1.ApplicationSelector{LabelSelector: metav1.SetAsLabelSelector(labels.Set{"in": "none"})},
		Hooks: []v1alpha1.PlanHook{{Name: "first", At: planning.BeforePlan, Plan: &v1alpha1.CallHook{Name: "data"}}}})
	for _, name := range []string{"one", "again"} {
		d.evacuate(name, v1alpha1.ActionSwitchover, "city")
		d.play(5 * time.Second)
	}
	d.wantRun("one", v1alpha1.RunCompleted, "", "calls other plans")
	d.wantRun("again", v1alpha1.RunAborted, ReasonNothingToDo, "")
}
