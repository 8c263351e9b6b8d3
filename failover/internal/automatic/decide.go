// Package automatic decides which runs the engine starts without a user: failovers, failbacks and the
// switchovers of rollouts.
package automatic

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Decide returns the run that a lost cluster or a failed primary requires, for an application without an
// active move. If there is an outage but no run, it returns the reason. It creates automatic runs only for
// outages within one center (invariant I4). Without an outage it may return a failback, if the policy asks
// for one, or the switchover for an application that does not serve, an isolated node, poor service or a rollout.
func Decide(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) (*v1alpha1.RecoveryRun, string) {
	lost := LostDatasets(s, det, app)
	if len(lost) == 0 {
		run := cmp.Or(returnSwitchover(s, app), failback(s, det, app), isolationSwitchover(s, det, app), policySwitchover(s, det, app),
			rolloutSwitchover(s, det, app))
		return run, WhyUnconfirmed(s, det, app)
	}
	from := lost[0].Status.Primary
	target, why := FailoverTarget(s, det, app, lost)
	if why != "" {
		return nil, why
	}
	if why := BlockingDependency(s, det, app); why != "" {
		return nil, replicas.DescribeOutage(s, det, lost) + ", but " + why
	}
	name := freeName(s, fmt.Sprintf("%s.%s.%d", app.Namespace, app.Name, snapshot.NextEpoch(lost)))
	run := NewRun(s, name, app, v1alpha1.ActionFailover, from, target.Cluster)
	if plan := snapshot.AutomaticPlanFor(s, app); plan != nil { // the plan's run for this outage does not move the application
		run.Spec.Plan = plan.Name
	}
	return run, ""
}

// FailoverTarget returns where the engine would move an application's lost datasets once its
// dependencies have recovered, or why it would not.
func FailoverTarget(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, lost []*v1alpha1.Dataset) (targets.Target, string) {
	if s.DeclaredLost(lost[0].Status.Primary) {
		return targets.Target{}, fmt.Sprintf("the primary's region was declared lost. See tripodctl region status. "+
			"To move only this application: tripodctl failover %s",
			snapshot.Key(app))
	}
	if !det.Automatic() {
		return targets.Target{}, fmt.Sprintf("%s. To move the application now: tripodctl failover %s", cmp.Or(det.Breaker, det.Waiting), snapshot.Key(app))
	}
	from := lost[0].Status.Primary
	target, why := targets.Choose(s, det, app, lost)
	switch repeats := replicas.WhyFailureRepeats(s, det, app, lost); {
	case repeats != "":
		return targets.Target{}, replicas.DescribeOutage(s, det, lost) + ", but " + repeats
	case why != "":
		return targets.Target{}, fmt.Sprintf("%s, but %s. See tripodctl preflight %s", replicas.DescribeOutage(s, det, lost), why, snapshot.Key(app))
	case IsManual(s, app, from, target.Cluster):
		return targets.Target{}, fmt.Sprintf(
			"%s. The hub does not fail over automatically, because the application's failover policy is Manual. To fail over: tripodctl failover %s --to %s",
			replicas.DescribeOutage(s, det, lost), snapshot.Key(app), target.Cluster)
	}
	return target, outages.RejectedIn(s, app, lost)
}

// NewRun returns an automatic run from one cluster to another.
func NewRun(s *snapshot.Snapshot, name string, app *v1alpha1.Application, action v1alpha1.Action, from, to string) *v1alpha1.RecoveryRun {
	return &v1alpha1.RecoveryRun{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: v1alpha1.RecoveryRunSpec{
			Application: v1alpha1.ApplicationReference{Namespace: app.Namespace, Name: app.Name},
			Action:      action,
			From:        v1alpha1.Place{Cluster: from, Center: s.CenterOf(from)},
			To:          v1alpha1.Place{Cluster: to, Center: s.CenterOf(to)},
		},
	}
}

