package planning

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ApprovalPolicy returns the policy by which a run's approvals are counted.
func ApprovalPolicy(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) v1alpha1.ApprovalPolicy {
	if k := s.KeySpaceOf(run); k != nil && k.Spec.Approvals != nil && run.Status.Approvals == nil {
		return *k.Spec.Approvals
	}
	return run.ApprovalPolicy(PlanOf(s, run))
}

// CurrentPlan returns the RecoveryPlan that a run names as it is now, or nil.
func CurrentPlan(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryPlan {
	if i := slices.IndexFunc(s.Plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Name == run.Spec.Plan }); i >= 0 {
		return s.Plans[i]
	}
	return nil
}

// KeptPlan returns the copy that a run or its parent has, or nil.
func KeptPlan(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) *v1alpha1.RunPlan {
	if parent := s.Index().ParentOf(run); run.Status.Plan == nil && parent != nil && !run.Spec.ForPlan() {
		return parent.Status.Plan
	}
	return run.Status.Plan
}

// PlanOf returns the plan that a run follows, or nil.
func PlanOf(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryPlan {
	if run.Spec.Plan == "" {
		return nil
	}
	kept := KeptPlan(s, run)
	if kept == nil {
		return CurrentPlan(s, run)
	}
	plan := &v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: run.Spec.Plan, Generation: kept.Generation}, Spec: kept.Spec}
	if kept.Validated {
		plan.Annotations = map[string]string{v1alpha1.AnnotationJudged: "true"}
	}
	return plan
}

// WithHeaders returns a hook with the HTTP headers that the current plan has for the same URL.
func WithHeaders(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, h *v1alpha1.PlanHook) v1alpha1.PlanHook {
	hook := *h.DeepCopy()
	if now := HookNamed(CurrentPlan(s, run), h.Name); now != nil && now.HTTP != nil && hook.HTTP != nil && now.HTTP.URL == hook.HTTP.URL {
		hook.HTTP.Headers = maps.Clone(now.HTTP.Headers)
	}
	return hook
}

func HookNamed(plan *v1alpha1.RecoveryPlan, name string) *v1alpha1.PlanHook {
	if plan == nil {
		return nil
	}
	if i := slices.IndexFunc(plan.Spec.Hooks, func(h v1alpha1.PlanHook) bool { return h.Name == name }); i >= 0 {
		return &plan.Spec.Hooks[i]
	}
	return nil
}

// MandatoryPlan returns the first plan that is mandatory for an application, or nil.
func MandatoryPlan(s *snapshot.Snapshot, app *v1alpha1.Application) *v1alpha1.RecoveryPlan {
	if i := slices.IndexFunc(s.Plans, func(p *v1alpha1.RecoveryPlan) bool { return p.Governs(app) }); i >= 0 {
		return s.Plans[i]
	}
	return nil
}
