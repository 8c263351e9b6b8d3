package failover

import (
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Hooks around a whole plan and around its waves are gates, too: what they stand in
// front of is not begun until the journal says that they are through. What runs
// already goes on meanwhile.

// Points of a plan's run.
const (
	beforePlan v1alpha1.HookPoint = "BeforePlan"
	afterPlan  v1alpha1.HookPoint = "AfterPlan"
	beforeWave v1alpha1.HookPoint = "BeforeWave"
	afterWave  v1alpha1.HookPoint = "AfterWave"
)

// planGates are the hooks around a plan and its waves.
type planGates struct{ *planStep }

// gate is the wave up to which applications may begin, of those up to the open one: the
// one before the first hook that has to be done, which it names, too.
func (x planGates) gate(open int32) (int32, dueHook) {
	if h := x.due(beforePlan, ""); h.PlanHook != nil && !x.was.Run.Changed() && !x.indexed().traced[x.was.Run] {
		return -1, h
	}
	waves := x.was.Run.Status.Waves
	for i := range min(open+1, int32(len(waves))) {
		begun, ready := x.began(i)
		if h := x.due(beforeWave, waves[i].Name); h.PlanHook != nil && (begun || ready) {
			return i - 1, h
		}
		if h := x.due(afterWave, waves[i].Name); h.PlanHook != nil && begun && i < open {
			return i, h
		}
	}
	return open, dueHook{}
}

// lastGate is the next hook behind the last application.
func (x planGates) lastGate() dueHook {
	if _, h := x.gate(int32(len(x.was.Run.Status.Waves))); h.PlanHook != nil {
		return h
	}
	return x.due(afterPlan, "")
}

// began says whether an application of a wave has a run, or could have one now.
func (x planGates) began(wave int32) (begun, ready bool) {
	for i, s := range x.states {
		if x.was.Run.Status.Applications[i].Wave == wave {
			begun, ready = begun || s.run != "", ready || s.ready
		}
	}
	return begun, ready
}

// pass does a hook that is due, if there is one: one at a time, and once in a step.
func (x planGates) pass(h dueHook) {
	if h.PlanHook != nil && !x.atHook && x.in(v1alpha1.RunWaves) && x.abortedBy() == "" && x.obstacles.parentPaused() == nil {
		x.atHook = true
		x.hooking.do(h.PlanHook, h.step)
	}
}

// dueHook is a hook that has to be done, with the name of its step; the zero one is none.
type dueHook struct {
	*v1alpha1.PlanHook
	step string
}

// due is the first hook of a point that is not through.
func (x planGates) due(point v1alpha1.HookPoint, wave string) dueHook {
	plan := x.planning().planOf(x.was.Run)
	if plan == nil {
		return dueHook{}
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if h.At == point && h.BelongsTo(x.was.Run.Spec.Action) && (h.Wave == "" || h.Wave == wave) && !x.hookPassed(h, planHookStep(h, wave)) {
			return dueHook{h, planHookStep(h, wave)}
		}
	}
	return dueHook{}
}

// planHookStep names a hook's step: one that is done for several waves has one each.
func planHookStep(h *v1alpha1.PlanHook, wave string) string {
	if wave == "" {
		return hookStep + h.Name
	}
	return hookStep + h.Name + "." + wave
}

// pastHook has a run that a hook has stopped go on, and the hook tried again, when a
// person says so.
func (x planGates) pastHook() {
	for _, a := range x.steering.orders(v1alpha1.StepResume) {
		st := x.status()
		if st.Phase != v1alpha1.RunPaused || st.Reason != ReasonHookFailed {
			return
		}
		if at := st.Timeline.PausedAt; at == nil || !a.CreationTimestamp.Time.Before(at.Truncate(time.Second)) {
			x.follow(a)
			x.adoptFixedHooks(x.was.Run)
			x.resume("ordered by " + a.Spec.Approver)
		}
	}
}
