package takeover

import (
	"context"
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// budgetSuffix ends the name of the Placement of the PodDisruptionBudget. The budget has a placement
// of its own, because it must disappear with that placement, and the database must not.
const budgetSuffix = "-budget"

// budgetManifests are a PodDisruptionBudget that makes a node drain wait for Tripod, and its
// Placement. A cluster whose own budget covers the pod gets none: Kubernetes refuses to evict a
// pod that has two budgets.
func (t *plan) budgetManifests(ctx context.Context, set *appsv1.StatefulSet) []client.Object {
	podLabel := map[string]string{appsv1.StatefulSetPodNameLabel: t.pod().Name}
	clusters := slices.DeleteFunc(t.all(), func(cluster string) bool {
		own := t.ownBudget(ctx, cluster, labels.Merge(set.Spec.Template.Labels, podLabel))
		if own != "" {
			t.note("Cluster %s already has the PodDisruptionBudget %s, so Tripod does not add its own. "+
				"To get a switchover before a node drain evicts the primary, make sure that the budget is named %s and has minAvailable: 1.",
				cluster, own, t.Set.Name)
		}
		return own != ""
	})
	if len(clusters) == 0 {
		return nil
	}
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: t.named(t.Set.Name), Spec: policyv1.PodDisruptionBudgetSpec{
		MinAvailable: new(intstr.FromInt(1)), Selector: &metav1.LabelSelector{MatchLabels: podLabel}, UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow)}}
	placement := t.placement(t.Set.Name+budgetSuffix, clusters,
		[]v1alpha1.ResourceSelector{{APIVersion: "policy/v1", Kind: "PodDisruptionBudget", Name: t.Set.Name}})
	placement.Spec.WhenRemoved = v1alpha1.WhenRemovedKeepData
	return []client.Object{budget, placement}
}

// ownBudget names a cluster's own PodDisruptionBudget that covers the pod or has the StatefulSet's name, or is empty.
func (t *connections) ownBudget(ctx context.Context, cluster string, pod labels.Set) string {
	var budgets policyv1.PodDisruptionBudgetList
	_ = t.clusters[cluster].List(ctx, &budgets, client.InNamespace(t.Set.Namespace)) // what the caller may not read is not checked
	for _, b := range budgets.Items {
		if b.Annotations[v1alpha1.AnnotationCreatedBy] == "protect" {
			continue // an earlier attempt has placed it
		}
		if selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); b.Name == t.Set.Name || err == nil && selector.Matches(pod) {
			return b.Name
		}
	}
	return ""
}

// BudgetObjects returns those objects of the hub that a takeover has created for the
// PodDisruptionBudget of a StatefulSet. Deleting them deletes the budget in the clusters.
func BudgetObjects(ctx context.Context, hub client.Reader, set client.ObjectKey) ([]client.Object, error) {
	budget, placement := &policyv1.PodDisruptionBudget{}, &v1alpha1.Placement{}
	err := errors.Join(client.IgnoreNotFound(hub.Get(ctx, set, budget)),
		client.IgnoreNotFound(hub.Get(ctx, client.ObjectKey{Namespace: set.Namespace, Name: set.Name + budgetSuffix}, placement)))
	return slices.DeleteFunc([]client.Object{budget, placement}, func(o client.Object) bool { return !CreatedByProtect(o) }), err
}
