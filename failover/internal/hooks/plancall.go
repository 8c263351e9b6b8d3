package hooks

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A hook that calls a plan creates a run of that plan, with the caller's request and requester. The called
// run uses its own plan's approval policy, and follows the caller's pause and abort.

// CallsPlans is true for a run that has work to do even if it moves no application itself.
func CallsPlans(c *runstate.Case) bool {
	return !c.IsAutomatic() && slices.ContainsFunc(plannedHooks(c), func(h v1alpha1.PlanHook) bool {
		return h.Plan != nil && h.BelongsTo(c.Committed.Run.Spec.Action)
	})
}

// calledName is RUN.hook.NAME.ATTEMPT, so that two leaders create the same run.
func calledName(c *runstate.Case, s *v1alpha1.RunStep) string {
	return snapshot.FitName(fmt.Sprintf("%s.%s.%d", c.Committed.Run.Name, s.Name, s.Attempt))
}

// callResult returns the result of a hook that calls a plan, if there is one.
func callResult(c *runstate.Case, h *v1alpha1.PlanHook, s *v1alpha1.RunStep) (snapshot.Result, bool) {
	failed := func(format string, args ...any) (snapshot.Result, bool) {
		return snapshot.Result{Outcome: snapshot.Failed, Message: fmt.Sprintf(format, args...)}, true
	}
	run, callers := c.FindRun(calledName(c, s)), c.Ancestors()
	switch {
	case c.IsAutomatic():
		return failed("an automatic run cannot call another plan. A user must request a run of the whole plan")
	case !c.Committed.Run.Spec.ForPlan():
		return failed("a run for a single application cannot call another plan. A user must request a run of the whole plan")
	case slices.ContainsFunc(callers, func(r *v1alpha1.RecoveryRun) bool { return r.Spec.Plan == h.Plan.Name }):
		return failed("plan %s cannot start, because the plans call each other in a cycle", h.Plan.Name)
	case len(callers) >= planning.MaxCallDepth:
		return failed("plan %s cannot start, because the plans are nested more than %d levels deep", h.Plan.Name, planning.MaxCallDepth)
	case run == nil:
	case c.Index().ParentOf(run) != c.Committed.Run:
		return failed("the hook cannot start its plan, because a different run already has the name %s", run.Name)
	case run.Status.Phase == v1alpha1.RunCompleted, run.Status.Phase == v1alpha1.RunAborted && run.Status.Reason == snapshot.ReasonNothingToDo:
		return snapshot.Result{Outcome: snapshot.Done, Message: fmt.Sprintf("the hook ran plan %s: %s (run %s)",
			h.Plan.Name, run.Status.Message, run.Name)}, true
	case run.Status.Phase == v1alpha1.RunAborted:
		return failed("the hook started plan %s, which was aborted: %s (run %s)", h.Plan.Name, run.Status.Message, run.Name)
	}
	return snapshot.Result{}, false
}

// callPlan records the name of the called run, and creates the run once the name is committed.
func callPlan(x *runstate.Step, h *v1alpha1.PlanHook, committed *v1alpha1.RunStep) {
	name := calledName(x.Case, committed)
	snapshot.FindStep(x.Status(), committed.Name, "").Run = name
	if committed.Run == name && x.FindRun(name) == nil {
		run := &v1alpha1.RecoveryRun{Spec: x.Committed.Run.Spec}
		run.Name, run.Spec.Plan, run.Spec.Parent, run.Spec.ParentUID = name, h.Plan.Name, x.Committed.Run.Name, x.Committed.Run.UID
		x.Create = append(x.Create, run)
	}
}

// CalledPlanCompleted is true if the run of a called plan has completed.
func CalledPlanCompleted(c *runstate.Case) bool {
	return slices.ContainsFunc(c.Committed.Run.Status.Steps, func(s v1alpha1.RunStep) bool {
		run := c.FindRun(s.Run)
		return run != nil && run.Status.Phase == v1alpha1.RunCompleted
	})
}
