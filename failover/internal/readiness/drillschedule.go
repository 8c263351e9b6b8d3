package readiness

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/crontab"
)

func ScheduledDrillName(app *v1alpha1.Application, at metav1.Time) string {
	return snapshot.FitName(fmt.Sprintf("%s.%s.drill-%s", app.Namespace, app.Name, at.UTC().Format("20060102-1504")))
}

// assessDrillSchedule advances status.drills and writes the condition DrillOnSchedule.
func assessDrillSchedule(s *snapshot.Snapshot, app *v1alpha1.Application) {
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
	// A drill that a user has requested meanwhile replaces the scheduled one.
	if status.Schedule != spec.Schedule || s.FindRun(ScheduledDrillName(app, status.NextTime)) != nil || drilledSince(s, app, status.NextTime) {
		schedule, err := crontab.ParseHourly(spec.Schedule)
		if err != nil {
			setCondition(s, app, kind, false, "InvalidSchedule", fmt.Sprintf("spec.drills.schedule %q is invalid: %v", spec.Schedule, err))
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
		setCondition(s, app, kind, false, "DrillOverdue", fmt.Sprintf(
			"a scheduled failover drill is overdue. It was due at %s, and no drill has succeeded since. To start a drill: tripodctl drill %s",
			due.UTC().Format(time.RFC3339), snapshot.Key(app)))
		return
	}
	setCondition(s, app, kind, true, "OnSchedule", "the next failover drill is due at "+status.NextTime.UTC().Format(time.RFC3339))
}

func drilledSince(s *snapshot.Snapshot, app *v1alpha1.Application, since metav1.Time) bool {
	return slices.ContainsFunc(s.Index().RunsOf[snapshot.Key(app)], func(r *v1alpha1.RecoveryRun) bool {
		at := r.Status.Timeline.FinishedAt
		return r.Spec.Action == v1alpha1.ActionDrill && r.Spec.Backup == "" && r.Status.Phase == v1alpha1.RunCompleted && at != nil && !at.Time.Before(since.Time)
	})
}
