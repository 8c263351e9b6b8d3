package runstate

import (
	"cmp"
	"encoding/json"
	"fmt"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A run follows a copy of its plan, so that nobody can remove an approval or a gate from a run that has
// started. docs/decisions/0044-a-run-keeps-its-plan.md has the reasons for the exceptions.

// maxPlanCopyBytes keeps a run small enough to be written. A larger plan is not copied.
const maxPlanCopyBytes = 256 << 10

// copyHook returns the form of a hook that a run keeps. For the run of one application it resolves
// the selector, and returns nothing if the hook does not apply.
func (c *Case) copyHook(h *v1alpha1.PlanHook) []v1alpha1.PlanHook {
	hook := *h.DeepCopy()
	if app := c.Committed.App; app != nil {
		if h.OfWholePlan() || !planning.HookApplies(h, app) {
			return nil
		}
		hook.Applications = nil
	}
	if hook.HTTP != nil {
		hook.HTTP.Headers = nil
	}
	return []v1alpha1.PlanHook{hook}
}

// keepPlan copies the plan into the run. Each run that a maintenance creates takes its own copy.
func (x *Step) keepPlan() {
	run := x.Committed.Run
	plan := planning.CurrentPlan(x.Snapshot, run)
	if plan == nil || planning.KeptPlan(x.Snapshot, run) != nil || run.Spec.Action.Drains() {
		return
	}
	kept := &v1alpha1.RunPlan{Generation: plan.Generation, Spec: *plan.Spec.DeepCopy(), Validated: plan.Judged(),
		ObservedUID: plan.UID, ObservedGeneration: plan.Generation}
	if kept.Spec.Hooks = nil; !run.Spec.ForPlan() {
		kept.Spec.Waves = nil
	}
	for i := range plan.Spec.Hooks {
		kept.Spec.Hooks = append(kept.Spec.Hooks, x.copyHook(&plan.Spec.Hooks[i])...)
	}
	if text, err := json.Marshal(kept); err != nil || len(text) > maxPlanCopyBytes {
		x.Note(snapshot.NoteObservation, plan.Name,
			fmt.Sprintf("plan %s is larger than %d KiB, so the run cannot save a copy. Avoid editing the plan until the run ends, because edits take effect immediately",
				plan.Name, maxPlanCopyBytes>>10), 0)
		return
	}
	x.Status().Plan = kept
	x.Note(snapshot.NoteObservation, plan.Name, fmt.Sprintf("the run follows plan %s as it was when the run started (metadata.generation %d)",
		plan.Name, plan.Generation), 0)
}

// RecordPlanEdits adds each change of the run's plan to the evidence.
func (x *Step) RecordPlanEdits() {
	kept, name := x.Status().Plan, x.Committed.Run.Spec.Plan
	if kept == nil {
		return
	}
	plan := planning.CurrentPlan(x.Snapshot, x.Committed.Run)
	if plan == nil || plan.UID != kept.ObservedUID {
		if kept.ObservedUID != "" {
			x.Note(snapshot.NoteObservation, name, fmt.Sprintf(
				"plan %s was deleted during the run, which continues with its own copy of the plan. The audit log shows who deleted it", name), 0)
		}
		kept.ObservedUID, kept.ObservedGeneration = "", 0
	}
	if plan == nil || plan.Generation <= kept.ObservedGeneration {
		return
	}
	editors := map[int64]string{}
	for _, edit := range plan.Edits() {
		editors[edit.Generation] = edit.User
	}
	// The annotation holds only the latest edits, which also bounds this loop.
	for generation := max(kept.ObservedGeneration+1, plan.Generation-int64(len(editors))); generation <= plan.Generation; generation++ {
		editor := cmp.Or(editors[generation], "an unknown user")
		x.Note(snapshot.NoteObservation, name, fmt.Sprintf("plan %s was edited by %s (metadata.generation %d). "+
			"The run continues with the earlier version of the plan",
			name, editor, generation), 0)
	}
	kept.ObservedUID, kept.ObservedGeneration = plan.UID, plan.Generation
}

// AdoptFixedHooks replaces the hooks that have failed in some runs with their current definitions, or
// drops those that the plan no longer has. Without that, a hook that can never succeed would block a
// fenced dataset forever. Approval hooks and calls of other plans never change.
func (x *Step) AdoptFixedHooks(runs ...*v1alpha1.RecoveryRun) {
	kept, plan := cmp.Or(x.Status().Plan, planning.KeptPlan(x.Snapshot, x.Committed.Run)), planning.CurrentPlan(x.Snapshot, x.Committed.Run)
	if kept == nil {
		return
	}
	failed := failedHooks(runs)
	var hooks []v1alpha1.PlanHook
	changed := false
	for _, old := range kept.Spec.Hooks {
		own := x.copyHook(&old)
		if len(own) > 0 && failed[old.Name] && old.Ask == nil && old.Plan == nil {
			var now []v1alpha1.PlanHook
			if h := planning.HookNamed(plan, old.Name); h != nil {
				now = x.copyHook(h)
			}
			if snapshot.Differ(&now, &own) {
				own, changed = now, true
				outcome := "edited in plan %s. The run continues with the edited hook"
				if planning.HookNamed(plan, old.Name) == nil {
					outcome = "removed from plan %s. The run continues without the hook"
				}
				x.Note(snapshot.NoteDecision, old.Name,
					fmt.Sprintf("hook %s failed, and was then "+outcome, old.Name, x.Committed.Run.Spec.Plan), 0)
			}
		}
		hooks = append(hooks, own...)
	}
	if changed {
		x.Status().Plan = kept.DeepCopy()
		x.Status().Plan.Spec.Hooks = hooks
		x.Status().Plan.Validated = kept.Validated || plan != nil && plan.Judged()
	}
}

func failedHooks(runs []*v1alpha1.RecoveryRun) map[string]bool {
	failed := map[string]bool{}
	for _, run := range runs {
		for _, s := range run.Status.Steps {
			if s.IsHook() && s.State == v1alpha1.StepFailed {
				failed[s.HookName()] = true
			}
		}
	}
	return failed
}

// BypassesPlan refuses a new request that would move one of the applications without its mandatory plan.
func (c *Case) BypassesPlan(apps ...*v1alpha1.Application) *Blocker {
	run := c.Committed.Run
	if run.Spec.Requester == "" || run.Spec.Override == v1alpha1.OverrideBreakGlass || outages.HasChanged(c.Snapshot, run) {
		return nil
	}
	for _, app := range apps {
		if why := run.Spec.BypassedPlan(app, c.Plans); why != "" {
			return &Blocker{Abort, v1alpha1.ReasonPlanRequired, why + ". The run has ended, and nothing was changed"}
		}
	}
	return nil
}
