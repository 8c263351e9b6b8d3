package automatic

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// rolloutPause is the write pause limit of a rollout's switchover.
const rolloutPause = 2 * time.Second

// rolloutSwitchover returns the run that moves the role away from an outdated primary, or nil.
func rolloutSwitchover(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	for _, d := range s.DatasetsOf(app) {
		r, from := replicas.RolloutOf(d), d.Status.Primary
		if r == nil || s.Now.Sub(r.Since.Time).Abs() < replicas.RolloutSettleTime || !slices.Contains(replicas.Outdated(s, d), from) {
			continue
		}
		if to, _ := RolloutTarget(s, det, app, from); to != "" {
			return newSwitchover(s, app, "rollout", from, to)
		}
	}
	return nil
}

// newSwitchover returns an automatic switchover, whose name includes its purpose.
func newSwitchover(s *snapshot.Snapshot, app *v1alpha1.Application, purpose, from, to string) *v1alpha1.RecoveryRun {
	name := freeName(s, fmt.Sprintf("%s.%s.%s-%d", app.Namespace, app.Name, purpose, snapshot.NextEpoch(s.DatasetsOf(app))))
	run := NewRun(s, name, app, v1alpha1.ActionSwitchover, from, to)
	if plan := snapshot.AutomaticPlanFor(s, app); plan != nil { // the plan's hooks may direct clients to the target
		run.Spec.Plan = plan.Name
	}
	return run
}

// RolloutTarget returns where the engine would move an application for a rollout now, or is
// empty. how is the explanation for users. The engine moves only to a cluster to which it would fail over
// automatically.
func RolloutTarget(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, from string) (to, how string) {
	if app == nil {
		return "", "This replica is the primary, and the hub cannot switch it over first, because no Application lists this dataset. " +
			"To restart the primary in place, delete its pod"
	}
	manual := func(why string) (string, string) {
		return "", fmt.Sprintf("This replica is the primary and needs a switchover first, but %s. To switch over manually: tripodctl switchover %s",
			why, snapshot.Key(app))
	}
	if plan := planning.MandatoryPlan(s, app); plan != nil {
		return "", fmt.Sprintf("This replica is the primary, and is not switched over automatically, because plan %s is mandatory for the application. "+
			"To move the primary: tripodctl switchover %s --plan %[1]s", plan.Name, snapshot.Key(app))
	}
	moving := planning.LeavingDatasets(s, s.DatasetsOf(app), v1alpha1.Place{Center: s.CenterOf(from), Cluster: from}, v1alpha1.Place{})
	for _, d := range moving {
		r := replicas.RolloutOf(d)
		if d.Status.Phase != v1alpha1.DatasetSteady || r != nil && r.Restarting+r.StandIn != "" ||
			replicas.NotInSync(s, d) != "" || len(replicas.Without(replicas.Outdated(s, d), d.Status.Primary)) > 0 {
			return "", fmt.Sprintf("This replica is the primary, so it needs a switchover first, which waits for the standbys of dataset %s to be updated and in sync",
				d.Name)
		}
	}
	for _, d := range moving {
		for _, c := range s.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: from}].Checks {
			if c.Name == traits.GuardCheck && c.Problem != "" {
				return "", c.Problem // A manual switchover would be unsafe too, so it is not suggested.
			}
		}
	}
	if why := whyNotRepeated(outages.LastRun(s, app)); why != "" {
		return manual(why)
	}
	target, why := targets.Choose(s, det, app, moving)
	if why == "" && s.UnderMaintenance(target.Cluster) {
		return manual(snapshot.MaintenanceHold(target.Cluster))
	}
	if why != "" || target.NeedsApproval != "" || replicas.WhyHeld(s, app, moving, target.Cluster) != "" || !det.Automatic() {
		return manual("no standby can currently take over without an approval")
	}
	if onIsolatedNode(s, target.Cluster, moving...) {
		return manual(fmt.Sprintf("the standby in cluster %s runs on an isolated node", target.Cluster))
	}
	if cutOffFromClients(s, app, target.Cluster) {
		return manual(fmt.Sprintf("clients cannot reach cluster %s", target.Cluster))
	}
	for _, d := range moving {
		if replicas.WhyPauseTooLong(s, det, d, target.Cluster, rolloutPause) != "" {
			return manual(fmt.Sprintf("the switchover is postponed until it would block writes for less than %v", rolloutPause))
		}
	}
	checks, _ := targetchecks.Replicas(s, app, moving)
	for _, c := range append(checks, targetchecks.Resources(s, app, s.ServicesOf(app), from, target.Cluster)...) {
		if c.Target == target.Cluster && c.Result == v1alpha1.PreflightFailed {
			return manual(fmt.Sprintf("preflight check %s fails for cluster %s (see tripodctl preflight %s)", c.Check, c.Target, snapshot.Key(app)))
		}
	}
	return target.Cluster, fmt.Sprintf("This replica is the primary, so a switchover to cluster %s must happen first", target.Cluster)
}

// whyNotRepeated explains why the hub starts no switchover after the last run, which may be nil, or is empty.
func whyNotRepeated(last *v1alpha1.RecoveryRun) string {
	switch {
	case last == nil:
	case last.Spec.ReturnOf != "":
		return fmt.Sprintf("the application did not serve after the switchover in run %s, which is not repeated", last.Spec.ReturnOf)
	case last.Status.Phase == v1alpha1.RunAborted && last.Spec.Action == v1alpha1.ActionSwitchover && last.Spec.Requester == "":
		return fmt.Sprintf("the automatic switchover in run %s was aborted, and is not repeated", last.Name)
	}
	return ""
}
