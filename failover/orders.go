package failover

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// People steer a run with Approvals that name a step: pause, resume, retry and
// abort. Each is followed once, in the order in which the server took them, and
// journalled with the change that it caused; an abort stands.

// Reasons of a run that a person steers.
const (
	ReasonPausedByPerson = v1alpha1.ReasonPausedByPerson
	ReasonParentPaused   = "ParentPaused"
	ReasonAborting       = "Aborting"
)

// steering follows what people order of a run under way.
type steering struct{ *step }

// orders are the words on this run for the steps, oldest first, that were not
// followed yet.
func (x steering) orders(steps ...string) []*v1alpha1.Approval {
	var out []*v1alpha1.Approval
	for _, a := range x.indexed().approvals[x.was.Run.Name] {
		if a.Spec.Approver == "" || !slices.Contains(steps, a.Spec.Step) || (a.Spec.Decision == v1alpha1.DecisionReject) != (a.Spec.Step == v1alpha1.StepPause) {
			continue
		}
		if !followed(x.status(), a) {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b *v1alpha1.Approval) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(revision(a), revision(b)), cmp.Compare(a.Name, b.Name))
	})
	return out
}

func followed(st *v1alpha1.RecoveryRunStatus, a *v1alpha1.Approval) bool {
	return slices.ContainsFunc(st.Orders, func(o v1alpha1.RunOrder) bool { return o.Approval == a.Name && (o.UID == "" || o.UID == a.UID) })
}

func orNoComment(s string) string {
	if s == "" {
		return "no comment"
	}
	return s
}

// steer follows the orders to pause and to resume a run.
func (x steering) steer() {
	var stale []*v1alpha1.Approval
	for _, a := range x.orders(v1alpha1.StepPause, v1alpha1.StepResume) {
		byPerson := x.pausedByPerson()
		switch {
		case a.Spec.Step == v1alpha1.StepPause && !byPerson && x.pausable():
			for _, old := range stale { // said before the pause, it does not end it
				x.follow(old)
			}
			stale = nil
			x.pauseFor(a)
		case a.Spec.Step == v1alpha1.StepResume && byPerson:
			x.follow(a)
			x.resume("ordered by " + a.Spec.Approver)
		case a.Spec.Step == v1alpha1.StepResume:
			stale = append(stale, a)
		}
	}
}

// redirected is true when an order has changed the run: the next turn goes on from there.
func (x steering) redirected() bool {
	was, st := x.was.Run.Status, x.status()
	return was.Phase != st.Phase || was.Reason != st.Reason
}

// steered is true when nothing else is done for a person's sake.
func (x steering) steered() bool { return x.redirected() || x.pausedByPerson() }

func (x steering) pausedByPerson() bool {
	return x.status().Phase == v1alpha1.RunPaused && x.status().Reason == ReasonPausedByPerson
}

func (x steering) pauseFor(a *v1alpha1.Approval) {
	x.follow(a)
	x.pause(ReasonPausedByPerson, fmt.Sprintf("paused by %s: to go on, tripodctl run resume %s", a.Spec.Approver, x.was.Run.Name))
}

// pausable is true where a pause leaves nobody worse off than before: not while a
// switchover keeps writes closed, which its limit ends by itself, and not between
// the promotion and the routes.
func (x steering) pausable() bool {
	switch x.status().Phase {
	case v1alpha1.RunPending, v1alpha1.RunPreflight, v1alpha1.RunAwaitingApproval, v1alpha1.RunWaves, v1alpha1.RunPaused:
		return true
	case v1alpha1.RunFencing:
		return !x.planned() && x.begun() // else its first change is still to be written
	case v1alpha1.RunPromoting, v1alpha1.RunVerifying:
		return !x.planned()
	}
	return false
}
