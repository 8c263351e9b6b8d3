package failover

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// restoreSteps reverse a maintenance. The clusters return to service with the commit of
// stepStartWorkloads: from then on names lead there, and their standbys join the sync sets.
func (x *maintenance) restoreSteps() []maintenanceStep {
	return []maintenanceStep{
		{name: stepReconnect, check: x.disconnected, result: "the clusters are connected"},
		{name: stepStartWorkloads, after: []string{stepReconnect}, check: x.workloadsDown, result: "the clusters are back in service"},
		{name: stepCatchUpCopies, after: []string{stepStartWorkloads}, check: x.catchingUp, result: "the switchovers may begin"},
		{name: stepSwitchBack, after: []string{stepCatchUpCopies}, check: x.primariesAway, result: "no switchover is left to do"},
		{name: stepRejoinStandbys, after: []string{stepSwitchBack}, check: x.replicasBehind, result: "the replicas have caught up"},
	}
}

// disconnected also waits for the switchovers of a drain that was ended half-way.
func (x *maintenance) disconnected() findings {
	found := x.unfinishedRun(stepSwitchOver)
	for _, cluster := range x.clusters {
		if x.det.Classes[cluster] != Healthy || !x.occasion().heard(cluster) {
			found = append(found, v1alpha1.MaintenanceFinding{Object: "Cluster " + cluster, Command: "tripodctl run abort " + x.was.Run.Name,
				Message: "is not connected and healthy: switch it on. If it will not return, abort the run"})
		}
	}
	return found
}

// workloadsDown holds the names back until the pods behind them run. One workload that does
// not start must not keep every standby out for long.
func (x *maintenance) workloadsDown() (found findings) {
	if x.elapsed(stepStartWorkloads) >= patience {
		return nil
	}
	for _, p := range x.placedInside() {
		problem := unhealthyIn(p, x.inside)
		if p.Spec.Replicas.Strategy == v1alpha1.StrategyDivide {
			problem = cmp.Or(lagsBehind(p, v1alpha1.MaintenanceRestoring), problem)
		}
		if problem != "" {
			found = append(found, placementFinding(p, problem))
		}
	}
	return found
}

// catchingUp lets the replicas catch up before the switchovers are planned, so that one approval
// covers all of them. A slow replica holds the others back only for a while.
func (x *maintenance) catchingUp() findings {
	if x.elapsed(stepCatchUpCopies) >= patience {
		return nil
	}
	return x.replicasBehind()
}

func (x *maintenance) primariesAway() findings {
	m := x.status().Maintenance
	away := slices.ContainsFunc(m.Applications, func(o v1alpha1.MaintenanceOrigin) bool {
		app := x.application(applicationKey(v1alpha1.ApplicationReference{Namespace: o.Namespace, Name: o.Name}))
		return app != nil && len(x.planning().leaves(x.datasetsOf(app), v1alpha1.Place{}, x.place)) > 0
	})
	if !away {
		return x.unfinishedRun(stepSwitchBack)
	}
	return x.switchover(stepSwitchBack, v1alpha1.Place{}, x.place, m.EndedBy)
}

// replicasBehind are the replicas inside that do not stream, or have not rejoined the sync set; and
// the primaries inside that have no synchronous standby yet.
func (x *maintenance) replicasBehind() (found findings) {
	for _, d := range x.Datasets {
		if d.Status.Primary == "" || x.traits(d).FromBackup {
			continue
		}
		for _, m := range d.Spec.Members {
			switch {
			case !x.inside(m.Cluster):
			case m.Cluster != d.Status.Primary && !x.copies().level(d, m):
				found = append(found, findingOf("Dataset", d, describeDataset(d), "waits for its replica in %s to catch up", m.Cluster))
			case m.Cluster == d.Status.Primary && len(d.Spec.Members) > 1 && !isProtected(d):
				found = append(found, findingOf("Dataset", d, describeDataset(d), "waits for a standby to follow its primary in %s", m.Cluster))
			}
		}
	}
	return found
}
