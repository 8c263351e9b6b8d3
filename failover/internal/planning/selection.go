package planning

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// LeavingDatasets returns the datasets that a run between two sites moves: those whose primary is in the
// first and not in the second.
func LeavingDatasets(s *snapshot.Snapshot, datasets []*v1alpha1.Dataset, from, to v1alpha1.Place) []*v1alpha1.Dataset {
	var out []*v1alpha1.Dataset
	for _, d := range datasets {
		c, _ := s.Fleet.Cluster(d.Status.Primary)
		c.Name = d.Status.Primary // it may have been removed from the fleet
		left := from.Cluster != "" && d.Status.Primary == from.Cluster || from.Center != "" && c.Center == from.Center ||
			from.Region != "" && c.Region == from.Region || detection.NoSite(from)
		if left && !detection.InSite(c, to) {
			out = append(out, d)
		}
	}
	return out
}

// SelectedApplications returns the applications that a plan run would move: those that its plan selects (all,
// without a plan) with a primary in the site that it leaves. For an automatic run, that primary must be
// lost.
func SelectedApplications(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, plan snapshot.Matcher) []*v1alpha1.Application {
	if snapshot.IsAutomaticFailover(run) {
		return AffectedApplications(s, run)
	}
	if parent := s.Index().ParentOf(run); parent != nil && parent.Spec.Action == v1alpha1.ActionEvacuate {
		return evacuatedApplications(s, parent, run.Spec.Plan)
	}
	var out []*v1alpha1.Application
	origins, restores := s.Index().OriginsFor(run)
	for _, app := range s.Applications {
		if len(app.DatasetNames()) == 0 || !plan.Selects(app) || restores && snapshot.OriginOf(origins, snapshot.Key(app)) == "" {
			continue
		}
		moving := MovedBy(s, run, s.DatasetsOf(app))
		formed := func(d *v1alpha1.Dataset) bool { return d.Status.Phase != v1alpha1.DatasetForming }
		if slices.ContainsFunc(moving, formed) {
			out = append(out, app)
		}
	}
	return out
}

// evacuatedApplications returns the applications that an evacuation moves with one plan.
func evacuatedApplications(s *snapshot.Snapshot, evacuation *v1alpha1.RecoveryRun, plan string) (apps []*v1alpha1.Application) {
	for _, o := range cmp.Or(evacuation.Status.Maintenance, &v1alpha1.MaintenanceStatus{}).Applications {
		if app := s.FindApplication(types.NamespacedName{Namespace: o.Namespace, Name: o.Name}); app != nil && o.Plan == plan {
			apps = append(apps, app)
		}
	}
	return apps
}

// EvacuationPlan returns the plan with which an evacuation moves an application: its mandatory plan, or else the requested
// one, or else its automatic plan. It returns nil if there is none.
func EvacuationPlan(s *snapshot.Snapshot, app *v1alpha1.Application, requested string) *v1alpha1.RecoveryPlan {
	var chosen *v1alpha1.RecoveryPlan
	for _, p := range s.Plans {
		if p.Name == requested && p.Spec.Applications.Selects(app) {
			chosen = p
		}
	}
	return cmp.Or(MandatoryPlan(s, app), chosen, snapshot.AutomaticPlanFor(s, app))
}

// MovedBy returns the datasets that a plan run applies to. For a failback, those are away from a
// home in the destination. For a drill, they are all with a primary in the site.
func MovedBy(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, datasets []*v1alpha1.Dataset) []*v1alpha1.Dataset {
	switch spec := run.Spec; spec.Action {
	case v1alpha1.ActionFailback:
		return slices.DeleteFunc(snapshot.AwayFromHome(LeavingDatasets(s, datasets, spec.From, v1alpha1.Place{})), func(d *v1alpha1.Dataset) bool {
			home, _ := s.Fleet.Cluster(d.Home())
			return !detection.NoSite(spec.To) && !detection.InSite(home, spec.To)
		})
	case v1alpha1.ActionDrill:
		return LeavingDatasets(s, datasets, spec.From, v1alpha1.Place{})
	default:
		return LeavingDatasets(s, datasets, spec.From, spec.To)
	}
}

func Settled(s v1alpha1.RunApplicationState) bool {
	return s == v1alpha1.ApplicationCompleted || s == v1alpha1.ApplicationFailed
}

// AffectedApplications returns the applications of an automatic plan run. The leases of one center's clusters
// expire moments apart, so it includes those in a cluster that is only Silent so far. Their child runs
// wait until the outage is confirmed.
func AffectedApplications(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) []*v1alpha1.Application {
	lost := slices.DeleteFunc(outages.CoveredClusters(s, run), func(cluster string) bool {
		other := outages.PlanRunFor(s, run.Spec.Plan, cluster)
		return other != nil && other != run
	})
	if len(lost) == 0 {
		return nil
	}
	there := func(d *v1alpha1.Dataset) bool {
		return slices.Contains(lost, d.Status.Primary) && (d.Status.Phase == v1alpha1.DatasetSteady || d.Status.Phase == v1alpha1.DatasetClosing)
	}
	var out []*v1alpha1.Application
	for _, app := range s.Applications {
		if plan := snapshot.AutomaticPlanFor(s, app); plan != nil && plan.Name == run.Spec.Plan && slices.ContainsFunc(s.DatasetsOf(app), there) {
			out = append(out, app)
		}
	}
	return out
}
