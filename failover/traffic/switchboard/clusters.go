package switchboard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routereport"
)

// unproven records when the leader first saw that a version of a route was not proven everywhere.
type unproven struct {
	version v1alpha1.ClusterRoute
	since   time.Time
}

// clusterReports returns status.clusters. A cluster that has not reported to this member keeps its entry.
func (r *reporter) clusterReports(g *v1alpha1.GlobalService) (reports []v1alpha1.ClusterRoute) {
	for _, cluster := range g.RoutedClusters() {
		report := g.RouteIn(cluster)
		if source := r.board.config.Report; source != nil {
			if latest, ok := source(g, cluster); ok {
				report = latest
			}
		}
		if report.Cluster != "" {
			reports = append(reports, report)
		}
	}
	if !sameBackends(g.Status.Clusters, reports) { // No agent can have applied an address that is not committed yet.
		for i, report := range reports {
			reports[i] = routereport.Report{ClusterRoute: report, Peers: routereport.PeerDigest(g.Status.Clusters, report.Cluster)}.Against(reports)
		}
	}
	return reports
}

// clusterProgress describes the clusters that have failed to apply a route, or are slow to prove it.
// waiting is true while the others are still within slowAfter.
func (r *reporter) clusterProgress(g *v1alpha1.GlobalService) (failed, slow []string, waiting bool) {
	clusters := g.UnprovenClusters()
	if len(clusters) == 0 {
		r.unproven.Delete(keyOf(g))
		return nil, nil, false
	}
	value, _ := r.unproven.Load(keyOf(g))
	first, ok := value.(unproven)
	if !ok || !g.IsCurrent(first.version) {
		version := v1alpha1.ClusterRoute{Epoch: g.Status.Epoch, ObservedGeneration: g.Generation, KeysVersion: g.KeysVersion(), Suspended: g.Status.Suspended}
		first = unproven{version, time.Now()}
		r.unproven.Store(keyOf(g), first)
	}
	for _, cluster := range clusters {
		switch report := g.RouteIn(cluster); {
		case report.State == v1alpha1.RouteFailed:
			failed = append(failed, fmt.Sprintf("cluster %s cannot apply the traffic route: %s", cluster, report.Message))
		case time.Since(first.since) >= slowAfter:
			slow = append(slow, fmt.Sprintf("cluster %s does not serve the current route yet: %s", cluster,
				cmp.Or(report.Message, "its agent has not reported the route's status. Check with `tripodctl clusters` that the agent is connected and up to date")))
		default:
			waiting = true
			r.queue.AddAfter(keyOf(g), slowAfter/4)
		}
	}
	return failed, slow, waiting
}

// sameBackends is true if two lists of reports give other clusters the same addresses and readiness.
func sameBackends(a, b []v1alpha1.ClusterRoute) bool {
	return slices.EqualFunc(a, b, func(a, b v1alpha1.ClusterRoute) bool {
		return a.Cluster == b.Cluster && a.BackendReady == b.BackendReady && slices.Equal(a.Addresses, b.Addresses)
	})
}
