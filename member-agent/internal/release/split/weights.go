package split

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxWeight is the highest weight that Gateway API accepts.
const maxWeight = 1_000_000

// Share is the weight of a cluster, or of the local cluster's canary.
type Share struct {
	Cluster string
	Canary  bool
	Weight  int32
}

// Shares divides the local cluster's weight between its main backend and its canary. The other clusters keep their
// shares of the requests. The canary's weight is rounded down.
func (s Split) Shares(destinations []v1alpha1.RouteDestination, local string) (shares []Share) {
	scale := int32(1)
	if s.Percent > 0 && slices.ContainsFunc(destinations, func(d v1alpha1.RouteDestination) bool { return d.Cluster == local }) {
		scale = 100
		for _, d := range destinations {
			scale = min(scale, maxWeight/max(d.Weight, 1))
		}
	}
	for _, d := range destinations {
		weight, canary := d.Weight*scale, int32(0)
		if d.Cluster == local {
			canary = weight * int32(s.Percent) / 100
		}
		shares = append(shares, Share{Cluster: d.Cluster, Weight: weight - canary}, Share{Cluster: d.Cluster, Canary: true, Weight: canary})
	}
	return slices.DeleteFunc(shares, func(share Share) bool { return share.Weight == 0 })
}
