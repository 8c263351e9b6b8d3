package hooks

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// hookLabel is the hook's name, followed by its wave if it has one.
func hookLabel(s *v1alpha1.RunStep) string {
	return strings.TrimPrefix(s.Name, snapshot.StepHook)
}

// UpdateJournal updates the journal for hooks that the run is not waiting for now. A result that arrives during a
// pause is committed, because the next leader would call the hook again.
func UpdateJournal(x *runstate.Step) {
	st := x.Status()
	for i := range st.Steps {
		s := &st.Steps[i]
		if !s.IsHook() || s.State != v1alpha1.StepRunning {
			continue
		}
		id := callID(x.Committed.Run, s)
		result, h := x.Results[id], hookOf(x.Case, s)
		switch ended := snapshot.Finished(st.Phase); {
		case result.Outcome == snapshot.Done && (ended || x.InPhase(v1alpha1.RunPaused)):
			x.Finish(s.Name, "", "", result.Message)
			x.Note(snapshot.NoteResult, s.HookName(), fmt.Sprintf("hook %s succeeded on attempt %d: %s (call ID %s)",
				hookLabel(s), s.Attempt, result.Message, id), 0)
		case h == nil || s.Asks != "" && h.Ask == nil:
			abandon(x, s, "the hook was removed from the plan before it returned a result")
		case ended:
			abandon(x, s, "the run ended before the hook returned a result")
		}
	}
}

// abandon keeps the step's idempotency key, in case its hook is added to the plan again.
func abandon(x *runstate.Step, s *v1alpha1.RunStep, why string) {
	s.State, s.Outcome, s.Message, s.FinishedAt = v1alpha1.StepAbandoned, string(snapshot.Unreachable), why, x.Timestamp()
	x.Note(snapshot.NoteDecision, s.HookName(), "the hook's outcome is unknown, because "+why, 0)
}

// hookOf returns the hook of a step in the run's plan, or nil.
func hookOf(c *runstate.Case, s *v1alpha1.RunStep) *v1alpha1.PlanHook {
	hooks := plannedHooks(c)
	for i := range hooks {
		if hooks[i].Name == s.HookName() && hooks[i].BelongsTo(c.Committed.Run.Spec.Action) {
			return &hooks[i]
		}
	}
	return nil
}

func plannedHooks(c *runstate.Case) []v1alpha1.PlanHook {
	if plan := planning.PlanOf(c.Snapshot, c.Committed.Run); plan != nil {
		return plan.Spec.Hooks
	}
	return nil
}

// SkipInDrill records the hooks that a move would run and this drill skips.
func SkipInDrill(x *runstate.Step) {
	const why = "the hook does not run in drills. To include it, set \"drills: Also\" on the hook in the RecoveryPlan"
	whole := x.Committed.Run.Spec.ForPlan()
	for _, h := range plannedHooks(x.Case) {
		if !h.BelongsTo(v1alpha1.ActionDrill) && h.OfWholePlan() == whole && (whole || planning.HookApplies(&h, x.Committed.App)) {
			x.Status().Steps = append(x.Status().Steps,
				v1alpha1.RunStep{Name: snapshot.StepHook + h.Name, State: v1alpha1.StepSkipped, Message: why, StartedAt: *x.Timestamp()})
			x.Note(snapshot.NoteDecision, h.Name, why, 0)
		}
	}
}
