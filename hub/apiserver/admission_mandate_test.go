package apiserver

import (
	"context"
	"fmt"
	"slices"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// withRoles returns the client of a user, once the hub has seen the user's bindings.
func (h *hub) withRoles(t *testing.T, name string, roles ...string) client.Client {
	for i, role := range append(roles, RoleViewer) { // The last binding arrives last.
		apply(t, in(h.admin(), rbacv1.SchemeGroupVersion.WithResource("clusterrolebindings"), ""),
			fmt.Sprintf("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: %s-%d}, "+
				"roleRef: {kind: ClusterRole, name: '%s'}, subjects: [{kind: User, name: %[1]s}]}", name, i, role), "test")
	}
	c := h.typed(t, h.as(name))
	eventually(t, name+" has the roles", func(ctx context.Context) string {
		if err := c.List(ctx, &v1alpha1.RecoveryPlanList{}); err != nil {
			return err.Error()
		}
		return ""
	})
	return c
}

func testMandatoryPlans(t *testing.T, h *hub) {
	ctx, admin := t.Context(), h.typed(t, h.admin())
	firefighter, owner, operator := h.withRoles(t, "fay", RoleOperator, RoleBreakGlass), h.withRoles(t, "oscar", RolePlanOwner),
		h.withRoles(t, "otto", RoleOperator)
	team := h.withRoles(t, "tess", RoleTeam)
	patch := func(c client.Client, object client.Object, text string) error {
		return c.Patch(ctx, object, client.RawPatch(types.MergePatchType, []byte(text)))
	}
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "governed", Labels: map[string]string{"tier": "governed"}}}
	app.Spec.Datasets = []string{"governed"}
	succeeds(t, admin.Create(ctx, app))
	plan := &v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: "books"}}
	plan.Spec.Enforcement, plan.Spec.Applications.LabelSelector = v1alpha1.PlanMandatory, &metav1.LabelSelector{MatchLabels: app.Labels}
	forbiddenFor(t, "an operator creates a mandatory plan", operator.Create(ctx, plan), RolePlanOwner)
	succeeds(t, owner.Create(ctx, plan))
	defer func() { succeeds(t, owner.Delete(ctx, plan)) }()

	for what, err := range map[string]error{
		"makes it optional": patch(operator, plan, `{"spec":{"enforcement":"Optional"}}`),
		"gives it an owner": patch(operator, plan, `{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Namespace","name":"gone","uid":"gone"}]}}`),
		"deletes it":        operator.Delete(ctx, plan),
		"relabels":          patch(team, app, `{"metadata":{"labels":null}}`),
		"drops the dataset": patch(team, app, `{"spec":{"datasets":["other"]}}`),
		"deletes the app":   team.Delete(ctx, app),
	} {
		forbiddenFor(t, "a user who does not own the plan "+what, err, RolePlanOwner)
	}

	succeeds(t, patch(admin, plan, `{"spec":{"use":"Automatic"}}`))
	succeeds(t, patch(operator, plan, `{"metadata":{"annotations":{"tripod.dev/edits":"[]"}}}`))
	if want := []v1alpha1.PlanEdit{{Generation: 1, User: "oscar"}, {Generation: 2, User: "tripod:admin"}}; !slices.Equal(plan.Edits(), want) {
		t.Errorf("the plan's edits are %v, want %v", plan.Edits(), want)
	}

	request := func(c client.Client, change func(*v1alpha1.RecoveryRunSpec)) error {
		run := testRun(app.Name)
		change(&run.Spec)
		return c.Create(ctx, run, client.DryRunAll)
	}
	breakGlass := func(s *v1alpha1.RecoveryRunSpec) { s.Override, s.Reason = v1alpha1.OverrideBreakGlass, "fire" }
	forbiddenFor(t, "a move without the plan", request(operator, func(*v1alpha1.RecoveryRunSpec) {}), "add --plan books")
	forbiddenFor(t, "break-glass without the role", request(operator, breakGlass), RoleBreakGlass)
	succeeds(t, request(operator, func(s *v1alpha1.RecoveryRunSpec) { s.Plan = plan.Name }))
	succeeds(t, request(operator, func(s *v1alpha1.RecoveryRunSpec) { s.Action = v1alpha1.ActionDrill }))
	succeeds(t, request(firefighter, breakGlass))
	if request(firefighter, func(s *v1alpha1.RecoveryRunSpec) { s.Override = v1alpha1.OverrideBreakGlass }) == nil {
		t.Error("break-glass needs no reason")
	}
}
