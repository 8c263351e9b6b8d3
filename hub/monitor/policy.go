package monitor

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var notReadyByPolicy = gauge("tripod_application_not_ready_by_policy",
	"Set to 1 while an application is reported as not Ready because its failover policy is Manual or Approval.",
	"namespace", "application")

// failoverPolicies does not rely on the recovery mode alone, which is also Approval while a fault or a hold excludes the
// automatic target.
func (s scrape) failoverPolicies(apps []*v1alpha1.Application, datasets []*v1alpha1.Dataset, clusters []*v1alpha1.Cluster) {
	sites := make(map[string]v1alpha1.Place, len(clusters))
	for _, c := range clusters {
		sites[c.Name] = v1alpha1.Place{Center: c.Spec.Center, Region: c.Spec.Region}
	}
	leavesRegion := make(map[types.NamespacedName]bool, len(datasets))
	for _, d := range datasets {
		primary := sites[d.Status.Primary]
		leavesRegion[types.NamespacedName{Namespace: d.Namespace, Name: d.Name}] = !slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool {
			return sites[m.Cluster].Region == primary.Region && sites[m.Cluster].Center != primary.Center
		})
	}
	for _, app := range apps {
		policy := cmp.Or(app.Spec.Failover.WithinRegion, v1alpha1.FailoverAutomatic)
		for _, name := range app.DatasetNames() {
			if leavesRegion[types.NamespacedName{Namespace: app.Namespace, Name: name}] {
				policy = app.Spec.Failover.AcrossRegions
			}
		}
		mode := app.CurrentHealth().Recovery
		needsOperator := mode == v1alpha1.RecoveryManual || mode == v1alpha1.RecoveryApproval
		s.tell(notReadyByPolicy, truth(needsOperator && policy != v1alpha1.FailoverAutomatic), app.Namespace, app.Name)
	}
}
