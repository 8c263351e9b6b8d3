package failover

import (
	"testing"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAHookAsksOtherPeopleAnewEachTime(t *testing.T) {
	d, h := newDay(t), *asks.DeepCopy()
	h.Ask.WithinSeconds = 5
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Hooks: []v1alpha1.PlanHook{h}, Approvals: v1alpha1.ApprovalPolicy{Required: 2}})
	d.move("one", v1alpha1.ActionSwitchover, "north-2", "city")
	say := func(step string, decision v1alpha1.Decision, people ...string) {
		for _, by := range people {
			d.say("one", step, decision, by)
		}
		d.play(2 * time.Second)
	}
	d.play(time.Second)
	d.s.Plans[0].Spec.Approvals.Required = 1
	say("hook.ask", v1alpha1.DecisionApprove, "ann", "bob", "bob")
	d.wantRun("one", v1alpha1.RunPending, "", `asks "Are the books closed?"`)
	say("hook.ask", v1alpha1.DecisionReject, "carl")
	d.wantRun("one", v1alpha1.RunPaused, ReasonHookFailed, "rejected by carl")
	say(snapshot.StepResume, v1alpha1.DecisionApprove, "ann")
	say("hook.ask", v1alpha1.DecisionApprove, "carl")
	d.play(3 * time.Second)
	d.wantRun("one", v1alpha1.RunPaused, ReasonHookFailed, "not approved within 5s: 1 of 2")
	say(snapshot.StepResume, v1alpha1.DecisionApprove, "ann")
	say("hook.ask", v1alpha1.DecisionApprove, "bob", "carl")
	d.wantAt("ledger", "north-2")
}

func TestAQuestionInAnAutomaticPlanIsNotReady(t *testing.T) {
	d, h := newDay(t), asks
	h.OnFailure = v1alpha1.HookContinue
	d.runbook(v1alpha1.PlanAutomatic, h)
	d.play(time.Second)
	d.wantNotReady(ReasonPlanWouldStop, "requires an approval")
}
