package routestatus

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Exclusion is the reason why a cluster receives no traffic.
type Exclusion string

// The values appear in the JSON output of tripodctl.
const (
	clusterLost    Exclusion = "Lost"
	standby        Exclusion = "Standby"
	outOfService   Exclusion = "OutOfService"
	noReadyBackend Exclusion = "NoReadyBackend"
	noAddress      Exclusion = "NoAddress"
	probeFailed    Exclusion = "ProbeFailed"
	drained        Exclusion = "Drained"
	zeroWeight     Exclusion = "ZeroWeight"
	lagging        Exclusion = "Lagging"
	farther        Exclusion = "Farther"
	unreachable    Exclusion = "Unreachable"
)

// Text returns a short phrase for a table or a message.
func (e Exclusion) Text() string {
	return map[Exclusion]string{
		clusterLost: "lost", standby: "standby", outOfService: "out of service", noReadyBackend: "no ready backend",
		noAddress: "no address that other clusters can reach", probeFailed: "TCP probe fails", drained: "drained", zeroWeight: "weight 0",
		lagging: "replication lag too high or unknown", farther: "farther away", unreachable: "unreachable from here",
	}[e]
}

// Unavailable returns why a cluster should not receive traffic whatever its weight, or "" if it can.
func Unavailable(g *v1alpha1.GlobalService, cluster string) Exclusion {
	if g.ClusterDriver() == "" {
		return unavailableInDNS(g, cluster)
	}
	if reason := inactive(g, cluster); reason != "" {
		return reason
	}
	return unusableBackend(g, cluster)
}

func inactive(g *v1alpha1.GlobalService, cluster string) Exclusion {
	switch {
	case g.Site(cluster).Lost:
		return clusterLost
	case slices.Contains(g.Status.Active, cluster):
		return ""
	case g.Spec.Mode.ServesEverywhere():
		return outOfService
	}
	return standby
}

func unavailableInDNS(g *v1alpha1.GlobalService, cluster string) Exclusion {
	responds := func(e v1alpha1.ServiceEndpoint) bool { return !slices.Contains(g.Status.Silent, e.Target()) }
	switch reason, serving := inactive(g, cluster), servingEndpoints(g, cluster); {
	case reason != "":
		return reason
	case len(serving) == 0:
		return drained
	case !slices.ContainsFunc(serving, responds):
		return probeFailed
	}
	return ""
}

func unusableBackend(g *v1alpha1.GlobalService, cluster string) Exclusion {
	switch {
	case len(servingEndpoints(g, cluster)) == 0:
		return drained
	case !g.RouteIn(cluster).BackendReady:
		return noReadyBackend
	}
	return ""
}

func servingEndpoints(g *v1alpha1.GlobalService, cluster string) []v1alpha1.ServiceEndpoint {
	return slices.DeleteFunc(g.EndpointsIn([]string{cluster}), func(e v1alpha1.ServiceEndpoint) bool { return e.State == v1alpha1.EndpointDrained })
}

// excludedFrom infers why an agent's current target omits a cluster. Agents report only the destinations, so the agent's
// own health check is the explanation that remains when no other applies.
func excludedFrom(g *v1alpha1.GlobalService, target v1alpha1.RouteTarget, cluster string) Exclusion {
	reason, reads := Unavailable(g, cluster), target.Reason == v1alpha1.TargetWithinLag
	if reads && reason != clusterLost {
		if !g.Site(cluster).Readable {
			return lagging
		}
		reason = unusableBackend(g, cluster)
	}
	switch {
	case reason != "":
		return reason
	case !reads && !slices.ContainsFunc(servingEndpoints(g, cluster), func(e v1alpha1.ServiceEndpoint) bool { return e.Weight > 0 }):
		return zeroWeight
	case len(g.RouteIn(cluster).Addresses) == 0:
		return noAddress
	case reads || target.Reason == v1alpha1.TargetNearest:
		return farther
	}
	return unreachable
}

// UnreachableFrom returns an entry cluster whose proven route avoids a healthy cluster because it cannot forward to it, or "".
func UnreachableFrom(g *v1alpha1.GlobalService, cluster string) string {
	for _, f := range Summarize(g).Flows {
		avoids := slices.Contains(f.Excluded, ExcludedCluster{cluster, unreachable}) || slices.Contains(f.Excluded, ExcludedCluster{cluster, noAddress})
		if avoids && f.Reason == v1alpha1.TargetWeighted && ClusterState(g, f.Entry) == Proven {
			return f.Entry
		}
	}
	return ""
}
