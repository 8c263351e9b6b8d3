package failover

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failover across regions records an approval and a loss for every application.
func TestTheEstimateCoversThePlanRunsLargestJournal(t *testing.T) {
	w := newPlanWorld(t)
	name := func(i int) string { return fmt.Sprintf("payments-settlement-gateway-%04d", i) }
	w.add(name(0))
	for i := 1; i < 40; i++ {
		w.add(name(i), name(0))
	}
	w.writePlan("p", v1alpha1.RecoveryPlanSpec{})
	const run = "production.ordered-abcdefghij"
	w.start(run, v1alpha1.RecoveryRunSpec{Plan: "p", Action: v1alpha1.ActionFailover, From: v1alpha1.Place{Center: "north-1"}, To: v1alpha1.Place{Cluster: "south-1"}})
	w.until(run, v1alpha1.RunAwaitingApproval)
	w.say(run, "", v1alpha1.DecisionApprove, "bob")
	largest := 0
	for range 50 {
		w.beat(1)
		entries, err := json.Marshal(w.s.FindRun(run).Status.Applications)
		if err != nil {
			t.Fatal(err)
		}
		largest = max(largest, len(entries))
	}
	w.until(run, v1alpha1.RunCompleted)
	// Until it is archived, the evidence names each application up to three times.
	largest += 3 * len("pay/, "+name(0)) * len(w.s.Applications)
	if estimate := planning.JournalBytes(w.s.Applications); largest > estimate || largest < estimate*3/4 {
		t.Errorf("the entries have up to %d bytes, and the estimate is %d", largest, estimate)
	}
}

// newOversizedPlan has few applications, whose dependencies make the estimate too large.
func newOversizedPlan(t *testing.T, use v1alpha1.PlanUse) *world {
	w := newPlanWorld(t)
	w.add("a")
	w.add("b", strings.Repeat("x", 2<<20))
	w.writePlan("p", v1alpha1.RecoveryPlanSpec{Use: use})
	return w
}

func TestARunThatCouldNotSaveItsProgressIsRefused(t *testing.T) {
	w := newOversizedPlan(t, v1alpha1.PlanOrdered)
	plan := w.s.Plans[0].DeepCopy()
	if AssessPlan(&w.s, w.det, plan); plan.Status.Preflight[0].Check != "Applications" || plan.Status.Preflight[0].Result != v1alpha1.PreflightFailed {
		t.Errorf("the plan's first check is %+v", plan.Status.Preflight[0])
	}
	w.start("out", v1alpha1.RecoveryRunSpec{Plan: "p", Action: v1alpha1.ActionFailover, From: v1alpha1.Place{Center: "north-1"}})
	if run := w.until("out", v1alpha1.RunAborted); run.Status.Reason != snapshot.ReasonTooManyApplications || len(w.s.Runs) != 1 {
		t.Errorf("the run has the reason %s, and there are %d runs", run.Status.Reason, len(w.s.Runs))
	}
}

func TestTheApplicationsOfAnOversizedAutomaticPlanFailOverOnTheirOwn(t *testing.T) {
	w := newOversizedPlan(t, v1alpha1.PlanAutomatic)
	w.until("pay.a.2", v1alpha1.RunCompleted, "north-1")
	if slices.ContainsFunc(w.s.Runs, func(r *v1alpha1.RecoveryRun) bool { return r.Spec.ForPlan() }) {
		t.Error("the plan has a run")
	}
}

// Long messages stand in for thousands of applications, whose usual messages double the size of their entries.
func TestAPlanRunCanRecordThatAllItsApplicationsHaveFailed(t *testing.T) {
	const applications, storeLimit = 100, 1536 << 10
	w := newPlanWorld(t)
	w.answer = func(c Command) (Result, bool) {
		result, answered := inOrder(c)
		if c.Verb == VerbClose {
			result.PositionBytes, result.Message = 0, strings.Repeat("x", storeLimit/applications)
		}
		return result, answered
	}
	for i := range applications {
		w.add(fmt.Sprintf("app-%03d", i))
	}
	w.start("r", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionSwitchover, From: v1alpha1.Place{Center: "north-1"}, To: v1alpha1.Place{Cluster: "north-2"}})
	run := w.until("r", v1alpha1.RunPaused)

	if stored, err := json.Marshal(run); err != nil || len(stored) > storeLimit {
		t.Errorf("the run has %d bytes, and the store accepts %d: %v", len(stored), storeLimit, err)
	}
	for i, a := range run.Status.Applications {
		if a.Reason != ReasonNotClosed || a.Run == "" || i < 10 && a.Message == "" {
			t.Errorf("application %s has the reason %q, the run %q and a message of %d bytes", a.Name, a.Reason, a.Run, len(a.Message))
		}
	}
}
