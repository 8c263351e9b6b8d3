package automatic

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A planned move after which the application does not serve can be reversed by a second switchover. The first run
// commits the name of the second when it ends, so two leaders create the same run.

// returnWindow is how long after the end of a run its return is created, for example by the next leader.
const returnWindow = 10 * time.Minute

// WhyNoReturn returns, as a sentence, why the hub does not reverse a completed move whose application does not serve. It
// is empty if the hub does.
func WhyNoReturn(s *snapshot.Snapshot, app *v1alpha1.Application, run *v1alpha1.RecoveryRun) string {
	moved := run.Status.Datasets
	source := moved[0].PreviousPrimary
	manual := func(why string) string {
		return fmt.Sprintf("%sTo move the application back: tripodctl switchover %s --to %s", why, snapshot.Key(app), source)
	}
	switch {
	case run.Spec.ReturnOf != "":
		return "The application has already been moved back once, and is not moved again"
	case !run.Spec.Action.Planned():
		return "Repair the application in cluster " + moved[0].Target
	case app.Spec.Failover.WhenNotServing != v1alpha1.NotServingReturn:
		return manual("")
	case run.Spec.Parent != "":
		return manual("The hub does not reverse one part of run " + run.Spec.Parent + ". ")
	case s.UnderMaintenance(source):
		return "The hub does not move the application back, because " + snapshot.MaintenanceHold(source)
	case planning.MandatoryPlan(s, app) != nil:
		return manual("The hub does not bypass the application's mandatory plan. ") + " --plan " + planning.MandatoryPlan(s, app).Name
	case len(moved) != len(s.DatasetsOf(app)) || slices.ContainsFunc(moved, func(rd v1alpha1.RunDataset) bool { return rd.PreviousPrimary != source }):
		return "The hub does not move the application back, because its primaries were in several clusters"
	}
	return ""
}

// ReturnName returns an unused name for the switchover that reverses a run.
func ReturnName(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) string {
	return freeName(s, run.Name+".return")
}

// returnSwitchover returns the run that a completed move has named in status.returnRun, if it is still to be created.
func returnSwitchover(s *snapshot.Snapshot, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	for _, run := range s.Index().RunsOf[snapshot.Key(app)] {
		st := &run.Status
		if st.ReturnRun == "" || s.FindRun(st.ReturnRun) != nil || s.Now.Sub(st.Timeline.FinishedAt.Time) > returnWindow || movedSince(s, app, run) {
			continue
		}
		back := NewRun(s, st.ReturnRun, app, v1alpha1.ActionSwitchover, st.Datasets[0].Target, st.Datasets[0].PreviousPrimary)
		back.Spec.ReturnOf, back.Spec.ChangeNumber, back.Spec.PauseLimitSeconds = run.Name, run.Spec.ChangeNumber, run.Spec.PauseLimitSeconds
		back.Spec.Plan = run.Spec.Plan // The plan's hooks may have directed clients to the target.
		back.Spec.Reason = "the application did not serve after run " + run.Name
		return back
	}
	return nil
}

func movedSince(s *snapshot.Snapshot, app *v1alpha1.Application, run *v1alpha1.RecoveryRun) bool {
	return slices.ContainsFunc(s.DatasetsOf(app), func(d *v1alpha1.Dataset) bool {
		return !slices.ContainsFunc(run.Status.Datasets, func(rd v1alpha1.RunDataset) bool { return rd.Name == d.Name && rd.Epoch == d.Status.Epoch })
	})
}

// ServesAgain is true if an application that a run is to move back is known to serve in the cluster that it would leave.
func ServesAgain(s *snapshot.Snapshot, app *v1alpha1.Application, back *v1alpha1.RecoveryRun) bool {
	if result, measured := s.Measurement(app); measured {
		return result.Passing()
	}
	return app.Spec.Standby != nil && snapshot.WorkloadsRunning(app, back.Spec.From.Cluster) == metav1.ConditionTrue
}
