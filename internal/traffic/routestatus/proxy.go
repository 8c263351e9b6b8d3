package routestatus

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ProxyProblems describes the proxies that are bypassed or incomplete in the clusters that have proven the route.
func ProxyProblems(g *v1alpha1.GlobalService) (problems []string) {
	const bypassed = "the Services in cluster %s bypass the proxy, so connections can hang after a failover: %s"
	for _, cluster := range g.RoutedClusters() {
		switch proxy := g.RouteIn(cluster).Proxy; {
		case g.Spec.Proxy == nil || ClusterState(g, cluster) != Proven:
		case proxy == nil:
			problems = append(problems, fmt.Sprintf(bypassed, cluster, "the agent does not support proxies. Upgrade it"))
		case proxy.ReadyPods == 0:
			problems = append(problems, fmt.Sprintf(bypassed, cluster, proxy.Message))
		case proxy.Message != "":
			problems = append(problems, fmt.Sprintf("the proxy in cluster %s has %d of %d pods ready: %s", cluster, proxy.ReadyPods, proxy.Pods, proxy.Message))
		}
	}
	return problems
}
