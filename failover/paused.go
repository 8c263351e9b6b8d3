package failover

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// paused is the phase of a run that cannot go on by itself.
type paused struct{ *step }

// advance goes on when what it waited for has come, or a person says so.
func (x paused) advance() {
	why := x.over()
	if why == "" {
		return
	}
	if x.was.Run.Status.Reason == ReasonBreaker {
		x.status().Automatic = false // a person has decided
	}
	for _, a := range x.steering.orders(v1alpha1.StepResume) { // a word ends one pause
		x.follow(a)
	}
	if x.was.Run.Status.Reason == ReasonHookFailed {
		x.adoptFixedHooks(x.was.Run)
	}
	x.resume(why)
}

// over says why a paused run may go on, or is empty.
func (c *Case) over() string {
	st := c.was.Run.Status
	switch st.Reason {
	case ReasonFenceUnproven:
		return c.proofs.provableNow()
	case ReasonTargetLost:
		for _, rd := range st.Datasets {
			if c.det.Classes[rd.Target] != Healthy {
				return ""
			}
		}
		return "the target is heard again"
	case ReasonLossGrown:
		if slices.ContainsFunc(c.was.Datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Run == c.was.Run.Name && c.comparable(d) }) {
			return "every standby of the quorum is available again"
		}
	}
	if said := c.resumers(); said.Enough {
		return "approved by " + said.voices()
	}
	return ""
}

// resumers judges the words that would end the present pause.
func (c *Case) resumers() Approved {
	run, st := c.was.Run, c.was.Run.Status
	since := run.CreationTimestamp.Time
	if st.Timeline.PausedAt != nil {
		since = st.Timeline.PausedAt.Time
	}
	var loss *v1alpha1.LossEstimate
	if st.Reason == ReasonLossGrown {
		loss = st.Loss
	}
	unspent := func(a *v1alpha1.Approval) bool { return a.Spec.Step == stepResume && !followed(&st, a) }
	policy, order := c.planning().policyOf(run), &run.Spec
	if run.OneWordResumes() {
		policy, order = v1alpha1.ApprovalPolicy{}, &v1alpha1.RecoveryRunSpec{}
	}
	return approvalsOf(policy, order, since, loss).count(c.Snapshot, run.Name, unspent)
}
