// Package routereport defines the report on a route that an agent sends to the hub.
package routereport

import (
	"crypto/sha256"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Report is the JSON status of a RouteReport message.
type Report struct {
	v1alpha1.ClusterRoute
	// Peers is the PeerDigest of the route that the agent has applied. Older agents leave it empty.
	Peers string `json:"peers,omitempty"`
}

// PeerDigest identifies the addresses that the other clusters have published. They can change without a new epoch or generation.
func PeerDigest(reports []v1alpha1.ClusterRoute, cluster string) string {
	addresses := map[string][]string{}
	for _, r := range reports {
		if r.Cluster != cluster && len(r.Addresses) > 0 {
			addresses[r.Cluster] = r.Addresses
		}
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, addresses))) // fmt sorts maps.
}

// Against returns the report as it counts beside the current reports of all clusters. A proof of other peer addresses
// counts as Pending.
func (r Report) Against(current []v1alpha1.ClusterRoute) v1alpha1.ClusterRoute {
	status := r.ClusterRoute
	if status.State == v1alpha1.RouteProven && r.Peers != "" && r.Peers != PeerDigest(current, r.Cluster) {
		status.State, status.Reason, status.Message = v1alpha1.RoutePending, "PeerStarting", "this cluster's agent has not yet applied the new addresses for "+
			"forwarding traffic to another cluster"
	}
	return status
}
