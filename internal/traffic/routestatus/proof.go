// Package routestatus interprets the status of a GlobalService: whether its route is proven, where its traffic goes, and why.
// The console has the same rules in model/traffic.ts. Both are tested against testdata/cases.yaml.
package routestatus

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// State is the progress of a route, as a whole or in one cluster.
type State string

// Only a whole route is Suspended, and only a cluster is Lost.
const (
	Proven    State = "Proven"
	Pending   State = "Pending"
	Failed    State = "Failed"
	Suspended State = "Suspended"
	Lost      State = "Lost"
)

// ClusterState returns the state of the current route in a cluster. The proof of an earlier route counts as Pending.
func ClusterState(g *v1alpha1.GlobalService, cluster string) State {
	switch report := g.RouteIn(cluster); {
	case g.Site(cluster).Lost:
		return Lost
	case report.State == v1alpha1.RouteFailed:
		return Failed
	case report.State == v1alpha1.RouteProven && g.IsCurrent(report):
		return Proven
	}
	return Pending
}

// Proof returns Proven if the hub's drivers and all clusters that are not lost serve the current spec and epoch.
// Any other state comes with at least one reason.
func Proof(g *v1alpha1.GlobalService) (state State, reasons []string) {
	if g.Status.Suspended {
		return Suspended, []string{"new clients are refused until the route points to the new primary: see `tripodctl runs`"}
	}
	state = Pending
	for _, cluster := range g.UnprovenClusters() {
		if ClusterState(g, cluster) == Failed {
			state = Failed
		}
		reasons = append(reasons, whyUnproven(g, cluster))
	}
	switched, clusters := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionSwitched), g.RoutedClusters()
	switch {
	case state == Failed:
		return state, reasons
	case switched != nil && switched.Status == metav1.ConditionFalse && switched.Reason != "DriverSlow":
		return Failed, append(reasons, switched.Message)
	case len(reasons) > 0:
		return state, reasons
	case len(clusters) > 0 && !slices.ContainsFunc(clusters, func(c string) bool { return !g.Site(c).Lost }):
		return Failed, []string{"traffic cannot be served, because the hub has lost contact with every cluster of the route. See `tripodctl clusters`"}
	case g.Status.Epoch == 0:
		return Pending, []string{"the hub has not chosen a cluster to receive the traffic yet. See `tripodctl clusters` and `tripodctl apps`"}
	case g.Status.ObservedGeneration != g.Generation || switched == nil || switched.ObservedGeneration != g.Generation:
		return Pending, []string{"the hub has not applied the latest change to the GlobalService yet"}
	case switched.Status == metav1.ConditionFalse:
		return Pending, []string{switched.Message}
	}
	return Proven, nil
}

func whyUnproven(g *v1alpha1.GlobalService, cluster string) string {
	report := g.RouteIn(cluster)
	if report.State == v1alpha1.RouteFailed {
		return fmt.Sprintf("cluster %s cannot apply the route: %s", cluster, report.Message)
	}
	return fmt.Sprintf("cluster %s has not confirmed the route yet: %s",
		cluster, cmp.Or(report.Message, "the hub is waiting for a report from the cluster's agent"))
}
