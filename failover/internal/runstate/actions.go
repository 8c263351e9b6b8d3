package runstate

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Users control a run with Approvals that name an action: pause, resume, retry or abort. Each action is
// applied once, in the order in which the API server stored them, and is recorded together with its
// effect. An abort is final.

// PendingActions returns the run's actions of the given kinds that have not been applied yet, oldest first.
func PendingActions(x *Step, steps ...string) []*v1alpha1.Approval {
	var out []*v1alpha1.Approval
	for _, a := range x.Index().Approvals[x.Committed.Run.Name] {
		if a.Spec.Approver == "" || !slices.Contains(steps, a.Spec.Step) || (a.Spec.Decision == v1alpha1.DecisionReject) != (a.Spec.Step == v1alpha1.StepPause) {
			continue
		}
		if !ActionApplied(x.Status(), a) {
			out = append(out, a)
		}
	}
	slices.SortFunc(out, func(a, b *v1alpha1.Approval) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(snapshot.Revision(a), snapshot.Revision(b)), cmp.Compare(a.Name, b.Name))
	})
	return out
}

func ActionApplied(st *v1alpha1.RecoveryRunStatus, a *v1alpha1.Approval) bool {
	return slices.ContainsFunc(st.Orders, func(o v1alpha1.RunOrder) bool { return o.Approval == a.Name && (o.UID == "" || o.UID == a.UID) })
}

// ApplyActions applies the actions that pause and resume a run.
func ApplyActions(x *Step) {
	var stale []*v1alpha1.Approval
	for _, a := range PendingActions(x, v1alpha1.StepPause, v1alpha1.StepResume) {
		byUser := pausedByUser(x)
		switch {
		case a.Spec.Step == v1alpha1.StepPause && !byUser && pausable(x):
			for _, old := range stale { // a resume from before the pause does not end it
				x.RecordAction(old)
			}
			stale = nil
			pauseFor(x, a)
		case a.Spec.Step == v1alpha1.StepResume && byUser:
			x.RecordAction(a)
			x.Resume("requested by " + a.Spec.Approver)
		case a.Spec.Step == v1alpha1.StepResume:
			stale = append(stale, a)
		}
	}
}

// changedByAction is true if an action has changed the run. The next turn continues from there.
func changedByAction(x *Step) bool {
	was, st := x.Committed.Run.Status, x.Status()
	return was.Phase != st.Phase || was.Reason != st.Reason
}

// StoppedByAction is true if a user's action ends this step.
func StoppedByAction(x *Step) bool { return changedByAction(x) || pausedByUser(x) }

func pausedByUser(x *Step) bool {
	return x.Status().Phase == v1alpha1.RunPaused && x.Status().Reason == snapshot.ReasonPausedByPerson
}

func pauseFor(x *Step, a *v1alpha1.Approval) {
	x.RecordAction(a)
	x.Pause(snapshot.ReasonPausedByPerson, fmt.Sprintf("the run was paused by %s. To continue: tripodctl run resume %s",
		a.Spec.Approver, x.Committed.Run.Name))
}

// pausable is true where a pause causes no additional outage. A switchover cannot pause while writes are
// closed, and no run can pause between the promotion and the routes.
func pausable(x *Step) bool {
	switch x.Status().Phase {
	case v1alpha1.RunPending, v1alpha1.RunPreflight, v1alpha1.RunAwaitingApproval, v1alpha1.RunWaves, v1alpha1.RunPaused:
		return true
	case v1alpha1.RunFencing:
		return !x.IsPlanned() && x.HasStarted() // otherwise its first change has not been written yet
	case v1alpha1.RunPromoting, v1alpha1.RunVerifying:
		return !x.IsPlanned()
	}
	return false
}

// CountResumes counts the actions that would end the current pause.
func (c *Case) CountResumes() approvals.Approved {
	run, st := c.Committed.Run, c.Committed.Run.Status
	since := run.CreationTimestamp.Time
	if st.Timeline.PausedAt != nil {
		since = st.Timeline.PausedAt.Time
	}
	var loss *v1alpha1.LossEstimate
	if st.Reason == snapshot.ReasonLossGrown {
		loss = st.Loss
	}
	unspent := func(a *v1alpha1.Approval) bool { return a.Spec.Step == snapshot.StepResume && !ActionApplied(&st, a) }
	policy, request := planning.ApprovalPolicy(c.Snapshot, run), &run.Spec
	if run.OneWordResumes() {
		policy, request = v1alpha1.ApprovalPolicy{}, &v1alpha1.RecoveryRunSpec{}
	}
	return approvals.NewRequest(policy, request, since, loss).Count(c.Snapshot, run.Name, unspent)
}
