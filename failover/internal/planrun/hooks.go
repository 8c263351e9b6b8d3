package planrun

import (
	"time"

	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Hooks around a plan and its waves are gates, too: what follows them does not start until the journal
// records their success. Applications that are already moving continue meanwhile.

// planGates runs the hooks around a plan and its waves.
type planGates struct{ *Run }

// gate returns the last wave, up to the open one, whose applications may start, and the hook that blocks
// the next wave.
func (x planGates) gate(open int32) (int32, dueHook) {
	if h := x.due(planning.BeforePlan, ""); h.PlanHook != nil && !x.Committed.Run.Changed() && !x.Index().Referenced[x.Committed.Run] {
		return -1, h
	}
	waves := x.Committed.Run.Status.Waves
	for i := range min(open+1, int32(len(waves))) {
		begun, ready := x.started(i)
		if h := x.due(planning.BeforeWave, waves[i].Name); h.PlanHook != nil && (begun || ready) {
			return i - 1, h
		}
		if h := x.due(planning.AfterWave, waves[i].Name); h.PlanHook != nil && begun && i < open {
			return i, h
		}
	}
	return open, dueHook{}
}

// lastGate returns the next hook after the last application.
func (x planGates) lastGate() dueHook {
	if _, h := x.gate(int32(len(x.Committed.Run.Status.Waves))); h.PlanHook != nil {
		return h
	}
	return x.due(planning.AfterPlan, "")
}

// started reports whether an application of a wave has a run, or could have one now.
func (x planGates) started(wave int32) (begun, ready bool) {
	for i, s := range x.states {
		if x.Committed.Run.Status.Applications[i].Wave == wave {
			begun, ready = begun || s.run != "", ready || s.ready
		}
	}
	return begun, ready
}

// run runs a due hook, if there is one. Hooks run one at a time, and at most one in a step.
func (x planGates) run(h dueHook) {
	if h.PlanHook != nil && !x.atHook && x.InPhase(v1alpha1.RunWaves) && x.AbortedBy() == "" && runstate.ParentPaused(x.Case) == nil {
		x.atHook = true
		hooks.Run(x.Step, h.PlanHook, h.step)
	}
}

// dueHook is a hook that must run, with the name of its step. The zero value means none.
type dueHook struct {
	*v1alpha1.PlanHook
	step string
}

// due returns the first unfinished hook at a point.
func (x planGates) due(point v1alpha1.HookPoint, wave string) dueHook {
	plan := planning.PlanOf(x.Snapshot, x.Committed.Run)
	if plan == nil {
		return dueHook{}
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if h.At == point && h.BelongsTo(x.Committed.Run.Spec.Action) && (h.Wave == "" || h.Wave == wave) && !hooks.Passed(x.Case, h, planHookStep(h, wave)) {
			return dueHook{h, planHookStep(h, wave)}
		}
	}
	return dueHook{}
}

// planHookStep names a hook's step. A hook that runs for several waves has one step for each.
func planHookStep(h *v1alpha1.PlanHook, wave string) string {
	if wave == "" {
		return snapshot.StepHook + h.Name
	}
	return snapshot.StepHook + h.Name + "." + wave
}

// retryAfterResume resumes a run that a hook has stopped, and retries the hook, when a user asks for that.
func (x planGates) retryAfterResume() {
	for _, a := range runstate.PendingActions(x.Step, v1alpha1.StepResume) {
		st := x.Status()
		if st.Phase != v1alpha1.RunPaused || st.Reason != snapshot.ReasonHookFailed {
			return
		}
		if at := st.Timeline.PausedAt; at == nil || !a.CreationTimestamp.Time.Before(at.Truncate(time.Second)) {
			x.RecordAction(a)
			x.AdoptFixedHooks(x.Committed.Run)
			x.Resume("requested by " + a.Spec.Approver)
		}
	}
}
