package failover

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Reasons of a run's status.
const (
	ReasonRejected      = "Rejected"
	ReasonSourceBack    = "SourceIsBack"
	ReasonOvertaken     = "Overtaken"
	ReasonNothingToDo   = "NothingToDo"
	ReasonNoTarget      = "NoTarget"
	ReasonApproval      = "ApprovalNeeded"
	ReasonBreaker       = "BreakerOpen"
	ReasonFenceUnproven = v1alpha1.ReasonFenceUnproven
	ReasonLossGrown     = v1alpha1.ReasonLossGrown
	ReasonTargetLost    = v1alpha1.ReasonTargetLost
	ReasonRefused       = "Refused"
	ReasonUnverified    = "Unverified"
	ReasonAborted       = "AbortedByPerson"
	ReasonTooLate       = "TooLateToAbort"
	ReasonPauseLimit    = "PauseLimit"
	ReasonSourceLost    = "SourceLost"
	ReasonNotClosed     = "NotClosed"
	ReasonReturns       = "Returns"
	ReasonHeld          = "Held"
	ReasonHomeAway      = "HomeNotHealthy"
	ReasonNotCaughtUp   = "HomeNotCaughtUp"
	ReasonNoHome        = "NoHome"
)

// Decide returns the run that the loss of clusters or a failed primary asks for, for an application that has
// no move; or nil and, when there was a loss, why none is started. It creates automatic
// runs only for losses within one center (invariant I4). Without a loss it may be a
// failback, where the policy asks for it, or the switchover of a rollout.
func Decide(s *Snapshot, det Detection, app *v1alpha1.Application) (*v1alpha1.RecoveryRun, string) {
	lost := s.response().lostDatasets(det, app)
	if len(lost) == 0 {
		return cmp.Or(homecoming(s, det, app), rolloutSwitchover(s, det, app)), s.response().unconfirmed(det, app)
	}
	from := lost[0].Status.Primary
	target, why := s.response().answerTo(det, app, lost)
	if why != "" {
		return nil, why
	}
	if why := s.response().heldBy(det, app); why != "" {
		return nil, s.failures().outage(det, lost) + ": " + why
	}
	name := s.response().freeName(fmt.Sprintf("%s.%s.%d", app.Namespace, app.Name, nextEpoch(lost)))
	run := s.response().newRun(name, app, v1alpha1.ActionFailover, from, target.Cluster)
	if plan := s.planning().automaticPlan(app); plan != nil { // the plan's one run for this loss does not move it
		run.Spec.Plan = plan.Name
	}
	return run, ""
}

// responder says which run the engine makes by itself, or why it makes none.
type responder struct{ *Snapshot }

func (s *Snapshot) response() responder { return responder{s} }

// answerTo is where the engine would move an application's lost datasets once its
// dependencies are recovered, or why it would not.
func (s responder) answerTo(det Detection, app *v1alpha1.Application, lost []*v1alpha1.Dataset) (Target, string) {
	if !det.Automatic() {
		return Target{}, fmt.Sprintf("%s. To move it now: tripodctl failover %s", cmp.Or(det.Breaker, det.Waiting), key(app))
	}
	from := lost[0].Status.Primary
	target, why := Choose(s.Snapshot, det, app, lost)
	switch why = cmp.Or(s.failures().followed(det, app, lost), why); {
	case why != "":
		return Target{}, s.failures().outage(det, lost) + ": " + why
	case s.manual(app, from, target.Cluster):
		return Target{}, fmt.Sprintf("%s and the policy is Manual: start it with tripodctl failover %s --to %s", s.failures().outage(det, lost), key(app), target.Cluster)
	}
	return target, s.occasion().declined(app, lost)
}

// newRun is a run of the engine's own from one cluster to another.
func (s responder) newRun(name string, app *v1alpha1.Application, action v1alpha1.Action, from, to string) *v1alpha1.RecoveryRun {
	return &v1alpha1.RecoveryRun{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: v1alpha1.RecoveryRunSpec{
			Application: v1alpha1.ApplicationReference{Namespace: app.Namespace, Name: app.Name},
			Action:      action,
			From:        v1alpha1.Place{Cluster: from, Center: s.centerOf(from)},
			To:          v1alpha1.Place{Cluster: to, Center: s.centerOf(to)},
		},
	}
}

func (s *Snapshot) centerOf(cluster string) string {
	c, _ := s.Fleet.Cluster(cluster)
	return c.Center
}

// unconfirmed says why a primary is not called lost although its lease is over, or
// is empty: a silence that nobody acts upon must not look like one that nobody saw.
func (s responder) unconfirmed(det Detection, app *v1alpha1.Application) string {
	for _, d := range s.datasetsOf(app) {
		primary := d.Status.Primary
		if d.Status.Phase != v1alpha1.DatasetSteady || det.Classes[primary] != Silent || !s.Fleet.Sightings[primary].LeaseOver {
			continue
		}
		return fmt.Sprintf("%s, the primary of dataset %s, is silent: %s; until then it moves on order only. Look at: tripodctl hub status. To move it: tripodctl failover %s/%s",
			primary, d.Name, det.Reasons[primary], app.Namespace, app.Name)
	}
	return ""
}

// lostDatasets are the application's datasets whose primary is lost and that no run owns.
// Without a loss they are those whose primary shares a cluster with one that has failed.
func (s responder) lostDatasets(det Detection, app *v1alpha1.Application) []*v1alpha1.Dataset {
	var lost []*v1alpha1.Dataset
	all := s.datasetsOf(app)
	for _, d := range all {
		if d.Status.Phase == v1alpha1.DatasetSteady && det.Classes[d.Status.Primary] == Lost {
			lost = append(lost, d)
		}
	}
	if i := slices.IndexFunc(all, func(d *v1alpha1.Dataset) bool { return s.failures().primaryFailed(det, d) }); len(lost) == 0 && i >= 0 {
		from := all[i].Status.Primary
		return slices.DeleteFunc(slices.Clone(all), func(d *v1alpha1.Dataset) bool {
			return d.Status.Phase != v1alpha1.DatasetSteady || d.Status.Primary != from
		})
	}
	return lost
}

func nextEpoch(datasets []*v1alpha1.Dataset) int64 {
	epoch := int64(0)
	for _, d := range datasets {
		epoch = max(epoch, d.Status.Epoch+1)
	}
	return epoch
}

func (s *Snapshot) sameRegion(a, b string) bool {
	ca, oka := s.Fleet.Cluster(a)
	cb, okb := s.Fleet.Cluster(b)
	return oka && okb && ca.Region == cb.Region
}

// manual is true when the policy leaves the move to a person.
func (s responder) manual(app *v1alpha1.Application, from, to string) bool {
	policy := app.Spec.Failover.AcrossRegions
	if s.sameRegion(from, to) {
		policy = app.Spec.Failover.WithinRegion
	}
	return policy == v1alpha1.FailoverManual
}
