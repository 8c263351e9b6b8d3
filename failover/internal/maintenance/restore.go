package maintenance

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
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
		return x.routesFailed()
	}
	if found := append(x.routesFailed(), x.replicasBehind()...); len(found) > 0 {
		return found
	}
	return x.originsUnusable()
}

// originsUnusable returns the applications that cannot switch back yet. A new clone streams before it counts as complete.
func (x *Run) originsUnusable() (found findings) {
	for _, o := range x.Status().Maintenance.Applications {
		app, away := x.datasetsAway(o)
		if away = slices.DeleteFunc(away, func(d *v1alpha1.Dataset) bool { return x.TraitsOf(d).FromBackup }); len(away) == 0 {
			continue
		}
		if _, why := targets.Evaluate(x.Snapshot, x.Detection, app, away, o.Cluster); why != "" {
			found = append(found, findingOf("Application", app, "tripodctl preflight "+snapshot.Key(app).String(), "cannot switch back yet, because %s", why))
		}
	}
	return found
}

// datasetsAway returns an application, and its datasets whose primary has not returned to the site.
func (x *Run) datasetsAway(o v1alpha1.MaintenanceOrigin) (*v1alpha1.Application, []*v1alpha1.Dataset) {
	app := x.FindApplication(snapshot.ApplicationKey(v1alpha1.ApplicationReference{Namespace: o.Namespace, Name: o.Name}))
	if app == nil {
		return nil, nil
	}
	return app, planning.LeavingDatasets(x.Snapshot, x.DatasetsOf(app), v1alpha1.Place{}, x.site)
}

func (x *Run) primariesAway() findings {
	m := x.Status().Maintenance
	away := slices.ContainsFunc(m.Applications, func(o v1alpha1.MaintenanceOrigin) bool {
		_, datasets := x.datasetsAway(o)
		return len(datasets) > 0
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
