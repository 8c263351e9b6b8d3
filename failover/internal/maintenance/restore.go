package maintenance

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// restoreSteps reverse a maintenance. The clusters return to service with the commit of
// stepStartWorkloads: from then on names lead there, and their standbys join the sync sets.
func (x *Run) restoreSteps() []task {
	steps := []task{
		{name: snapshot.StepReconnect, check: x.disconnected, result: "the clusters that were under maintenance are connected to the hub again"},
		{name: snapshot.StepStartWorkloads, after: []string{snapshot.StepReconnect}, check: x.workloadsDown, result: "the clusters that were under maintenance " +
			"are back in service"},
		{name: snapshot.StepCatchUpCopies, after: []string{snapshot.StepStartWorkloads}, check: x.catchingUp,
			result: "the primaries can now be switched back to the clusters where they ran before the maintenance"},
		{name: snapshot.StepSwitchBack, after: []string{snapshot.StepCatchUpCopies}, check: x.primariesAway,
			result: "the step that switches primaries back to their original clusters has finished"},
		{name: snapshot.StepRejoinStandbys, after: []string{snapshot.StepSwitchBack}, check: x.replicasBehind, result: "the replicas at the site that was under " +
			"maintenance have caught up with their primaries"},
	}
	if x.evacuates() {
		return slices.Insert(steps, 0, task{name: snapshot.StepRejoinHub, check: x.membersAway, result: "the hub members of the region vote again"})
	}
	return steps
}

// disconnected also waits for the switchovers of a drain that was ended half-way.
func (x *Run) disconnected() findings {
	found := x.unfinishedRuns(snapshot.StepSwitchOver, snapshot.StepFailOver)
	for _, cluster := range x.clusters {
		if x.Detection.Classes[cluster] != detection.Healthy || !outages.Connected(x.Snapshot, cluster) {
			if x.loss() != nil {
				found = append(found, v1alpha1.MaintenanceFinding{Object: "Cluster " + cluster, Command: "tripodctl agent-manifest " + cluster + " --rejoin",
					Message: "is not connected and healthy yet, so power it on. If it was rebuilt, install its agent again"})
				continue
			}
			found = append(found, v1alpha1.MaintenanceFinding{Object: "Cluster " + cluster, Command: "tripodctl run abort " + x.Committed.Run.Name,
				Message: "is not connected and healthy yet, so power it on. If the cluster will not return, abort the run"})
		}
	}
	return found
}

// workloadsDown holds the names back until the pods behind them run. One workload that does
// not start must not keep every standby out for long.
func (x *Run) workloadsDown() (found findings) {
	if x.elapsed(snapshot.StepStartWorkloads) >= planning.RunTimeout {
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
func (x *Run) catchingUp() findings {
	if x.elapsed(snapshot.StepCatchUpCopies) >= planning.RunTimeout && !x.cloningAfterLoss() {
		return nil
	}
	return x.replicasBehind()
}

func (x *Run) primariesAway() findings {
	m := x.Status().Maintenance
	away := slices.ContainsFunc(m.Applications, func(o v1alpha1.MaintenanceOrigin) bool {
		app := x.FindApplication(snapshot.ApplicationKey(v1alpha1.ApplicationReference{Namespace: o.Namespace, Name: o.Name}))
		return app != nil && len(planning.LeavingDatasets(x.Snapshot, x.DatasetsOf(app), v1alpha1.Place{}, x.site)) > 0
	})
	if !away {
		return x.unfinishedRuns(snapshot.StepSwitchBack)
	}
	return x.moveApplications(snapshot.StepSwitchBack, v1alpha1.Place{}, x.site, m.EndedBy)
}

// replicasBehind are the replicas inside that do not stream, or have not rejoined the sync set; and
// the primaries inside that have no synchronous standby yet.
func (x *Run) replicasBehind() (found findings) {
	for _, d := range x.Datasets {
		if d.Status.Primary == "" || x.TraitsOf(d).FromBackup {
			continue
		}
		for _, m := range d.Spec.Members {
			switch {
			case !x.inside(m.Cluster):
			case x.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: m.Cluster}].State == v1alpha1.StateDiverged &&
				(x.loss() == nil || !x.TraitsOf(d).SavesDiscarded):
				found = append(found, findingOf("Dataset", d, "tripodctl approve "+d.RecloneSubject(m.Cluster),
					"has writes in cluster %s that its primary lacks. Save them, and approve the re-clone", m.Cluster))
			case m.Cluster != d.Status.Primary && !replicas.InSync(x.Snapshot, d, m):
				found = append(found, findingOf("Dataset", d, describeDataset(d), "waits for its replica in cluster %s to catch up", m.Cluster))
			case m.Cluster == d.Status.Primary && len(d.Spec.Members) > 1 && !isProtected(d):
				found = append(found, findingOf("Dataset", d, describeDataset(d), "waits for a standby to replicate from its primary in cluster %s", m.Cluster))
			}
		}
	}
	return found
}
