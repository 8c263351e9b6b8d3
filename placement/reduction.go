package placement

import (
	"maps"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// LostCenters returns the sorted names of the lost centers that reduce a Placement. A center is lost when the leases of
// all its clusters are over. While a new leader knows neither that nor the opposite, a reduced Placement stays reduced.
func LostCenters(p *v1alpha1.Placement, clusters []Cluster) []string {
	reduction := p.Spec.WhileCenterLost
	if reduction == nil {
		return nil
	}
	reduced := slices.ContainsFunc(p.Status.Decisions, func(share v1alpha1.PlacementDecision) bool { return share.ReducedToPercent != nil })
	survives := map[string]bool{}
	for _, c := range clusters {
		if c.Accepted && (len(reduction.Centers) == 0 || slices.Contains(reduction.Centers, c.Center)) {
			survives[c.Center] = survives[c.Center] || c.Lease == LeaseHeld || c.Lease == LeaseUnknown && !reduced
		}
	}
	maps.DeleteFunc(survives, func(_ string, survives bool) bool { return survives })
	return slices.Sorted(maps.Keys(survives))
}

// WithReduction returns a copy of shares that are reduced as the Placement declares, or not at all.
func WithReduction(p *v1alpha1.Placement, shares []v1alpha1.PlacementDecision, reduced bool) []v1alpha1.PlacementDecision {
	shares = slices.Clone(shares)
	for i := range shares {
		if shares[i].ReducedToPercent = nil; reduced {
			shares[i].ReducedToPercent = new(p.Spec.WhileCenterLost.ReplicasPercent)
		}
	}
	return shares
}

// IsJob reports whether a reference names a Job or a CronJob.
func IsJob(ref v1alpha1.TemplateReference) bool {
	return (ref.Kind == "Job" || ref.Kind == "CronJob") && ref.GroupVersionKind().Group == "batch"
}
