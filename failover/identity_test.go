package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestWordsAboutADeletedRunCountForNoOther(t *testing.T) {
	for _, step := range []string{v1alpha1.StepAbort, v1alpha1.StepPause} {
		for _, stamped := range []bool{true, false} {
			d := newDay(t)
			d.move("monthly", v1alpha1.ActionSwitchover, "nowhere", "")
			d.play(time.Second)
			d.word("monthly", step, v1alpha1.DecisionReject)
			if stamped { // by a member whose clock is ahead
				d.s.Approvals[0].CreationTimestamp.Time = d.s.Now.Add(time.Minute)
			} else {
				d.s.Approvals[0].Spec.RunUID = ""
			}
			d.remove("monthly")
			d.move("monthly", v1alpha1.ActionSwitchover, "north-2", "")
			d.play(3 * time.Second)
			d.wantRun("monthly", v1alpha1.RunCompleted, "", "")
		}
	}
}

func TestARunWithTheNameOfADeletedOneAsksEverythingAnew(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "notice", At: "BeforeRun"})
	for i, to := range []string{"north-2", "north-1"} {
		d.move("monthly", v1alpha1.ActionSwitchover, to, "city")
		d.play(4 * time.Second)
		if d.wantAt("ledger", to); d.count(VerbPromote) != i+1 || len(d.calls) != i+1 {
			d.failf("%d promotions and %d notices in %d moves", d.count(VerbPromote), len(d.calls), i+1)
		}
		d.remove("monthly")
	}
}

func TestTheRunsOfADeletedPlansRunAreNotTheNextOnes(t *testing.T) {
	d := newDay(t)
	for range 2 {
		d.evacuate("monthly", v1alpha1.ActionSwitchover, "")
		d.play(4 * time.Second)
		d.wantAt("ledger", "north-2")
		d.move("back", v1alpha1.ActionSwitchover, "north-1", "")
		d.play(4 * time.Second)
		d.remove("monthly")
		d.remove("back")
	}
}

func TestTheReturnOfADeletedRunStopsNoOther(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: "AfterClose"})
	d.move("monthly", v1alpha1.ActionSwitchover, "north-2", "city")
	d.play(3 * time.Second)
	d.wantRun("monthly", v1alpha1.RunAborted, ReasonHookFailed, "north-1 is the primary as before")
	d.remove("monthly")
	d.move("monthly", v1alpha1.ActionSwitchover, "north-2", "")
	d.play(3 * time.Second)
	d.wantAt("ledger", "north-2")
}

func TestTheEngineFindsANameThatIsFree(t *testing.T) {
	d := newDay(t)
	d.move("pay.ledger.2.2", v1alpha1.ActionSwitchover, "nowhere", "")
	d.blackout("north-1")
	d.wantAt("ledger", "north-2")
}

func TestARoleChangeWhoseRunIsGoneIsCarriedThrough(t *testing.T) {
	for name, end := range map[string]func(*day){
		"deleted": func(d *day) { d.remove("order") },
		"ended":   func(d *day) { d.run().Status.Phase = v1alpha1.RunAborted },
	} {
		t.Run(name, func(t *testing.T) {
			d := newDay(t)
			d.move("order", v1alpha1.ActionFailover, "north-2", "")
			d.play(100 * time.Millisecond)
			end(d)
			d.play(2 * time.Second)
			d.wantAt("ledger", "north-2")

			d = newDay(t)
			d.move("order", v1alpha1.ActionFailover, "south-1", "")
			d.play(time.Second)
			d.say("order", "", v1alpha1.DecisionApprove, "bob")
			d.play(100 * time.Millisecond)
			end(d)
			d.play(2 * time.Second)
			d.wantRun(d.run().Name, v1alpha1.RunPaused, ReasonLossGrown, "--accept-loss")
		})
	}
}

func TestAHookKeepsItsKeyUntilTheOtherSideSaysNo(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "BeforeRun", Attempts: 3})
	d.move("order", v1alpha1.ActionSwitchover, "north-2", "city")
	d.play(time.Second)
	d.word("order", v1alpha1.StepPause, v1alpha1.DecisionReject)
	d.word("order", v1alpha1.StepResume, v1alpha1.DecisionApprove)
	var keys []string
	for _, outcome := range []Outcome{Unreachable, Failed, Done} {
		call := d.calls[len(d.calls)-1]
		keys = append(keys, strings.TrimSuffix(call.Key, string(d.run().UID)))
		d.s.Results[call.ID] = Result{Outcome: outcome}
		d.play(time.Second)
	}
	if want := []string{"order/hook.hangs/1/", "order/hook.hangs/1/", "order/hook.hangs/3/"}; !slices.Equal(keys, want) {
		t.Errorf("keys %q, want %q", keys, want)
	}
}

func TestAHookThatAReleasedHubBeganKeepsItsKey(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "BeforeRun"})
	d.move("order", v1alpha1.ActionSwitchover, "north-2", "city").Status.Steps = []v1alpha1.RunStep{{Name: "hook.hangs", Attempt: 1, State: v1alpha1.StepRunning}}
	d.play(time.Second)
	if got := d.calls[0]; got.Key != "order/hook.hangs/1" || got.ID != got.Key {
		t.Errorf("attempt %s with key %s", got.ID, got.Key)
	}
}

func TestOneResumeIsOneMoreAttempt(t *testing.T) {
	d := newDay(t)
	d.s.Config.Retry = time.Millisecond
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "fails", At: "BeforeRun"})
	d.move("order", v1alpha1.ActionSwitchover, "north-2", "city")
	d.play(time.Second)
	d.word("order", v1alpha1.StepResume, v1alpha1.DecisionApprove)
	d.play(3 * time.Second)
	if len(d.calls) != 2 {
		t.Errorf("%d attempts", len(d.calls))
	}
}

func TestTheHookAfterTheLastWaveKeepsItsKey(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: planning.AfterWave, Attempts: 3})
	d.evacuate("out", v1alpha1.ActionSwitchover, "city")
	d.play(4 * time.Second)
	d.s.Results[d.calls[0].ID] = Result{Outcome: Unreachable}
	d.play(2 * time.Second)
	if again := d.calls[1]; again.Attempt != 2 || again.Key != d.calls[0].Key {
		t.Errorf("attempt %d has key %s, want attempt 2 with %s", again.Attempt, again.Key, d.calls[0].Key)
	}
}

func TestANamesakeDoesNotTakeUpTheRoleChangeOfADeletedRun(t *testing.T) {
	d := newDay(t)
	d.move("move", v1alpha1.ActionFailover, "north-2", "")
	d.play(100 * time.Millisecond)
	d.remove("move")
	d.move("move", v1alpha1.ActionSwitchover, "south-1", "")
	d.play(3 * time.Second)
	d.wantRun("move", v1alpha1.RunAborted, ReasonNothingToDo, "")
	d.wantRun("move.rest", v1alpha1.RunCompleted, "", "")
	d.wantAt("ledger", "north-2")
}