// WhyUnconfirmed explains why a primary is not classified as lost although its lease has expired,
// or is empty. Users must be able to tell an unconfirmed outage from an unnoticed one.
func WhyUnconfirmed(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) string {
	for _, d := range s.DatasetsOf(app) {
		primary := d.Status.Primary
		if d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[primary] != detection.Silent || !s.Fleet.Sightings[primary].LeaseOver {
			continue
		}
		return fmt.Sprintf(
			"automatic failover of dataset %s is waiting until the outage of cluster %s is confirmed: %s. See tripodctl hub status. "+
				"To fail over now: tripodctl failover %s/%s",
			d.Name, primary, det.Reasons[primary], app.Namespace, app.Name)
	}
	return ""
}

// LostDatasets returns the application's datasets whose primary is lost and that no run owns. If
// no cluster is lost, it returns those whose primary shares a cluster with a failed primary.
func LostDatasets(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) []*v1alpha1.Dataset {
	var lost []*v1alpha1.Dataset
	all := s.DatasetsOf(app)
	for _, d := range all {
		if d.Status.Phase == v1alpha1.DatasetSteady && det.Classes[d.Status.Primary] == detection.Lost {
			lost = append(lost, d)
		}
	}
	if i := slices.IndexFunc(all, func(d *v1alpha1.Dataset) bool { return replicas.PrimaryFailed(s, det, d) }); len(lost) == 0 && i >= 0 {
		from := all[i].Status.Primary
		return slices.DeleteFunc(slices.Clone(all), func(d *v1alpha1.Dataset) bool {
			return d.Status.Phase != v1alpha1.DatasetSteady || d.Status.Primary != from
		})
	}
	return lost
}

// IsManual is true when the policy requires a user to request the move.
func IsManual(s *snapshot.Snapshot, app *v1alpha1.Application, from, to string) bool {
	policy := app.Spec.Failover.AcrossRegions
	if s.SameRegion(from, to) {
		policy = app.Spec.Failover.WithinRegion
	}
	return policy == v1alpha1.FailoverManual
}

// BlockingDependency names the dependency that must recover before a lost application does, or is empty. A
// requested move does not wait for dependencies.
func BlockingDependency(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) string {
	if len(app.Spec.DependsOn) == 0 {
		return ""
	}
	deps := s.Graph().Nearest(snapshot.Key(app), func(w types.NamespacedName) bool { return WhyNotRecovered(s, det, w) != "" })
	if len(deps) == 0 {
		return ""
	}
	return fmt.Sprintf("this application's failover waits for its dependency %s, which %s. To fail over now: tripodctl failover %s",
		deps[0], WhyNotRecovered(s, det, deps[0]), snapshot.Key(app))
}

// WhyNotRecovered explains why an application has not recovered from its outage yet, or is empty. The text follows the application's name.
func WhyNotRecovered(s *snapshot.Snapshot, det detection.Detection, name types.NamespacedName) string {
	app := s.FindApplication(name)
	for _, d := range s.DatasetsOf(app) {
		switch {
		case d.Status.Phase == v1alpha1.DatasetSteady && replicas.PrimaryDown(s, det, d):
			return fmt.Sprintf("has not failed over from cluster %s yet", d.Status.Primary)
		case snapshot.RoleInTransit(d):
			return fmt.Sprintf("is being moved by run %s", d.Status.Run)
		}
	}
	if r := outages.ActiveRun(s, app); r != nil && r.Spec.Action == v1alpha1.ActionFailover && !outages.WaitsForHookOrUser(r) &&
		(r.Status.Phase == v1alpha1.RunRouting || r.Status.Phase == v1alpha1.RunVerifying) {
		return fmt.Sprintf("is being moved by run %s", r.Name)
	}
	return ""
}

// freeName returns the first unused name among base, base.2, base.3 and so on. Two leaders that
// see the same runs choose the same name, so only one of them creates the run.
func freeName(s *snapshot.Snapshot, base string) string {
	name := snapshot.FitName(base)
	for n := 2; s.FindRun(name) != nil; n++ {
		name = snapshot.FitName(fmt.Sprintf("%s.%d", base, n))
	}
	return name
}
