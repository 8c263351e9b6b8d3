package cellcapacity

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// warn keeps the first message.
func warn(check *v1alpha1.PreflightCheck, message string) {
	if check.Result == v1alpha1.PreflightPassed {
		check.Result, check.Message = v1alpha1.PreflightWarning, message
	}
}

// spreadChecks warns about a center if one switchover would spread the primaries more evenly.
func spreadChecks(s *snapshot.Snapshot, centers []string, cells []cell) (checks []v1alpha1.PreflightCheck) {
	primaries := map[string][]cell{}
	for _, c := range cells {
		if c.Role != v1alpha1.CellGlobal {
			primaries[c.center] = append(primaries[c.center], c)
		}
	}
	for _, center := range centers {
		check := targetchecks.NewCheck("Spread", center)
		// A cell that has failed over to this center is the first to leave.
		slices.SortStableFunc(primaries[center], func(a, b cell) int {
			return snapshot.TrueFirst(a.primary != a.dataset.Home(), b.primary != b.dataset.Home())
		})
		for _, c := range primaries[center] {
			for _, member := range c.dataset.Spec.Members {
				if other := s.CenterOf(member.Cluster); other != "" && len(primaries[center]) > len(primaries[other])+1 {
					warn(&check, fmt.Sprintf("data center %s runs more primaries than data center %s, so its loss would affect more users than necessary. "+
						"Move one with tripodctl switchover %s --to %s", center, other, snapshot.Key(c.app), member.Cluster))
				}
			}
		}
		checks = append(checks, check)
	}
	return checks
}

// latencyChecks notes each cell whose commits cross regions. The check passes, because a region with one center has no
// other way to avoid data loss.
func latencyChecks(s *snapshot.Snapshot, cells []cell) (checks []v1alpha1.PreflightCheck) {
	for _, c := range cells {
		i := slices.IndexFunc(c.dataset.Spec.Members, func(m v1alpha1.DatasetMember) bool {
			return m.Link != v1alpha1.LinkAsynchronous && !s.SameRegion(c.primary, m.Cluster)
		})
		if i >= 0 && c.dataset.Spec.Protection != v1alpha1.Asynchronous {
			check := targetchecks.NewCheck("CommitLatency", c.Name)
			check.Message = fmt.Sprintf("each commit of cell %s waits for a round trip between regions, because its primary is in cluster %s "+
				"and its synchronous standby is in cluster %s", c.Name, c.primary, c.dataset.Spec.Members[i].Cluster)
			checks = append(checks, check)
		}
	}
	return checks
}

// localReadChecks checks that every center can read each Global cell from a replica of its own.
func localReadChecks(s *snapshot.Snapshot, centers []string, cells []cell) (checks []v1alpha1.PreflightCheck) {
	global := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool { return c.Role != v1alpha1.CellGlobal })
	if len(global) == 0 {
		return nil
	}
	for _, center := range centers {
		check := targetchecks.NewCheck("LocalReads", center)
		readsLocally := func(g *v1alpha1.GlobalService) bool {
			return slices.ContainsFunc(g.Spec.ClusterServices, func(service v1alpha1.ClusterService) bool { return service.Role == v1alpha1.ServiceRead }) &&
				slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return s.CenterOf(e.Cluster) == center })
		}
		for _, c := range global {
			switch {
			case !slices.ContainsFunc(c.dataset.Spec.Members, func(m v1alpha1.DatasetMember) bool { return s.CenterOf(m.Cluster) == center }):
				warn(&check, fmt.Sprintf("data center %s has no replica of the shared database (cell %s), so its reads are remote. "+
					"Add one of its clusters to spec.members of Dataset %s", center, c.Name, c.dataset.Name))
			case !slices.ContainsFunc(s.ServicesOf(c.app), readsLocally):
				warn(&check, fmt.Sprintf("no Service routes reads to the replica of the shared database (cell %s) in data center %s. "+
					"Give the cell a GlobalService with an endpoint there, and with the role Read in spec.clusterServices", c.Name, center))
			}
		}
		checks = append(checks, check)
	}
	return checks
}
