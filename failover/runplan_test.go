package failover

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// editPlan changes the plan as the hub's API server would.
func (d *day) editPlan(user string, change func(*v1alpha1.RecoveryPlanSpec)) {
	plan := d.s.Plans[0].DeepCopy()
	plan.Generation++
	change(&plan.Spec)
	edits, _ := json.Marshal(append(plan.Edits(), v1alpha1.PlanEdit{Generation: plan.Generation, User: user}))
	plan.Annotations = map[string]string{v1alpha1.AnnotationEdits: string(edits)}
	d.s.Plans[0] = plan
}

func (d *day) wantEvidence(text string) {
	d.t.Helper()
	if !slices.ContainsFunc(d.notes, func(n Note) bool { return strings.Contains(n.Text, text) }) {
		d.failf("the evidence lacks %q", text)
	}
}

func TestNoChangeOfAPlanRemovesAQuestionFromItsRun(t *testing.T) {
	for _, state := range []string{"Switchover BeforeRun ask", "Switchover BeforePlan ask", "Failover BeforeRun ask"} {
		for evidence, change := range map[string]func(*day){
			"edited by ann": func(d *day) { d.editPlan("ann", func(p *v1alpha1.RecoveryPlanSpec) { p.Hooks = nil }) },
			"edited by eve": func(d *day) {
				d.editPlan("eve", func(p *v1alpha1.RecoveryPlanSpec) { p.Hooks[0].Ask, p.Hooks[0].Drills = nil, v1alpha1.DrillsOnly })
			},
			"was deleted": func(d *day) { d.s.Plans = nil },
		} {
			d := newDay(t)
			waitingStates()[state](d)
			d.s.Plans[0].UID = "city"
			d.play(time.Second)
			change(d)
			d.play(5 * time.Second)
			d.wantAt("ledger", "north-1")
			d.wantEvidence(evidence)
			d.word("one", "hook.ask", v1alpha1.DecisionApprove)
			d.play(5 * time.Second)
			d.wantAt("ledger", "north-2")
		}
	}
}

func TestAResumedRunAdoptsOnlyTheFixOfAFailedHook(t *testing.T) {
	d := newDay(t)
	question := asks
	question.At = "AfterRun"
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: "BeforePromote", OnFailure: v1alpha1.HookPause}, question)
	d.move("one", v1alpha1.ActionFailover, "north-2", "city")
	d.play(3 * time.Second)
	d.editPlan("ann", func(p *v1alpha1.RecoveryPlanSpec) { p.Hooks = nil })
	d.play(3 * time.Second)
	d.wantRun("one", v1alpha1.RunPaused, ReasonHookFailed, "fix or remove")
	d.word("one", snapshot.StepResume, v1alpha1.DecisionApprove)
	d.play(3 * time.Second)
	d.wantAt("ledger", "north-2")
	d.wantEvidence("hook fails failed, and was then removed from plan city")
	if !d.s.FindRun("one").WaitsForPerson() {
		d.failf("the question went with the failed hook")
	}
}

func TestARunSendsHeadersThatItDoesNotStore(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered,
		v1alpha1.PlanHook{Name: "notify", At: "AfterRun", HTTP: &v1alpha1.HTTPHook{URL: "https://a.test", Headers: map[string]string{"X-Key": "s3cret"}}})
	d.move("one", v1alpha1.ActionFailover, "north-2", "city")
	d.play(3 * time.Second)
	stored, _ := json.Marshal(d.s.FindRun("one"))
	if got := d.calls[0].Hook.HTTP.Headers["X-Key"]; got != "s3cret" || strings.Contains(string(stored), got) ||
		!strings.Contains(string(stored), "https://a.test") {
		t.Errorf("the hook has sent %q, and the run is %s", got, stored)
	}
}

func newMandatoryDay(t *testing.T) *day {
	d := newDay(t)
	d.writePlan("city", v1alpha1.RecoveryPlanSpec{Use: v1alpha1.PlanOrdered, Enforcement: v1alpha1.PlanMandatory, Hooks: []v1alpha1.PlanHook{asks}})
	d.writePlan("other", v1alpha1.RecoveryPlanSpec{Use: v1alpha1.PlanOrdered})
	return d
}

func TestNoRequestBypassesAMandatoryPlan(t *testing.T) {
	for _, action := range []v1alpha1.Action{v1alpha1.ActionSwitchover, v1alpha1.ActionFailover} {
		for _, plan := range []string{"", "other"} {
			d := newMandatoryDay(t)
			d.move("one", action, "north-2", plan)
			d.play(3 * time.Second)
			d.wantRun("one", v1alpha1.RunAborted, v1alpha1.ReasonPlanRequired, "--plan city")
			d.evacuate("center", action, plan)
			d.play(5 * time.Second)
			if d.wantAt("ledger", "north-1"); d.db().Status.Epoch != 1 || d.app().Status.LastRun != nil {
				d.failf("a refused %s has left epoch %d and the last run %+v", action, d.db().Status.Epoch, d.app().Status.LastRun)
			}
		}
	}
}

func TestBreakGlassBypassesAMandatoryPlanOnTheRecord(t *testing.T) {
	d := newMandatoryDay(t)
	run := d.move("one", v1alpha1.ActionSwitchover, "north-2", "")
	run.Spec.Override, run.Spec.Reason, run.Spec.ChangeNumber = v1alpha1.OverrideBreakGlass, "fire in hall 2", "CHG-17"
	d.play(5 * time.Second)
	d.wantAt("ledger", "north-2")
	for _, text := range []string{"break-glass", "reason: fire in hall 2", "change number CHG-17"} {
		d.wantEvidence(text)
	}
}

func TestAMandatoryPlanDelaysNoAutomaticFailoverAndStopsAutomaticFailback(t *testing.T) {
	d := newMandatoryDay(t)
	d.app().Spec.Failover.Failback = v1alpha1.FailbackAutomatic
	d.blackout("north-1")
	d.wantAt("ledger", "north-2")
	d.blackout()
	d.play(2 * time.Minute)
	d.wantAt("ledger", "north-2")
	d.s.Plans = nil
	d.play(2 * time.Minute)
	d.wantAt("ledger", "north-1")
}
