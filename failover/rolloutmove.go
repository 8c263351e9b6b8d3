package failover

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// rolloutPause is how long the switchover of a rollout is to pause writes at most.
const rolloutPause = 2 * time.Second

// rolloutSwitchover is the run that takes the role from an outdated primary, or nil.
func rolloutSwitchover(s *Snapshot, det Detection, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	datasets := s.datasetsOf(app)
	for _, d := range datasets {
		r, from := rolloutOf(d), d.Status.Primary
		if r == nil || s.Now.Sub(r.Since.Time).Abs() < rolloutSettles || !slices.Contains(s.copies().outdated(d), from) {
			continue
		}
		if to, _ := s.response().rolloutTarget(det, app, from); to != "" {
			name := s.response().freeName(fmt.Sprintf("%s.%s.rollout-%d", app.Namespace, app.Name, nextEpoch(datasets)))
			run := s.response().newRun(name, app, v1alpha1.ActionSwitchover, from, to)
			if plan := s.planning().automaticPlan(app); plan != nil { // its hooks may lead clients to the target
				run.Spec.Plan = plan.Name
			}
			return run
		}
	}
	return nil
}

// rolloutTarget is where the engine moves an application for a rollout now, or empty; how
// says it to people. The engine moves only where it would fail over without a person.
func (s responder) rolloutTarget(det Detection, app *v1alpha1.Application, from string) (to, how string) {
	if app == nil {
		return "", "a switchover needs an Application that lists this dataset; to restart the primary in place, delete its pod"
	}
	byHand := func(why string) (string, string) {
		return "", fmt.Sprintf("%s. To move the primary by hand: tripodctl switchover %s", why, key(app))
	}
	if plan := s.planning().mandatoryPlan(app); plan != nil {
		return "", fmt.Sprintf("plan %s is mandatory. To move the primary: tripodctl switchover %s --plan %[1]s", plan.Name, key(app))
	}
	moving := s.planning().leaves(s.datasetsOf(app), v1alpha1.Place{Center: s.centerOf(from), Cluster: from}, v1alpha1.Place{})
	for _, d := range moving {
		r := rolloutOf(d)
		if d.Status.Phase != v1alpha1.DatasetSteady || r != nil && r.Restarting+r.StandIn != "" ||
			s.copies().laggard(d) != "" || len(without(s.copies().outdated(d), d.Status.Primary)) > 0 {
			return "", "the switchover waits for the standbys of dataset " + d.Name
		}
	}
	for _, d := range moving {
		for _, c := range s.Observed[Copy{key(d), from}].Checks {
			if c.Name == traits.GuardCheck && c.Problem != "" {
				return byHand(c.Problem)
			}
		}
	}
	if last := s.rank().lastRun(app); last != nil && last.Status.Phase == v1alpha1.RunAborted && last.Spec.Action == v1alpha1.ActionSwitchover && last.Spec.Requester == "" {
		return byHand("run " + last.Name + " was aborted, and is not repeated")
	}
	target, why := Choose(s.Snapshot, det, app, moving)
	if why == "" && s.underMaintenance(target.Cluster) {
		return byHand(maintenanceHold(target.Cluster))
	}
	if why != "" || target.NeedsApproval != "" || !det.Automatic() {
		return byHand("no standby may take over without a person now")
	}
	for _, d := range moving {
		if s.copies().unready(det, d, target.Cluster, rolloutPause) != "" {
			return byHand(fmt.Sprintf("the switchover waits until it would pause writes for less than %v", rolloutPause))
		}
	}
	checks, _ := s.inspect().copyChecks(app, moving)
	for _, c := range append(checks, s.inspect().needs(app, s.servicesOf(app), from, target.Cluster)...) {
		if c.Target == target.Cluster && c.Result == v1alpha1.PreflightFailed {
			return byHand(fmt.Sprintf("the switchover waits for check %s of %s (%s)", c.Check, c.Target, c.Message))
		}
	}
	return target.Cluster, "a switchover to " + target.Cluster + " comes first"
}
