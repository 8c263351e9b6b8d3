package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func TestThePreflightOfAPlanNamesWhatWouldStopIt(t *testing.T) {
	plan := v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: "city", Generation: 2}, Spec: v1alpha1.RecoveryPlanSpec{Use: v1alpha1.PlanOrdered},
		Status: v1alpha1.RecoveryPlanStatus{ObservedGeneration: 2,
			Preflight:  []v1alpha1.PreflightCheck{{Check: "Hook", Target: "notify", Result: v1alpha1.PreflightFailed, Message: "its Secret is not there"}},
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: "Hook", Message: "notify: its Secret is not there"}}}}
	ahead := *plan.DeepCopy()
	ahead.Name, ahead.Generation = "newer", 3
	well := *plan.DeepCopy()
	well.Name, well.Status.Preflight, well.Status.Conditions[0].Status, well.Status.Conditions[0].Reason = "well", nil, metav1.ConditionTrue, "PlanReady"
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	h := &ledgerHub{WithWatch: fake.NewClientBuilder().WithScheme(scheme).WithObjects(&plan, &ahead, &well).Build()}
	for name, want := range map[string]string{"city": "ready     False (Hook): notify: its Secret is not there",
		"newer": "has not run the preflight checks", "well": "ready     True (PlanReady)"} {
		out, _, err := h.enter(t, "preflight", "--plan", name)
		if !strings.Contains(out, want) || (err == nil) != (name == "well") || err != nil && !errors.Is(err, exit.ErrNotReady) {
			t.Errorf("%s: %v, %s", name, err, out)
		}
	}
	if _, _, err := h.enter(t, "preflight", "--plan", "gone"); err == nil || !strings.Contains(err.Error(), "tripodctl plans") {
		t.Errorf("a plan that is not there: %v", err)
	}
	if out, _, err := h.enter(t, "plans"); !errors.Is(err, exit.ErrNotReady) || !strings.Contains(out, "notify: its Secret") {
		t.Errorf("%v, %s", err, out)
	}
}

func TestPreflightSaysNotReadyThoughEveryCheckPasses(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "shop"}, Status: v1alpha1.ApplicationStatus{
		Preflight:  []v1alpha1.PreflightCheck{{Result: v1alpha1.PreflightPassed}},
		Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionFalse, Message: "the policy is Manual"}}}}
	if err := h.Create(t.Context(), app); err != nil {
		t.Fatal(err)
	}
	if _, notes, err := h.enter(t, "preflight", "pay/shop"); err != nil || notes != "application pay/shop is not Ready: the policy is Manual\n" {
		t.Errorf("%q, %v", notes, err)
	}
}

func TestPreflightWaitsUntilTheStandbyChecksAreAssessed(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	current := []v1alpha1.PreflightCheck{{Check: "StandbyObjects", Result: v1alpha1.PreflightPassed}}
	assessed := []v1alpha1.PreflightCheck{{Check: "StandbyObjects", Result: v1alpha1.PreflightFailed}}
	h.WithWatch = interceptor.NewClient(h.WithWatch, interceptor.Funcs{
		Get: func(_ context.Context, _ client.WithWatch, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			if app, ok := o.(*v1alpha1.Application); ok {
				app.Spec.Standby = &v1alpha1.Standby{}
				app.Status.Standby = &v1alpha1.StandbyStatus{Clusters: []v1alpha1.StandbyClusterStatus{{Checks: current}}}
				app.Status.Preflight, assessed = assessed, current
			}
			return nil
		},
	})
	if out, _, err := h.enter(t, "preflight", "pay/ledger"); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
