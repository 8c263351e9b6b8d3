package failover

import (
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// tidy keeps the journal true of hooks at which the run does not look now. An answer that comes
// during a pause is committed, because the next leader would ask for it again.
func (x hookRunner) tidy() {
	st := x.status()
	for i := range st.Steps {
		s := &st.Steps[i]
		if !s.IsHook() || s.State != v1alpha1.StepRunning {
			continue
		}
		id := callID(x.was.Run, s)
		result, h := x.Results[id], x.hookOf(s)
		switch ended := Finished(st.Phase); {
		case result.Outcome == Done && (ended || x.in(v1alpha1.RunPaused)):
			x.finish(s.Name, "", "", result.Message)
			x.note(NoteResult, s.HookName(), id+": "+result.Message, 0)
		case h == nil || s.Asks != "" && h.Ask == nil:
			x.abandon(s, "it was taken out of the plan before its answer came")
		case ended:
			x.abandon(s, "the run ended before its answer came")
		}
	}
}

// abandon keeps the step's key, for the case that its hook comes back into the plan.
func (x hookRunner) abandon(s *v1alpha1.RunStep, why string) {
	s.State, s.Outcome, s.Message, s.FinishedAt = v1alpha1.StepAbandoned, string(Unreachable), why, x.mark()
	x.note(NoteDecision, s.HookName(), "abandoned: "+why, 0)
}

// hookOf is the hook of a step in the plan that the run follows, or nil.
func (c *Case) hookOf(s *v1alpha1.RunStep) *v1alpha1.PlanHook {
	hooks := c.plannedHooks()
	for i := range hooks {
		if hooks[i].Name == s.HookName() && hooks[i].BelongsTo(c.was.Run.Spec.Action) {
			return &hooks[i]
		}
	}
	return nil
}

func (c *Case) plannedHooks() []v1alpha1.PlanHook {
	if plan := c.planning().planOf(c.was.Run); plan != nil {
		return plan.Spec.Hooks
	}
	return nil
}

// skipInDrill journals the hooks that a move would do and this drill does not.
func (x hookRunner) skipInDrill() {
	const why = "it does not belong to drills: give it drills: Also to rehearse it"
	whole := x.was.Run.Spec.ForPlan()
	for _, h := range x.plannedHooks() {
		if !h.BelongsTo(v1alpha1.ActionDrill) && h.OfWholePlan() == whole && (whole || concerns(&h, x.was.App)) {
			x.status().Steps = append(x.status().Steps, v1alpha1.RunStep{Name: hookStep + h.Name, State: v1alpha1.StepSkipped, Message: why, StartedAt: *x.mark()})
			x.note(NoteDecision, h.Name, "skipped: "+why, 0)
		}
	}
}
