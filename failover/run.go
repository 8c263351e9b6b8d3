package failover

import "tripod.dev/tripod/hub/api/v1alpha1"

// Steps of a run, as they are named in its journal, in commands and approvals.
const (
	stepApprove = v1alpha1.StepApprove
	stepClose   = "close"
	stepCatchUp = "catch-up"
	stepFence   = "fence"
	// stepWithhold is a part of a fence: STEP.withhold.CLUSTER.
	stepWithhold = "withhold"
	stepPromote  = "promote"
	stepRoute    = "route"
	stepOpen     = "open"
	stepVerify   = "verify"
	stepResume   = "resume"

	// Steps of a switchover that returns to its source.
	stepFenceBack   = "fence-back"
	stepPromoteBack = "promote-back"
	stepReopen      = "reopen"
)

// step is one call of Next: the Case answers, and the journal takes what is decided.
// Each phase is a type of its own between the two; the step's methods are what phases share.
type step struct {
	*Case
	*journal
	hooking  hookRunner
	steering steering
}

func newStep(c *Case) *step {
	x := &step{Case: c, journal: &journal{of: c, now: c.was.copy()}}
	x.hooking, x.steering = hookRunner{x}, steering{x}
	return x
}

// Next moves one run on by one step, unless precedence has a verdict on it. What the step's
// journal holds is to be committed, and its commands are justified by the committed state.
// See the package comment for why their order does not matter.
func Next(c *Case, verdict *obstacle) *step {
	x, run := newStep(c), c.was.Run
	switch {
	case verdict != nil:
		x.heed(verdict)
		return x
	case c.misordered() != nil:
		x.heed(c.misordered())
		return x
	case run.Spec.Action == v1alpha1.ActionDrill && run.Spec.Backup != "":
		sidelong{x}.advance()
		return x
	case run.Spec.Action == v1alpha1.ActionDrill:
		rehearsal{x}.advance()
		return x
	case x.begun() && !run.Changed():
		preflight{x}.takeUp()
		return x
	}
	defer x.whileWaiting()
	if x.steering.steer(); x.steering.steered() {
		return x
	}
	switch run.Status.Phase {
	case v1alpha1.RunPending, v1alpha1.RunPreflight:
		preflight{x}.advance()
	case v1alpha1.RunAwaitingApproval:
		awaiting{x}.advance()
	case v1alpha1.RunClosing:
		closing{x}.advance()
	case v1alpha1.RunReturning:
		returning{x}.advance()
	case v1alpha1.RunFencing:
		fencing{x}.advance()
	case v1alpha1.RunPromoting:
		promoting{x}.advance()
	case v1alpha1.RunRouting:
		routing{x}.advance()
	case v1alpha1.RunVerifying:
		verifying{x}.advance()
	case v1alpha1.RunPaused:
		paused{x}.advance()
	}
	x.hooking.gate()
	return x
}

// whileWaiting commits what no wait may hold back: that an order has seen its source alive,
// and a promotion that was proven when the run was paused.
func (x *step) whileWaiting() {
	switch {
	case !x.now.Run.Changed():
		x.witness()
	case x.in(v1alpha1.RunPaused) && !x.planned():
		promoting{x}.commitProven()
	}
}
