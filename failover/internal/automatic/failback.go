package automatic

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failback is a switchover to the datasets' home cluster, with preconditions: the home replica must have
// caught up, must be in the sync set if it is declared synchronous, and must not be held. If one fails,
// the run ends before it changes anything.

// WhyNoFailback explains why datasets may not fail back now, or is empty.
func WhyNoFailback(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, away []*v1alpha1.Dataset, to string) (reason, message string) {
	home := away[0].Home()
	for _, d := range away[1:] {
		if d.Home() != home {
			return snapshot.ReasonNoHome,
				fmt.Sprintf(
					"the failback has no single destination, because the home cluster of dataset %s is %s and that of dataset %s is %s. "+
						"Give both datasets the same home cluster, or use tripodctl switchover --to",
					away[0].Name, home, d.Name, d.Home())
		}
	}
	if to != "" && to != home {
		return snapshot.ReasonNoHome,
			fmt.Sprintf("a failback can only return dataset %s to its home cluster %s, not to %s. Use a switchover instead: tripodctl switchover %s/%s --to %s",
				away[0].Name, home, to, app.Namespace, app.Name, to)
	}
	if s.UnderMaintenance(home) {
		return snapshot.ReasonHeld, snapshot.MaintenanceHold(home)
	}
	if class := det.Classes[home]; class != detection.Healthy {
		return snapshot.ReasonHomeAway, fmt.Sprintf("the application cannot fail back, because its home cluster %s is %s (%s)",
			home, snapshot.DescribeClass(class), det.Reasons[home])
	}
	if why := replicas.WhyHeld(s, app, away, home); why != "" {
		return snapshot.ReasonHeld, why
	}
	for _, d := range away {
		if snapshot.ReplicatesAsynchronously(d, *snapshot.Member(d, home)) {
			continue // the switchover's catch-up proof is sufficient
		}
		if !snapshot.Synchronous(d, home) {
			return snapshot.ReasonNotCaughtUp,
				fmt.Sprintf("it is too early to fail back, because cluster %s is not a synchronous standby of dataset %s yet (the synchronous replicas are %v). "+
					"Try again when it has caught up",
					home, snapshot.Key(d), d.Status.SyncSet)
		}
	}
	return "", ""
}

// HomeIsStable is true if this leader has had the home cluster's heartbeats for the hold time. An automatic failback
// requires that, because an outage during which the hub had no leader leaves no hold.
func HomeIsStable(s *snapshot.Snapshot, app *v1alpha1.Application, home string) bool {
	return s.Fleet.Sightings[home].Stable >= replicas.HoldTime(app)
}

// failback returns the automatic failback that the policy asks for, or nil.
func failback(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	datasets := s.DatasetsOf(app)
	away := snapshot.AwayFromHome(datasets)
	if app.Spec.Failover.Failback != v1alpha1.FailbackAutomatic || len(away) == 0 || !det.Automatic() || shouldNotFailBack(s, app) {
		return nil
	}
	if planning.MandatoryPlan(s, app) != nil {
		return nil // a user must request the failback with the plan
	}
	for _, d := range datasets {
		if d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[d.Status.Primary] != detection.Healthy {
			return nil
		}
	}
	home := away[0].Home()
	if !HomeIsStable(s, app, home) {
		return nil
	}
	if reason, _ := WhyNoFailback(s, det, app, away, ""); reason != "" || onIsolatedNode(s, home, away...) || cutOffFromClients(s, app, home) {
		return nil
	}
	for _, d := range away {
		if replicas.WhyPauseTooLong(s, det, d, home, new(v1alpha1.RecoveryRunSpec).PauseLimit()) != "" {
			return nil
		}
	}
	name := freeName(s, fmt.Sprintf("%s.%s.failback-%d", app.Namespace, app.Name, snapshot.NextEpoch(away)))
	return NewRun(s, name, app, v1alpha1.ActionFailback, away[0].Status.Primary, home)
}

// shouldNotFailBack is true if the engine should not fail back automatically now. It reverses only a
// failover, because a planned move was intentional. It also waits if a user ended the last attempt, or if
// that attempt failed less than a hold time ago.
func shouldNotFailBack(s *snapshot.Snapshot, app *v1alpha1.Application) bool {
	var moved, failed *v1alpha1.RecoveryRun
	for _, r := range s.Index().RunsOf[snapshot.Key(app)] {
		switch {
		case r.Status.Phase == v1alpha1.RunCompleted && r.Spec.Action != v1alpha1.ActionDrill:
			moved = Later(moved, r)
		case r.Status.Phase == v1alpha1.RunAborted && r.Spec.Action == v1alpha1.ActionFailback:
			failed = Later(failed, r)
		}
	}
	if moved == nil || moved.Spec.Action != v1alpha1.ActionFailover {
		return true
	}
	if failed == nil || Later(moved, failed) == moved {
		return false
	}
	if slices.Contains([]string{snapshot.ReasonAborted, snapshot.ReasonRejected}, failed.Status.Reason) {
		return true
	}
	at := failed.Status.Timeline.FinishedAt
	return at == nil || s.Now.Sub(at.Time) < replicas.HoldTime(app)
}

// Later returns the run that was created later.
func Later(a, b *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	if a == nil || a.CreationTimestamp.Before(&b.CreationTimestamp) {
		return b
	}
	return a
}
