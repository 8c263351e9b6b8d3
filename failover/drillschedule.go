package failover

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/crontab"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A scheduled drill is named after the committed status.drills.nextTime, so that two leaders
// create the same run. That time advances once the run exists. Missed times count as one.

// maxConcurrentDrills delays scheduled drills while this many drills run in the fleet, because
// each one copies a database.
const maxConcurrentDrills = 4

func scheduledDrillName(app *v1alpha1.Application, at metav1.Time) string {
	return fitted(fmt.Sprintf("%s.%s.drill-%s", app.Namespace, app.Name, at.UTC().Format("20060102-1504")))
}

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

// dueDrill returns nil while a drill would give way or find no replica, so that it starts later instead of failing.
func (t *turn) dueDrill(app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	spec, status := app.Spec.Drills, app.Status.Drills
	if spec == nil || status == nil || status.Schedule != spec.Schedule || t.Now.Before(status.NextTime.Time) {
		return nil
	}
	name, datasets := scheduledDrillName(app, status.NextTime), t.datasetsOf(app)
	if t.run(name) != nil || len(datasets) == 0 || len(t.rank().drillsOf(app)) > 0 {
		return nil
	}
	run := t.response().newRun(name, app, v1alpha1.ActionDrill, datasets[0].Status.Primary, spec.Cluster)
	run.Spec.Reason = "scheduled drill (" + spec.Schedule + ")"
	if plan := t.planning().mandatoryPlan(app); plan != nil {
		run.Spec.Plan = plan.Name
	} else if plan := t.planning().automaticPlan(app); plan != nil {
		run.Spec.Plan = plan.Name
	}
	c := t.caseOf(State{App: app, Datasets: datasets}, run)
	if _, why := c.course.rehearsed(); why != "" || c.claim.givesWay() != "" {
		return nil
	}
	return run
}

// assessDrillSchedule advances status.drills and writes the condition DrillOnSchedule.
func assessDrillSchedule(s *Snapshot, app *v1alpha1.Application) {
	const kind = v1alpha1.ConditionDrillOnSchedule
	spec, status := app.Spec.Drills, app.Status.Drills
	if spec == nil {
		app.Status.Drills = nil
		meta.RemoveStatusCondition(&app.Status.Conditions, kind)
		return
	}
	if status == nil {
		status = &v1alpha1.DrillScheduleStatus{}
	} else if status.DueSince == nil && !s.Now.Before(status.NextTime.Time) {
		status.DueSince = status.NextTime.DeepCopy()
	}
	if status.DueSince != nil && drilledSince(s, app, *status.DueSince) {
		status.DueSince = nil
	}
	// A drill that somebody has requested meanwhile takes the place of the scheduled one.
	if status.Schedule != spec.Schedule || s.run(scheduledDrillName(app, status.NextTime)) != nil || drilledSince(s, app, status.NextTime) {
		schedule, err := crontab.ParseHourly(spec.Schedule)
		if err != nil {
			setCondition(s, app, kind, false, "InvalidSchedule", fmt.Sprintf("spec.drills.schedule %q: %v", spec.Schedule, err))
			return
		}
		after := s.Now
		if status.Schedule == spec.Schedule && after.Before(status.NextTime.Time) { // this leader's clock is behind
			after = status.NextTime.Time
		}
		status.Schedule, status.NextTime = spec.Schedule, metav1.NewTime(schedule.Next(after.UTC()))
	}
	app.Status.Drills = status
	if due := status.DueSince; due != nil && s.Now.Sub(due.Time) > time.Duration(spec.GraceSeconds)*time.Second {
		setCondition(s, app, kind, false, "DrillOverdue", fmt.Sprintf("no drill has succeeded since the one that was due at %s: run tripodctl drill %s",
			due.UTC().Format(time.RFC3339), key(app)))
		return
	}
	setCondition(s, app, kind, true, "OnSchedule", "the next drill is due at "+status.NextTime.UTC().Format(time.RFC3339))
}

func drilledSince(s *Snapshot, app *v1alpha1.Application, since metav1.Time) bool {
	return slices.ContainsFunc(s.indexed().runsOf[key(app)], func(r *v1alpha1.RecoveryRun) bool {
		at := r.Status.Timeline.FinishedAt
		return r.Spec.Action == v1alpha1.ActionDrill && r.Spec.Backup == "" && r.Status.Phase == v1alpha1.RunCompleted && at != nil && !at.Time.Before(since.Time)
	})
}
