package automatic

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The loss of a center is one event (docs/safety.md#detection). If an automatic plan selects its
// applications, one run of that plan recovers them. Every other application gets its own run, dependencies
// first.

// React returns the plan runs that the current outages require, and adds their applications to covered.
func React(s *snapshot.Snapshot, det detection.Detection, covered map[types.NamespacedName]string) []*v1alpha1.RecoveryRun {
	if !det.Automatic() {
		return nil
	}
	var out []*v1alpha1.RecoveryRun
	for _, plan := range s.Index().Automatic {
		for _, center := range lostCenters(det) {
			if run := planRunFor(s, det, plan.Name, center, covered); run != nil {
				out = append(out, run)
			}
		}
	}
	return out
}

func lostCenters(det detection.Detection) []string {
	centers := map[string]bool{}
	for _, l := range det.Losses {
		if det.Classes[l.Cluster] == detection.Lost {
			centers[l.Center] = true
		}
	}
	return detection.SortedKeys(centers)
}

// planRunFor returns the run of one plan for one center, if the engine would move one of the
// plan's applications and the plan has no run for this outage yet. If one run cannot hold them, each gets its own.
func planRunFor(s *snapshot.Snapshot, det detection.Detection, plan, center string, covered map[types.NamespacedName]string) *v1alpha1.RecoveryRun {
	run := &v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{Plan: plan, Action: v1alpha1.ActionFailover, From: v1alpha1.Place{Center: center}}}
	apps := slices.DeleteFunc(planning.AffectedApplications(s, run), func(app *v1alpha1.Application) bool { return covered[snapshot.Key(app)] != "" })
	if !slices.ContainsFunc(apps, func(app *v1alpha1.Application) bool { return needsFailover(s, det, app) }) || planning.WhyTooLarge(apps) != "" {
		return nil
	}
	for n := 1; run.Name == "" || s.FindRun(run.Name) != nil; n++ {
		run.Name = snapshot.FitName(fmt.Sprintf("%s.%s.%d", plan, center, n))
	}
	for _, app := range apps {
		covered[snapshot.Key(app)] = fmt.Sprintf("run %s is moving the application to another cluster. See tripodctl run %[1]s", run.Name)
	}
	return run
}

// needsFailover is true if the engine would move an application now, apart from its dependencies.
func needsFailover(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) bool {
	lost := LostDatasets(s, det, app)
	if len(lost) == 0 || outages.ActiveRun(s, app) != nil {
		return false
	}
	_, why := FailoverTarget(s, det, app, lost)
	return why == ""
}
