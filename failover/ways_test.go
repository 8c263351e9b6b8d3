package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

var asks = v1alpha1.PlanHook{Name: "ask", At: "BeforeRun", Ask: &v1alpha1.AskHook{Text: "Are the books closed?"}}

// waitingStates each bring the run "one" of ann to a halt.
func waitingStates() map[string]func(*day) {
	hooked := func(action v1alpha1.Action, h v1alpha1.PlanHook) func(*day) {
		return func(d *day) {
			h.Drills = v1alpha1.DrillsAlso
			if d.runbook(v1alpha1.PlanOrdered, h); h.OfWholePlan() {
				d.evacuate("one", action, "city")
			} else {
				d.move("one", action, "north-2", "city")
			}
		}
	}
	all := map[string]func(*day){
		"a question": func(d *day) { d.move("one", v1alpha1.ActionFailover, "south-1", "") },
		"no target":  func(d *day) { d.move("one", v1alpha1.ActionFailover, "nowhere", "") },
		"completed":  func(d *day) { d.move("one", v1alpha1.ActionFailover, "north-2", "") },
		"refused":    func(d *day) { d.refusing(VerbPromote, "ledger"); d.move("one", v1alpha1.ActionFailover, "north-2", "") },
		"paused": func(d *day) {
			d.move("one", v1alpha1.ActionFailover, "north-2", "")
			d.word("one", "pause", v1alpha1.DecisionReject)
		},
		"some failed": func(d *day) {
			d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: "BeforeRun", OnFailure: v1alpha1.HookAbort})
			d.evacuate("one", v1alpha1.ActionFailover, "city")
		},
	}
	for _, action := range []v1alpha1.Action{v1alpha1.ActionFailover, v1alpha1.ActionSwitchover, v1alpha1.ActionDrill} {
		for _, at := range []v1alpha1.HookPoint{"BeforeRun", "BeforePromote", "AfterPromote", "AfterRoute", "AfterRun", planning.BeforePlan, planning.AfterWave} {
			for _, h := range []v1alpha1.PlanHook{{Name: "fails"}, {Name: "hangs"}, asks} {
				h.At = at
				all[fmt.Sprint(action, " ", at, " ", h.Name)] = hooked(action, h)
			}
		}
	}
	return all
}

func TestEveryWordThatIsTakenCounts(t *testing.T) {
	for name, halt := range waitingStates() {
		halted := func() (*day, *v1alpha1.RecoveryRun) {
			d := newDay(t)
			halt(d)
			d.play(3 * time.Second)
			return d, d.s.FindRun("one")
		}
		_, run := halted()
		if run.WaitsForPerson() && strings.Count(run.Status.Message, "Next: ") != 1 {
			t.Errorf("%s: the message is %q", name, run.Status.Message)
		}
		for _, step := range []string{"approve", "hook.ask", "hook.ask.rest", "pause", "resume", "retry", "abort", "resmue"} {
			for _, by := range []string{"ann", "bob"} {
				word := v1alpha1.ApprovalSpec{Step: step, Decision: v1alpha1.DecisionApprove, Approver: by, AcceptLoss: &v1alpha1.AcceptedLoss{Seconds: 1000}}
				if step == "pause" || step == "abort" {
					word.Decision = v1alpha1.DecisionReject
				}
				offered := slices.ContainsFunc(run.Ways(), func(w v1alpha1.Way) bool { return w.Step == step && !strings.Contains(w.Who, "other than "+by) })
				if why := run.Refuses(&word); offered != (why == "") {
					t.Errorf("%s: %s of %s is offered: %t, and refused with %q", name, step, by, offered, why)
				}
				if !offered {
					continue
				}
				d, before := halted()
				d.say("one", step, word.Decision, by)
				d.play(3 * time.Second)
				if st := d.s.FindRun("one").Status; st.Phase == before.Status.Phase && len(st.Orders) == len(before.Status.Orders) ||
					step == "abort" && st.Phase != v1alpha1.RunAborted {
					t.Errorf("%s: %s of %s has left the run %s %s", name, step, by, st.Phase, st.Message)
				}
			}
		}
	}
}

func TestTheRequesterResumesOnlyBeforeTheFirstChange(t *testing.T) {
	for state, calls := range map[string]int{"Failover BeforeRun fails": 2, "Failover BeforePromote fails": 1} {
		d := newDay(t)
		waitingStates()[state](d)
		d.play(2 * time.Second)
		d.say("one", snapshot.StepResume, v1alpha1.DecisionApprove, "ann")
		if d.play(5 * time.Second); len(d.calls) != calls {
			d.failf("%s: %d calls, want %d", state, len(d.calls), calls)
		}
	}
}

func TestAQuestionSaysItsCountAndIsToldOf(t *testing.T) {
	d := newDay(t)
	d.writePlan("city",
		v1alpha1.RecoveryPlanSpec{Hooks: []v1alpha1.PlanHook{{Name: "fails", At: "BeforeRun"}}, Approvals: v1alpha1.ApprovalPolicy{Required: 2, ExpireSeconds: 5}})
	d.move("one", v1alpha1.ActionFailover, "south-1", "city")
	d.play(time.Second)
	d.word("one", "", v1alpha1.DecisionApprove)
	d.wantRun("one", v1alpha1.RunAwaitingApproval, ReasonApproval, "by approvers other than ann (1 of 2 agreed: bob)")
	d.play(6 * time.Second)
	d.wantRun("one", v1alpha1.RunAwaitingApproval, ReasonApproval, "(0 of 2 agreed; the decision of user bob does not count, because the approval has expired)")
	if e := d.turn(); len(e.Runs) > 0 {
		t.Error("a run that waits is written again and again")
	}
	d.say("one", "", v1alpha1.DecisionApprove, "carl")
	d.word("one", "", v1alpha1.DecisionApprove)
	d.word("one", v1alpha1.StepAbort, v1alpha1.DecisionReject)
	told, st := "", d.s.FindRun("one").Status
	for _, n := range st.Notices {
		told += fmt.Sprint(n.Sequence, n.Type, " ")
	}
	if want := "1started 2question 3question 4question 5step-failed 6paused 7aborted "; told != want {
		t.Errorf("the notices are %q, want %q", told, want)
	}
	if !meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionFinished) || !meta.IsStatusConditionFalse(st.Conditions, v1alpha1.ConditionSucceeded) {
		t.Errorf("conditions: %v", st.Conditions)
	}
}
