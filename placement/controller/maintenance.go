package controller

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// describeMaintenance sets the condition Maintenance of a placement that divides replicas. The
// maintenance run waits for its reason, which is the stage that the decision was made for.
func (sw *statusWriter) describeMaintenance(b *placementState, p *v1alpha1.Placement) {
	i := slices.IndexFunc(sw.fleet, func(c placement.Cluster) bool {
		_, holds := v1alpha1.ShareOf(b.next.Shares, c.Name)
		return c.Maintenance != "" && (holds || slices.Contains(b.next.Left, c.Name))
	})
	switch {
	case i < 0 || p.Spec.Replicas.Strategy != v1alpha1.StrategyDivide:
		sw.unset(p, v1alpha1.ConditionMaintenance)
	case !b.next.Scheduled():
		sw.set(p, v1alpha1.ConditionMaintenance, metav1.ConditionFalse, string(sw.fleet[i].Maintenance),
			"the pods cannot be moved for the cluster maintenance, because scheduling fails. The condition \"Scheduled\" gives the reason")
	case b.next.NotDrained != "":
		sw.set(p, v1alpha1.ConditionMaintenance, metav1.ConditionFalse, string(sw.fleet[i].Maintenance), b.next.NotDrained)
	default:
		sw.set(p, v1alpha1.ConditionMaintenance, metav1.ConditionTrue, string(sw.fleet[i].Maintenance),
			"other clusters have taken over the pods of cluster "+sw.fleet[i].Name+", which is under maintenance")
	}
}
