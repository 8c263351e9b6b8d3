// Package phases is the state machine of one application's run. Each phase has a file.
package phases

import (
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Next advances one run by one step, unless precedence has returned a blocker for it. The step's changes
// are to be committed, and the committed state justifies its commands. The comment of package failover
// explains why their order does not matter.
func Next(c *runstate.Case, verdict *runstate.Blocker) *runstate.Step {
	x, run := runstate.NewStep(c), c.Committed.Run
	switch {
	case verdict != nil:
		x.Apply(verdict)
		return x
	case c.PlanBlocker() != nil:
		x.Apply(c.PlanBlocker())
		return x
	case run.Spec.Action == v1alpha1.ActionDrill && run.Spec.Backup != "":
		sideRestore{x}.advance()
		return x
	case run.Spec.Action == v1alpha1.ActionDrill:
		drill{x}.advance()
		return x
	case x.HasStarted() && !run.Changed():
		preflight{x}.resumeUnrecorded()
		return x
	}
	defer commitWhileWaiting(x)
	if runstate.ApplyActions(x); runstate.StoppedByAction(x) {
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
	hooks.Gate(x)
	awaitDrain(x)
	return x
}

// commitWhileWaiting commits what no wait may delay: that a requested run has seen its source alive, and a
// promotion that was proven while the run was paused.
func commitWhileWaiting(x *runstate.Step) {
	switch {
	case !x.Next.Run.Changed():
		x.RecordAlive()
	case x.InPhase(v1alpha1.RunPaused) && !x.IsPlanned():
		promoting{x}.commitProven()
	}
}
