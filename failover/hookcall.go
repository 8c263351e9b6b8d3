package failover

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A hook that calls a plan makes a run of that plan, with the caller's order and requester. The
// called run asks by its own plan's rule, and follows the caller's pause and abort.

// deepestCall bounds how many runs of plans stand above a run.
const deepestCall = 8

// lineage is the run, the run that has made it, and so on.
func (c *Case) lineage() []*v1alpha1.RecoveryRun {
	var all []*v1alpha1.RecoveryRun
	for run := c.was.Run; run != nil && len(all) <= deepestCall; run = c.indexed().parentOf(run) {
		all = append(all, run)
	}
	return all
}

// callsPlans is true for an order that has work to do even without an application of its own.
func (c *Case) callsPlans() bool {
	return !c.unasked() && slices.ContainsFunc(c.plannedHooks(), func(h v1alpha1.PlanHook) bool {
		return h.Plan != nil && h.BelongsTo(c.was.Run.Spec.Action)
	})
}

// calledName is RUN.hook.NAME.ATTEMPT, so that two leaders make one run.
func (c *Case) calledName(s *v1alpha1.RunStep) string {
	return fitted(fmt.Sprintf("%s.%s.%d", c.was.Run.Name, s.Name, s.Attempt))
}

// called is the result of a hook that calls a plan, if there is one.
func (c *Case) called(h *v1alpha1.PlanHook, s *v1alpha1.RunStep) (Result, bool) {
	failed := func(format string, args ...any) (Result, bool) {
		return Result{Outcome: Failed, Message: fmt.Sprintf(format, args...)}, true
	}
	run, callers := c.run(c.calledName(s)), c.lineage()
	switch {
	case c.unasked() || !c.was.Run.Spec.ForPlan():
		return failed("only the ordered run of a plan calls another plan")
	case len(callers) >= deepestCall || slices.ContainsFunc(callers, func(r *v1alpha1.RecoveryRun) bool { return r.Spec.Plan == h.Plan.Name }):
		return failed("plan %s is called in a circle, or more than %d deep", h.Plan.Name, deepestCall)
	case run == nil:
	case c.indexed().parentOf(run) != c.was.Run:
		return failed("another run is named %s", run.Name)
	case run.Status.Phase == v1alpha1.RunCompleted, run.Status.Phase == v1alpha1.RunAborted && run.Status.Reason == ReasonNothingToDo:
		return Result{Outcome: Done, Message: fmt.Sprintf("run %s: %s", run.Name, run.Status.Message)}, true
	case run.Status.Phase == v1alpha1.RunAborted:
		return failed("run %s was aborted: %s", run.Name, run.Status.Message)
	}
	return Result{}, false
}

// callPlan journals the name of the called run, and makes the run when that is committed.
func (x hookRunner) callPlan(h *v1alpha1.PlanHook, committed *v1alpha1.RunStep) {
	name := x.calledName(committed)
	journalled(x.status(), committed.Name, "").Run = name
	if committed.Run == name && x.run(name) == nil {
		run := &v1alpha1.RecoveryRun{Spec: x.was.Run.Spec}
		run.Name, run.Spec.Plan, run.Spec.Parent, run.Spec.ParentUID = name, h.Plan.Name, x.was.Run.Name, x.was.Run.UID
		x.create = append(x.create, run)
	}
}

// calledToEffect is true when the run of a called plan was completed.
func (c *Case) calledToEffect() bool {
	return slices.ContainsFunc(c.was.Run.Status.Steps, func(s v1alpha1.RunStep) bool {
		run := c.run(s.Run)
		return run != nil && run.Status.Phase == v1alpha1.RunCompleted
	})
}
