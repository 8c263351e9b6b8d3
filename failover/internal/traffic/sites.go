package traffic

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const defaultMaxLagSeconds = 10

// Refresh updates what Services and gateways need to know beside the destination: status.suspended, status.poolerPause,
// status.keys and status.sites. It returns a copy of the GlobalService, or nil if nothing changes. It never moves the route,
// so it also applies while a run holds the route back.
func Refresh(s *snapshot.Snapshot, det detection.Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	var sites []v1alpha1.RouteSite
	reads := slices.ContainsFunc(g.Spec.ClusterServices, func(c v1alpha1.ClusterService) bool { return c.Role == v1alpha1.ServiceRead })
	for _, name := range g.RoutedClusters() {
		cluster, _ := s.Fleet.Cluster(name)
		site := v1alpha1.RouteSite{Cluster: name, Region: cluster.Region, Center: cluster.Center, Lost: det.Classes[name] == detection.Lost}
		site.Readable = reads && !site.Lost && !s.DrainsNames(name) && len(datasets) > 0 &&
			!slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return !readable(s, d, g, name) })
		sites = append(sites, site)
	}
	suspended := len(sites) > 0 && !g.Spec.Mode.ServesEverywhere() && len(g.Status.Active) > 0 && g.Spec.ChangeFeed == nil &&
		slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return primaryHasLeft(d, g.Status.Active) })
	keys, pause := keysOf(s, datasets, g), poolerPause(s, datasets, g, suspended)
	if suspended == g.Status.Suspended && pause == g.Status.PoolerPause && keys == g.Status.Keys && slices.Equal(sites, g.Status.Sites) {
		return nil
	}
	next := g.DeepCopy()
	next.Status.Suspended, next.Status.Keys, next.Status.Sites = suspended, keys.DeepCopy(), sites
	next.Status.PoolerPause = pause
	return next
}

// primaryHasLeft is true once the primary in the active clusters has shut down or lost its role. Its database
// is about to restart as a standby, where a pooled connection would stay read-only.
func primaryHasLeft(d *v1alpha1.Dataset, active []string) bool {
	st := d.Status
	return st.Phase == v1alpha1.DatasetClosing && st.CatchUp.Closed() || st.Primary != "" && !slices.Contains(active, st.Primary)
}

// readable requires a replica that was removed to come within half of the limit, so that it does not flap.
func readable(s *snapshot.Snapshot, d *v1alpha1.Dataset, g *v1alpha1.GlobalService, cluster string) bool {
	o, fresh := snapshot.FreshObservation(s, d, cluster)
	if !fresh {
		return false
	}
	if o.State == v1alpha1.StateRunning {
		return cluster == d.Status.Primary
	}
	limit := int64(cmp.Or(g.Spec.MaxLagSeconds, defaultMaxLagSeconds))
	if !g.Site(cluster).Readable {
		limit /= 2
	}
	return o.State == v1alpha1.StateStreaming && o.LagSeconds != nil && *o.LagSeconds <= limit
}
