package failover

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A run follows a copy of its plan, so that nobody can remove a question or a gate from a run that
// has started. docs/decisions/0044-a-run-keeps-its-plan.md has the reasons for the exceptions.

// maxPlanCopyBytes keeps a run small enough to be written. A larger plan is not copied.
const maxPlanCopyBytes = 256 << 10

// currentPlan returns the RecoveryPlan that a run names as it is now, or nil.
func (s planner) currentPlan(run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryPlan {
	if i := slices.IndexFunc(s.Plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Name == run.Spec.Plan }); i >= 0 {
		return s.Plans[i]
	}
	return nil
}

// keptPlan returns the copy that a run or its parent has, or nil.
func (s planner) keptPlan(run *v1alpha1.RecoveryRun) *v1alpha1.RunPlan {
	if parent := s.indexed().parentOf(run); run.Status.Plan == nil && parent != nil && !run.Spec.ForPlan() {
		return parent.Status.Plan
	}
	return run.Status.Plan
}

// planOf returns the plan that a run follows, or nil.
func (s planner) planOf(run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryPlan {
	if run.Spec.Plan == "" {
		return nil
	}
	kept := s.keptPlan(run)
	if kept == nil {
		return s.currentPlan(run)
	}
	plan := &v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: run.Spec.Plan, Generation: kept.Generation}, Spec: kept.Spec}
	if kept.Validated {
		plan.Annotations = map[string]string{v1alpha1.AnnotationJudged: "true"}
	}
	return plan
}

// withHeaders returns a hook with the HTTP headers that the current plan has for the same URL.
func (s planner) withHeaders(run *v1alpha1.RecoveryRun, h *v1alpha1.PlanHook) v1alpha1.PlanHook {
	hook := *h.DeepCopy()
	if now := hookNamed(s.currentPlan(run), h.Name); now != nil && now.HTTP != nil && hook.HTTP != nil && now.HTTP.URL == hook.HTTP.URL {
		hook.HTTP.Headers = maps.Clone(now.HTTP.Headers)
	}
	return hook
}

func hookNamed(plan *v1alpha1.RecoveryPlan, name string) *v1alpha1.PlanHook {
	if plan == nil {
		return nil
	}
	if i := slices.IndexFunc(plan.Spec.Hooks, func(h v1alpha1.PlanHook) bool { return h.Name == name }); i >= 0 {
		return &plan.Spec.Hooks[i]
	}
	return nil
}

// copyHook returns the form of a hook that a run keeps. For the run of one application it resolves
// the selector, and returns nothing if the hook does not apply.
func (c *Case) copyHook(h *v1alpha1.PlanHook) []v1alpha1.PlanHook {
	hook := *h.DeepCopy()
	if app := c.was.App; app != nil {
		if h.OfWholePlan() || !concerns(h, app) {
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
func (x *step) keepPlan() {
	run := x.was.Run
	plan := x.planning().currentPlan(run)
	if plan == nil || x.planning().keptPlan(run) != nil || run.Spec.Action == v1alpha1.ActionMaintenance {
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
		x.note(NoteObservation, plan.Name, fmt.Sprintf("plan %s is larger than %d KiB, so the run keeps no copy and follows every change of it", plan.Name, maxPlanCopyBytes>>10), 0)
		return
	}
	x.status().Plan = kept
	x.note(NoteObservation, plan.Name, fmt.Sprintf("the run follows generation %d of plan %s", plan.Generation, plan.Name), 0)
}

// recordPlanEdits adds each change of the run's plan to the evidence.
func (x *step) recordPlanEdits() {
	kept, name := x.status().Plan, x.was.Run.Spec.Plan
	if kept == nil {
		return
	}
	plan := x.planning().currentPlan(x.was.Run)
	if plan == nil || plan.UID != kept.ObservedUID {
		if kept.ObservedUID != "" {
			x.note(NoteObservation, name, fmt.Sprintf("plan %s was deleted, and the audit log names the user; the run keeps its copy", name), 0)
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
		editor := cmp.Or(editors[generation], "a user whom only the audit log names")
		x.note(NoteObservation, name, fmt.Sprintf("plan %s was edited by %s (generation %d); the run keeps its copy", name, editor, generation), 0)
	}
	kept.ObservedUID, kept.ObservedGeneration = plan.UID, plan.Generation
}

// adoptFixedHooks replaces the hooks that have failed in some runs with their current definitions,
// or drops those that the plan no longer has. Without that, a hook that can never succeed would
// hold a fenced dataset forever. Questions and calls of other plans never change.
func (x *step) adoptFixedHooks(runs ...*v1alpha1.RecoveryRun) {
	kept, plan := cmp.Or(x.status().Plan, x.planning().keptPlan(x.was.Run)), x.planning().currentPlan(x.was.Run)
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
			if h := hookNamed(plan, old.Name); h != nil {
				now = x.copyHook(h)
			}
			if differ(&now, &own) {
				own, changed = now, true
				x.note(NoteDecision, old.Name, fmt.Sprintf("hook %s has failed, and was then edited or removed in plan %s: the run follows that change", old.Name, x.was.Run.Spec.Plan), 0)
			}
		}
		hooks = append(hooks, own...)
	}
	if changed {
		x.status().Plan = kept.DeepCopy()
		x.status().Plan.Spec.Hooks = hooks
		x.status().Plan.Validated = kept.Validated || plan != nil && plan.Judged()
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

// mandatoryPlan returns the first plan that is mandatory for an application, or nil.
func (s planner) mandatoryPlan(app *v1alpha1.Application) *v1alpha1.RecoveryPlan {
	if i := slices.IndexFunc(s.Plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Governs(app) }); i >= 0 {
		return s.Plans[i]
	}
	return nil
}

// bypassesPlan refuses a new request that would move one of the applications without its mandatory plan.
func (c *Case) bypassesPlan(apps ...*v1alpha1.Application) *obstacle {
	run := c.was.Run
	if run.Spec.Requester == "" || run.Spec.Override == v1alpha1.OverrideBreakGlass || c.rank().changed(run) {
		return nil
	}
	for _, app := range apps {
		if why := run.Spec.BypassedPlan(app, c.Plans); why != "" {
			return &obstacle{ends, v1alpha1.ReasonPlanRequired, why + ": nothing was changed"}
		}
	}
	return nil
}
