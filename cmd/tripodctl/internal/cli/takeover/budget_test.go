package takeover

import (
	"slices"
	"strings"
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestThePodGetsOneDisruptionBudgetInEachCluster(t *testing.T) {
	set, s := example(t)
	own := &policyv1.PodDisruptionBudget{ObjectMeta: request.named("databases"), Spec: policyv1.PodDisruptionBudgetSpec{Selector: set.Spec.Selector}}
	unrelated := &policyv1.PodDisruptionBudget{ObjectMeta: request.named("web"),
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}}}
	taken := newTakeover(request, connections{clusters: map[string]client.Client{"north-1": fakeClient(t, own), "north-2": fakeClient(t, unrelated)}})
	taken.To = []string{"north-2"}
	taken.hub = fakeClient(t, taken.manifests(set, s, nil, nil, taken.budgetManifests(t.Context(), set)...)...)

	added, err := BudgetObjects(t.Context(), taken.hub, request.Set)
	noError(t, err)
	if len(added) != 2 || added[0].GetName() != set.Name || !slices.Equal(added[1].(*v1alpha1.Placement).Spec.Clusters.Names, []string{"north-2"}) {
		t.Fatalf("want a budget with the StatefulSet's name, placed in north-2 alone: %+v", added)
	}
	if len(taken.notes) != 1 || !strings.Contains(taken.notes[0], "north-1 already has the PodDisruptionBudget databases") {
		t.Errorf("notes: %q", taken.notes)
	}
	noError(t, taken.rollback.deleteHubObjects(t.Context()))
	if left, err := BudgetObjects(t.Context(), taken.hub, request.Set); err != nil || len(left) > 0 {
		t.Errorf("a rollback leaves %+v (%v)", left, err)
	}
}

func TestSomebodyElsesDisruptionBudgetIsNotRemoved(t *testing.T) {
	hub := fakeClient(t, &policyv1.PodDisruptionBudget{ObjectMeta: request.named(request.Set.Name)})
	if added, err := BudgetObjects(t.Context(), hub, request.Set); err != nil || len(added) > 0 {
		t.Errorf("%+v (%v)", added, err)
	}
}
