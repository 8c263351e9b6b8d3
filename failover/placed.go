package failover

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// within is true when cluster c is in place p. The most exact name of a place
// counts; one without a name holds nothing.
func within(c Cluster, p v1alpha1.Place) bool {
	switch {
	case p.Cluster != "":
		return c.Name == p.Cluster
	case p.Center != "":
		return c.Center == p.Center
	case p.Region != "":
		return c.Region == p.Region
	}
	return false
}

func anywhere(p v1alpha1.Place) bool { return p == v1alpha1.Place{} }

// placeName is for people.
func placeName(p v1alpha1.Place) string {
	switch {
	case p.Cluster != "":
		return "cluster " + p.Cluster
	case p.Center != "":
		return "center " + p.Center
	case p.Region != "":
		return "region " + p.Region
	}
	return "anywhere"
}

// targets returns whether a cluster may be the target of a run that goes from one
// place to another: a run that leaves a place does not go to another cluster of it.
func targets(c Cluster, from, to v1alpha1.Place) bool {
	return (anywhere(to) || within(c, to)) && (from.Cluster != "" || !within(c, from))
}

// planner reads a run's plan and places: its applications, its rules and its approvers.
type planner struct{ *Snapshot }

func (s *Snapshot) planning() planner { return planner{s} }

// leaves returns the datasets that a run from one place to another takes over:
// those with their primary in the one and not in the other.
func (s planner) leaves(datasets []*v1alpha1.Dataset, from, to v1alpha1.Place) []*v1alpha1.Dataset {
	var out []*v1alpha1.Dataset
	for _, d := range datasets {
		c, _ := s.Fleet.Cluster(d.Status.Primary)
		c.Name = d.Status.Primary // it may have been removed from the fleet
		left := from.Cluster != "" && d.Status.Primary == from.Cluster || from.Center != "" && c.Center == from.Center ||
			from.Region != "" && c.Region == from.Region || anywhere(from)
		if left && !within(c, to) {
			out = append(out, d)
		}
	}
	return out
}

// chosen are the applications that a plan's run would move: those of its plan
// (all, without one) with a primary in the place that it leaves. Those of a run
// that nobody ordered have lost it.
func (s planner) chosen(run *v1alpha1.RecoveryRun, plan matcher) []*v1alpha1.Application {
	if byEngine(run) {
		return s.response().struck(run)
	}
	var out []*v1alpha1.Application
	origins, restores := s.indexed().originsFor(run)
	for _, app := range s.Applications {
		if len(app.DatasetNames()) == 0 || !plan.selects(app) || restores && originOf(origins, key(app)) == "" {
			continue
		}
		moving := s.movedBy(run, s.datasetsOf(app))
		formed := func(d *v1alpha1.Dataset) bool { return d.Status.Phase != v1alpha1.DatasetForming }
		if slices.ContainsFunc(moving, formed) {
			out = append(out, app)
		}
	}
	return out
}

// movedBy are the datasets that a plan's run is about: a failback those that are not
// at home, if their home is where it goes, and a drill all with a primary in the place.
func (s planner) movedBy(run *v1alpha1.RecoveryRun, datasets []*v1alpha1.Dataset) []*v1alpha1.Dataset {
	switch spec := run.Spec; spec.Action {
	case v1alpha1.ActionFailback:
		return slices.DeleteFunc(astray(s.leaves(datasets, spec.From, v1alpha1.Place{})), func(d *v1alpha1.Dataset) bool {
			home, _ := s.Fleet.Cluster(d.Home())
			return !anywhere(spec.To) && !within(home, spec.To)
		})
	case v1alpha1.ActionDrill:
		return s.leaves(datasets, spec.From, v1alpha1.Place{})
	default:
		return s.leaves(datasets, spec.From, spec.To)
	}
}

func settled(s v1alpha1.RunApplicationState) bool {
	return s == v1alpha1.ApplicationCompleted || s == v1alpha1.ApplicationFailed
}

// unformed is true for a dataset that waits for its first promotion: no run moves it.
func unformed(d *v1alpha1.Dataset) bool {
	return d.Status.Phase == v1alpha1.DatasetPromoting && d.Status.Run == ""
}
