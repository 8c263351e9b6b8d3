package planning

import "tripod.dev/tripod/hub/api/v1alpha1"

// MaxCallDepth limits how deeply plans may call plans.
const MaxCallDepth = 8

// IsFinalHook is true for a hook that nothing follows. Its failure is reported, and blocks nothing.
func IsFinalHook(h *v1alpha1.PlanHook) bool {
	return h.At == "AfterVerify" || h.At == "AfterRun" || h.At == AfterPlan
}

// MayFail is true for a hook whose failure does not stop its run.
func MayFail(h *v1alpha1.PlanHook) bool {
	return h.OnFailure == v1alpha1.HookContinue || IsFinalHook(h)
}

// HookApplies is true if a hook applies to an application.
func HookApplies(h *v1alpha1.PlanHook, app *v1alpha1.Application) bool {
	return h.Applications == nil || h.Applications.Selects(app)
}

// Hook points of a plan run.
const (
	BeforePlan v1alpha1.HookPoint = "BeforePlan"
	AfterPlan  v1alpha1.HookPoint = "AfterPlan"
	BeforeWave v1alpha1.HookPoint = "BeforeWave"
	AfterWave  v1alpha1.HookPoint = "AfterWave"
)
