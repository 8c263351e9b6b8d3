package monitor

import (
	"slices"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

var (
	routeState = gauge("tripod_service_route_state", "Rollout state of a GlobalService's traffic routing in each cluster, "+
		"given in the state label: Proven (confirmed), Pending, Failed or Lost (cluster unreachable). The value is always 1.",
		"namespace", "service", "cluster", "state")
	gatewayPods = gauge("tripod_service_gateway_pods", "Number of a GlobalService's gateway pods in each reachable cluster, "+
		"by whether they are confirmed to use the current routing (label proven).",
		"namespace", "service", "cluster", "proven")
	proxyPods = gauge("tripod_service_proxy_ready_pods", "Number of ready pods of a GlobalService's database proxy in each reachable cluster. "+
		"At 0, the cluster's Services connect directly to the database.",
		"namespace", "service", "cluster")
	shedding = gauge("tripod_service_shedding", "Is 1 while a cluster's gateway refuses the paths in a GlobalService's spec.http.shedWhenCenterLost.",
		"namespace", "service", "cluster")
	trafficRatio = gauge("tripod_service_traffic_ratio", "Fraction of a GlobalService's traffic that each entry point (a cluster's gateway, "+
		"or DNS) sends to each cluster. Header and cookie rules are not counted.",
		"namespace", "service", "entry", "destination")
)

func (s scrape) route(g *v1alpha1.GlobalService) {
	summary := routestatus.Summarize(g)
	for _, c := range summary.Clusters {
		s.tell(routeState, 1, g.Namespace, g.Name, c.Cluster, string(c.State))
		if g.Spec.Proxy != nil && c.State != routestatus.Lost {
			s.tell(proxyPods, float64(ptr.Deref(c.Proxy, v1alpha1.ProxyStatus{}).ReadyPods), g.Namespace, g.Name, c.Cluster)
		}
		if !c.Outdated && slices.ContainsFunc(g.RouteIn(c.Cluster).Targets, func(t v1alpha1.RouteTarget) bool { return t.Reason == v1alpha1.TargetShed }) {
			s.tell(shedding, 1, g.Namespace, g.Name, c.Cluster)
		}
		if c.Outdated {
			c.ProvenPods = 0
		}
		if c.GatewayPods > 0 && c.State != routestatus.Lost {
			s.tell(gatewayPods, float64(c.ProvenPods), g.Namespace, g.Name, c.Cluster, "true")
			s.tell(gatewayPods, float64(c.GatewayPods-c.ProvenPods), g.Namespace, g.Name, c.Cluster, "false")
		}
	}
	seen := map[string]bool{} // a duplicate series would fail the scrape
	for _, f := range summary.Flows {
		if f.Match != "default" || g.Site(f.Entry).Lost || seen[f.Entry] {
			continue
		}
		seen[f.Entry] = true
		for _, d := range f.Destinations {
			s.tell(trafficRatio, d.Percent/100, g.Namespace, g.Name, f.Entry, d.Cluster)
		}
	}
}
