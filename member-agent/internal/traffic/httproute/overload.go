package httproute

import (
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
)

// The response to a shed request has the header RefusedHeader with the value RefusedShed.
const (
	RefusedHeader = "Tripod-Refused"
	RefusedShed   = "shed"
)

// ShareOfLimits returns one gateway pod's part of the limits of some backend pods, or nil if there are no limits.
// It rounds up, because gateways treat a limit of zero as no limit.
func ShareOfLimits(limits *v1alpha1.RequestLimits, readyPods, gatewayPods int) *v1alpha1.AppliedLimits {
	if limits == nil {
		return nil
	}
	pods, gateways := int64(max(1, readyPods)), int64(max(1, gatewayPods))
	share := func(perPod int32) int64 { return (int64(perPod)*pods + gateways - 1) / gateways }
	return &v1alpha1.AppliedLimits{
		ReadyPods: int32(readyPods), ConcurrentRequests: share(limits.ConcurrentRequestsPerPod), RequestsPerSecond: share(limits.RequestsPerSecondPerPod),
	}
}

// Shedding holds the path prefixes that a cluster refuses now. They have no trailing slash.
type Shedding []string

// ShedIn returns the paths to shed if a center has lost all of the route's endpoints. health returns the results of the
// local health checks for each address of another cluster.
func ShedIn(g *v1alpha1.GlobalService, local string, hubCurrent bool, health func(cluster string) []peerhealth.Health) (paths Shedding) {
	if len(g.Spec.HTTP.ShedWhenCenterLost) == 0 {
		return nil
	}
	lost := func(cluster string) bool {
		checks := health(cluster)
		all := func(holds func(peerhealth.Health) bool) bool {
			return len(checks) > 0 && !slices.ContainsFunc(checks, func(h peerhealth.Health) bool { return !holds(h) })
		}
		if hubCurrent {
			return g.Site(cluster).Lost || all(func(h peerhealth.Health) bool { return h.Lost })
		}
		// The hub's last word may be outdated in either direction.
		return all(func(h peerhealth.Health) bool { return h.Down }) ||
			g.Site(cluster).Lost && !slices.ContainsFunc(checks, func(h peerhealth.Health) bool { return h.Up })
	}
	survives := map[string]bool{g.Site(local).Center: true}
	for _, e := range g.Spec.Endpoints {
		center := g.Site(e.Cluster).Center
		survives[center] = survives[center] || !lost(e.Cluster)
	}
	if !slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return !survives[g.Site(e.Cluster).Center] }) {
		return nil
	}
	for _, path := range g.Spec.HTTP.ShedWhenCenterLost {
		paths = append(paths, strings.TrimSuffix(path.PathPrefix, "/"))
	}
	return paths
}

// Targets returns the entry for the route's status, if paths are shed.
func (s Shedding) Targets() []v1alpha1.RouteTarget {
	if len(s) == 0 {
		return nil
	}
	return []v1alpha1.RouteTarget{{Match: strings.Join(s, ", "), Reason: v1alpha1.TargetShed}}
}
