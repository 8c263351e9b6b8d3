package failover

import (
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (d *day) wantStep(run, name string, state v1alpha1.StepState, says string) {
	d.t.Helper()
	if s := snapshot.FindStep(&d.s.FindRun(run).Status, snapshot.StepHook+name, ""); s == nil || s.State != state || !strings.Contains(s.Message, says) {
		d.failf("step %s is %+v, want %s with %q", name, s, state, says)
	}
}

func TestAnAnswerDuringAPauseOutlivesItsLeader(t *testing.T) {
	for _, state := range []string{"Switchover BeforeRun hangs", "Switchover BeforePlan hangs"} {
		d := newDay(t)
		waitingStates()[state](d)
		d.play(time.Second)
		d.word("one", v1alpha1.StepPause, v1alpha1.DecisionReject)
		d.s.Results[d.calls[0].ID] = Result{Outcome: Done, Message: "200"}
		d.play(time.Second)
		clear(d.s.Results)
		d.word("one", snapshot.StepResume, v1alpha1.DecisionApprove)
		d.play(4 * time.Second)
		d.wantStep("one", "hangs", v1alpha1.StepSucceeded, "200")
		d.wantAt("ledger", "north-2")
	}
}

func TestNoHookStaysRunning(t *testing.T) {
	d := newDay(t)
	waitingStates()["Failover BeforeRun hangs"](d)
	d.play(time.Second)
	d.word("one", v1alpha1.StepAbort, v1alpha1.DecisionReject)
	d.play(2 * time.Second)
	d.wantStep("one", "hangs", v1alpha1.StepAbandoned, "the run ended")
}

func TestAHookSaysWhetherItBelongsToDrills(t *testing.T) {
	for action, want := range map[v1alpha1.Action]string{v1alpha1.ActionDrill: "staff smoke copy ", v1alpha1.ActionFailover: "customers smoke batch "} {
		d := newDay(t)
		d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "customers", At: planning.BeforePlan},
			v1alpha1.PlanHook{Name: "staff", At: planning.BeforePlan, Drills: v1alpha1.DrillsOnly},
			v1alpha1.PlanHook{Name: "copy", At: "AfterPromote", Drills: v1alpha1.DrillsOnly},
			v1alpha1.PlanHook{Name: "smoke", At: "BeforeRun", Drills: v1alpha1.DrillsAlso},
			v1alpha1.PlanHook{Name: "batch", At: "AfterRun", Drills: v1alpha1.DrillsNever})
		d.evacuate("one", action, "city")
		d.play(5 * time.Second)
		got := ""
		for _, c := range d.calls {
			got += c.Hook.Name + " "
		}
		if d.wantRun("one", v1alpha1.RunCompleted, "", ""); got != want {
			t.Errorf("a %s does %q, want %q", action, got, want)
		}
		if action == v1alpha1.ActionDrill {
			d.wantStep("one", "customers", v1alpha1.StepSkipped, "drills")
			d.wantStep("one.1.pay.ledger", "batch", v1alpha1.StepSkipped, "drills")
		}
	}
	d := newDay(t)
	waitingStates()["Drill AfterPromote fails"](d)
	d.play(2 * time.Second)
	d.wantRun("one", v1alpha1.RunAborted, ReasonHookFailed, "The test resources have been cleaned up")
}
