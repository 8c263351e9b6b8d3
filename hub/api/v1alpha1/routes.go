package v1alpha1

import (
	"slices"
	"strings"
)

// ClusterDriver returns the traffic driver that programs the clusters: TrafficService, TrafficGateway,
// TrafficIstio, or "" if spec.drivers has none of them.
func (g *GlobalService) ClusterDriver() string {
	for _, driver := range []string{TrafficService, TrafficGateway, TrafficIstio} {
		if g.HasDriver(driver) {
			return driver
		}
	}
	return ""
}

// HasDriver reports whether spec.drivers names a driver, in any letter case.
func (g *GlobalService) HasDriver(driver string) bool {
	return slices.ContainsFunc(g.Spec.Drivers, func(name string) bool { return strings.EqualFold(name, driver) })
}

// RoutedClusters returns the sorted names of the clusters that receive Services or routes.
func (g *GlobalService) RoutedClusters() []string {
	if g.ClusterDriver() == "" {
		return nil
	}
	clusters := slices.Clone(g.Spec.ClientClusters)
	for _, e := range g.Spec.Endpoints {
		clusters = append(clusters, e.Cluster)
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// Site returns a cluster's entry of status.sites, or the zero value.
func (g *GlobalService) Site(cluster string) RouteSite {
	if i := slices.IndexFunc(g.Status.Sites, func(s RouteSite) bool { return s.Cluster == cluster }); i >= 0 {
		return g.Status.Sites[i]
	}
	return RouteSite{}
}

// RouteIn returns a cluster's entry of status.clusters, or the zero value.
func (g *GlobalService) RouteIn(cluster string) ClusterRoute {
	if i := slices.IndexFunc(g.Status.Clusters, func(r ClusterRoute) bool { return r.Cluster == cluster }); i >= 0 {
		return g.Status.Clusters[i]
	}
	return ClusterRoute{}
}

// UnprovenClusters returns the clusters that are not lost and have not proven the present route.
func (g *GlobalService) UnprovenClusters() []string {
	return slices.DeleteFunc(g.RoutedClusters(), func(cluster string) bool {
		r := g.RouteIn(cluster)
		return g.Site(cluster).Lost || r.State == RouteProven && g.IsCurrent(r)
	})
}

// IsCurrent reports whether a cluster's report is about the present route.
func (g *GlobalService) IsCurrent(r ClusterRoute) bool {
	return r.Epoch == g.Status.Epoch && r.ObservedGeneration == g.Generation && r.KeysVersion == g.KeysVersion() && r.Suspended == g.Status.Suspended
}

// KeysVersion returns status.keys.version, or 0 if the GlobalService belongs to no cell.
func (g *GlobalService) KeysVersion() int64 {
	if g.Status.Keys == nil {
		return 0
	}
	return g.Status.Keys.Version
}
