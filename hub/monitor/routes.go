package monitor

import (
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/routestatus"
)

var (
	routeState = gauge("tripod_service_route_state", "Always 1; the label state says whether a cluster serves a GlobalService's current route: Proven, "+
		"Pending, Failed or Lost.",
		"namespace", "service", "cluster", "state")
	gatewayPods = gauge("tripod_service_gateway_pods", "Gateway pods, by whether they were seen to serve the current route. Lost clusters are omitted.",
		"namespace", "service", "cluster", "proven")
	trafficRatio = gauge("tripod_service_traffic_ratio", "Share of the traffic that each entry point (a cluster's gateway, or DNS) sends to each cluster. "+
		"Header and cookie rules are not counted.",
		"namespace", "service", "entry", "destination")
)

func (s scrape) route(g *v1alpha1.GlobalService) {
	summary := routestatus.Summarize(g)
	for _, c := range summary.Clusters {
		s.tell(routeState, 1, g.Namespace, g.Name, c.Cluster, string(c.State))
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
