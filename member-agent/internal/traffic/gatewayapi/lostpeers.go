package gatewayapi

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
)

// dropLostPeers makes an ActiveOnly route refuse requests while the active cluster does not respond. A client can safely
// retry a refused request, but not one that has timed out. An agent without a lease keeps the route, because its own
// network or CPU may be at fault.
func (u *update) dropLostPeers() {
	if !u.HubCurrent || u.Service.Spec.Mode.ServesEverywhere() {
		return
	}
	mayRespond := func(d v1alpha1.RouteDestination) bool {
		return d.Cluster == u.Cluster.Name || slices.ContainsFunc(u.healthOf(d.Cluster), func(h peerhealth.Health) bool { return !h.Lost })
	}
	for i := range u.Status.Targets {
		if target := &u.Status.Targets[i]; len(target.Destinations) > 0 && !slices.ContainsFunc(target.Destinations, mayRespond) {
			target.Destinations, target.Reason = nil, v1alpha1.TargetNoDestination
		}
	}
}
