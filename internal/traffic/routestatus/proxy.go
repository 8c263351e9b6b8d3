package routestatus

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CheckProxy is the preflight check that shows the ProxyProblem of each cluster.
const CheckProxy = "Proxy"

// ProxyProblems describes the proxies that are bypassed or incomplete in the clusters that have proven the route.
func ProxyProblems(g *v1alpha1.GlobalService) (problems []string) {
	for _, cluster := range g.RoutedClusters() {
		if problem := ProxyProblem(g, cluster); problem != "" && ClusterState(g, cluster) == Proven {
			problems = append(problems, problem)
		}
	}
	return problems
}

// ProxyProblem describes a cluster's last report of its proxy, or is empty if nothing is wrong.
func ProxyProblem(g *v1alpha1.GlobalService, cluster string) string {
	const bypassed = "the Services in cluster %s bypass the proxy, so connections can hang after a failover: %s"
	switch proxy := g.RouteIn(cluster).Proxy; {
	case g.Spec.Proxy == nil:
	case proxy == nil:
		return fmt.Sprintf(bypassed, cluster, "the agent does not support proxies. Upgrade it")
	case proxy.ReadyPods == 0:
		return fmt.Sprintf(bypassed, cluster, proxy.Message)
	case g.Pooler() != nil && proxy.Pooler == nil:
		return fmt.Sprintf("the proxy in cluster %s has no pooler, so its clients get errors in a switchover. Upgrade the agent", cluster)
	case proxy.Message != "":
		return fmt.Sprintf("the proxy in cluster %s has %d of %d pods ready: %s", cluster, proxy.ReadyPods, proxy.Pods, proxy.Message)
	}
	return ""
}
