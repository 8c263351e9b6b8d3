package failover

import (
	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/precedence"
	"tripod.dev/tripod/failover/internal/readiness"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A scheduled drill is named after the committed status.drills.nextTime, so that two leaders
// create the same run. That time advances once the run exists. Missed times count as one.

// maxConcurrentDrills delays scheduled drills while this many drills run in the fleet, because
// each one copies a database.
const maxConcurrentDrills = 4

// startScheduledDrills creates the drills that are due and can run now.
func (t *turn) startScheduledDrills() {
	running := 0
	for _, run := range t.Runs {
		// A drill that cannot be cleaned up, because its cluster is lost, copies nothing any more.
		if phase := run.Status.Phase; run.Spec.Action == v1alpha1.ActionDrill && !run.Spec.ForPlan() && !Finished(phase) && phase != v1alpha1.RunCleaning {
			running++
		}
	}
	for _, app := range t.Applications {
		if running >= maxConcurrentDrills {
			return
		}
		if run := t.dueDrill(app); run != nil {
			t.out.Create, running = append(t.out.Create, run), running+1
		}
	}
}

// dueDrill returns nil while a drill would be aborted or find no replica, so that it starts later instead
// of failing.
func (t *turn) dueDrill(app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	spec, status := app.Spec.Drills, app.Status.Drills
	if spec == nil || status == nil || status.Schedule != spec.Schedule || t.Now.Before(status.NextTime.Time) {
		return nil
	}
	name, datasets := readiness.ScheduledDrillName(app, status.NextTime), t.DatasetsOf(app)
	if t.FindRun(name) != nil || len(datasets) == 0 || len(outages.DrillsOf(t.Snapshot, app)) > 0 {
		return nil
	}
	run := automatic.NewRun(t.Snapshot, name, app, v1alpha1.ActionDrill, datasets[0].Status.Primary, spec.Cluster)
	run.Spec.Reason = "scheduled drill (" + spec.Schedule + ")"
	if plan := planning.MandatoryPlan(t.Snapshot, app); plan != nil {
		run.Spec.Plan = plan.Name
	} else if plan := snapshot.AutomaticPlanFor(t.Snapshot, app); plan != nil {
		run.Spec.Plan = plan.Name
	}
	c := t.caseOf(State{App: app, Datasets: datasets}, run)
	if _, why := runstate.DrillTarget(c); why != "" || precedence.WhyDrillYields(c) != "" {
		return nil
	}
	return run
}
