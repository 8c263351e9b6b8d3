package service

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func (r *recovery) ListPlans(ctx context.Context, asked *hubv1.ListPlansRequest) (*hubv1.ListPlansResponse, error) {
	return page(asked.GetPageSize(), func(limit int64) (*hubv1.ListPlansResponse, error) {
		var list v1alpha1.RecoveryPlanList
		err := r.list(ctx, asked, limit, &list)
		return &hubv1.ListPlansResponse{Plans: each(list.Items, asked.GetView(), showPlan), NextPageToken: list.Continue}, err
	})
}

func (r *recovery) GetPlan(ctx context.Context, asked *hubv1.GetPlanRequest) (*hubv1.Plan, error) {
	plan := &v1alpha1.RecoveryPlan{}
	err := r.get(ctx, plans, "name", asked.GetName(), plan)
	return showPlan(plan, asked.GetView()), err
}

func showPlan(p *v1alpha1.RecoveryPlan, view hubv1.View) *hubv1.Plan {
	shown := &hubv1.Plan{Mandatory: p.Spec.Enforcement == v1alpha1.PlanMandatory, Name: named(plans, p.Name),
		Use: string(p.Spec.Use), Conditions: each(p.Status.Conditions, view, showCondition), Object: whole(p, view),
		Ready: p.Status.ObservedGeneration == p.Generation && meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionReady)}
	for _, w := range p.Spec.Waves {
		shown.Waves = append(shown.Waves, w.Name)
	}
	for _, h := range p.Spec.Hooks {
		shown.Hooks = append(shown.Hooks, h.Name)
	}
	return shown
}
