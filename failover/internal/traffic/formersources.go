package traffic

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

// proxyDelay is the time that a proxy gets to close its sessions after its agent has confirmed a route (decision 0063).
const proxyDelay = 5 * time.Second

// UnsafeFeedSource returns a replica from which binlog consumers may have read transactions that the target of a failover
// lacks, or "". The target has everything that the members of the quorum have.
func UnsafeFeedSource(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) string {
	if !hasBinlog(d) {
		return ""
	}
	for _, g := range s.Services {
		if feed := g.Spec.ChangeFeed; feed == nil || feed.Dataset != d.Name || g.Namespace != d.Namespace {
			continue
		}
		for _, cluster := range slices.Concat(g.Status.Active, formerClusters(g)) {
			if cluster != target && !slices.Contains(d.Status.Quorum.Members(), cluster) {
				return cluster
			}
		}
	}
	return ""
}

func formerClusters(g *v1alpha1.GlobalService) []string {
	if g.Status.FormerSources == nil {
		return nil
	}
	return g.Status.FormerSources.Clusters
}

// trackFormerSources updates status.formerSources in the same write as the route. g has its next status, and previous
// is its committed status.active. The result is a copy of g, or nil if nothing changes.
func trackFormerSources(s *snapshot.Snapshot, g *v1alpha1.GlobalService, previous []string) *v1alpha1.GlobalService {
	var former *v1alpha1.FormerSources
	if feed := g.Spec.ChangeFeed; feed != nil {
		if d := s.FindDataset(types.NamespacedName{Namespace: g.Namespace, Name: feed.Dataset}); d != nil && hasBinlog(d) {
			former = nextFormerSources(s, d, g, previous)
		}
	}
	// Most services have neither, and this runs for each of them in every turn: the pointer comparison avoids the reflection.
	if former == g.Status.FormerSources || equality.Semantic.DeepEqual(former, g.Status.FormerSources) {
		return nil
	}
	next := g.DeepCopy()
	next.Status.FormerSources = former
	return next
}

func nextFormerSources(s *snapshot.Snapshot, d *v1alpha1.Dataset, g *v1alpha1.GlobalService, previous []string) *v1alpha1.FormerSources {
	former := g.Status.FormerSources.DeepCopy()
	switch {
	case len(previous) > 0 && !slices.Equal(previous, g.Status.Active):
		return &v1alpha1.FormerSources{Clusters: sets.List(sets.New(previous...).Insert(formerClusters(g)...))}
	case former == nil:
	case !proxiesFollowRoute(g):
		former.DisconnectedAt = nil
	case former.DisconnectedAt == nil:
		former.DisconnectedAt = new(metav1.NewTime(s.Now.Add(proxyDelay).Truncate(time.Second)))
	case len(g.Status.Active) > 0 && caughtUpSince(s, d, g.Status.Active[0], former.DisconnectedAt.Time):
		return nil
	}
	return former
}

// proxiesFollowRoute is true if every proxy has the current route. A lost cluster does not count as having it,
// because a proxy outlives its agent.
func proxiesFollowRoute(g *v1alpha1.GlobalService) bool {
	return !slices.ContainsFunc(g.RoutedClusters(), func(cluster string) bool {
		proxy := g.RouteIn(cluster).Proxy
		return routestatus.ClusterState(g, cluster) != routestatus.Proven || proxy == nil || proxy.ReadyPods < proxy.Pods
	})
}

// caughtUpSince is true if the source has everything that the primary had written at the given time.
func caughtUpSince(s *snapshot.Snapshot, d *v1alpha1.Dataset, source string, at time.Time) bool {
	primary, fresh := snapshot.FreshObservation(s, d, d.Status.Primary)
	if !fresh || primary.State != v1alpha1.StateRunning || !s.Now.Add(-primary.Age).After(at) {
		return false
	}
	if source == d.Status.Primary {
		return true
	}
	standby, _ := snapshot.FreshObservation(s, d, source)
	lag, known := targets.ReportedLag(s, d, source)
	return known && standby.State == v1alpha1.StateStreaming && s.Now.Add(-lag).After(at)
}
