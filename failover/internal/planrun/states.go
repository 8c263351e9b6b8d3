package planrun

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// state is the state of one application, derived from its run.
type state struct {
	v1alpha1.RunApplicationState
	run             string
	reason, message string
	ready           bool // waits only for its wave
}

// obstructed is true if the application has failed, is blocked or is stuck.
func (s state) obstructed() bool {
	return s.RunApplicationState == v1alpha1.ApplicationFailed || s.RunApplicationState == v1alpha1.ApplicationHeld ||
		s.RunApplicationState == v1alpha1.ApplicationStuck
}

// progressTracker derives and records the progress of each application in a plan run.
type progressTracker struct{ *Run }

// observe derives the state of every application. Each application is listed after its dependencies.
func (x progressTracker) observe() {
	all := x.Status().Applications
	at := make(map[string]int, len(all))
	x.states = make([]state, len(all))
	for i := range all {
		a := &all[i]
		at[a.Key()] = i
		s := x.stateOf(a)
		if s.RunApplicationState == v1alpha1.ApplicationWaiting {
			s = x.waiting(a, at)
		}
		stopped := s.RunApplicationState == v1alpha1.ApplicationHeld || s.RunApplicationState == v1alpha1.ApplicationFailed
		if stopped || x.IsAutomatic() && s.run == "" && s.RunApplicationState != v1alpha1.ApplicationCompleted {
			if reason, message := x.nothingLeft(a); reason != "" {
				s = state{RunApplicationState: v1alpha1.ApplicationCompleted, run: a.Run, reason: reason, message: message}
			}
		}
		x.states[i] = s
	}
}

// stateOf derives the state of one application from its child run.
func (x progressTracker) stateOf(a *v1alpha1.RunApplication) state {
	if a.State == v1alpha1.ApplicationCompleted || a.State == v1alpha1.ApplicationFailed {
		return state{RunApplicationState: a.State, run: a.Run, reason: a.Reason, message: a.Message}
	}
	s := state{run: childName(x.Committed.Run.Name, a)}
	r := x.FindRun(s.run)
	if r == nil {
		s.run = ""
		return s
	}
	s.reason, s.message = r.Status.Reason, r.BareMessage()
	s.RunApplicationState = v1alpha1.ApplicationRunning
	switch phase := r.Status.Phase; {
	case x.Index().ParentOf(r) != x.Committed.Run || r.Spec.Application.Name != a.Name || r.Spec.Application.Namespace != a.Namespace:
		s.RunApplicationState, s.reason = v1alpha1.ApplicationFailed, snapshot.ReasonNameTaken
		s.message = fmt.Sprintf("the application's run cannot be created, because a different run already has the name %s. To retry under a new name: "+
			"tripodctl run retry %s", s.run, x.Committed.Run.Name)
	case phase == v1alpha1.RunCompleted,
		phase == v1alpha1.RunAborted && (s.reason == snapshot.ReasonNothingToDo || s.reason == snapshot.ReasonSourceBack):
		s.RunApplicationState = v1alpha1.ApplicationCompleted
	case phase == v1alpha1.RunAborted:
		yielded := slices.Contains([]string{snapshot.ReasonOtherRun, v1alpha1.ReasonSameOrder, snapshot.ReasonReplaced}, s.reason)
		if other := x.otherRun(a); !yielded || other == nil || x.stuck(other) {
			s.RunApplicationState = v1alpha1.ApplicationFailed
		}
	case x.stuck(r):
		s.RunApplicationState = v1alpha1.ApplicationStuck
		if s.reason == "" {
			s.reason = snapshot.ReasonSlow
		}
	}
	return s
}

// stuck is true for a run that the next wave no longer waits for.
func (x progressTracker) stuck(r *v1alpha1.RecoveryRun) bool {
	phase, age := r.Status.Phase, x.Now.Sub(r.CreationTimestamp.Time)
	return phase == v1alpha1.RunPaused || phase == v1alpha1.RunAwaitingApproval ||
		phase == v1alpha1.RunPreflight && age > planning.TargetTimeout || age > x.timeoutFor(r.Spec.Action)
}

// timeoutFor is how long the next wave waits for a run. A drill gets longer, because it clones a whole
// dataset.
func (x progressTracker) timeoutFor(action v1alpha1.Action) time.Duration {
	if action == v1alpha1.ActionDrill {
		return x.Config.Drill
	}
	return planning.RunTimeout
}

// waiting says what an application without a run waits for.
func (x progressTracker) waiting(a *v1alpha1.RunApplication, at map[string]int) state {
	s := state{ready: true, reason: snapshot.ReasonWaitsForTurn}
	for _, dep := range a.After {
		i, known := at[dep]
		if !known {
			continue
		}
		switch d := x.states[i]; {
		case d.RunApplicationState == v1alpha1.ApplicationCompleted:
		case d.obstructed():
			return state{RunApplicationState: v1alpha1.ApplicationHeld, reason: snapshot.ReasonDependency,
				message: fmt.Sprintf("this application cannot move, because it depends on %s, which %s (reason %s)",
					dep, describeObstacle(d.RunApplicationState), d.reason)}
		default:
			s.ready, s.reason, s.message = false, snapshot.ReasonWaitsForOther, fmt.Sprintf("this application moves after application %s, which it depends on", dep)
		}
	}
	if !s.ready {
		return s
	}
	if a.NeedsApproval != "" && x.Committed.Run.Status.Timeline.ApprovedAt == nil {
		return state{RunApplicationState: v1alpha1.ApplicationStuck, reason: snapshot.ReasonApproval, message: a.NeedsApproval}
	}
	if waiting, waits := x.waitsInRegionLoss(a, at); waits {
		return waiting
	}
	if r := x.otherRun(a); r != nil && !x.displaces(a, r) && x.stalledInRegion(a) == nil {
		s = state{reason: snapshot.ReasonOtherRun, message: fmt.Sprintf("this application has to wait, because run %s is in progress for it", r.Name)}
		if x.stuck(r) {
			s.RunApplicationState = v1alpha1.ApplicationStuck
		}
	}
	return s
}

// otherRun returns another run that is moving the application, or nil. The waves wait for it as for a
// child run.
func (x progressTracker) otherRun(a *v1alpha1.RunApplication) *v1alpha1.RecoveryRun {
	app := x.applicationNamed(a)
	if app == nil {
		return nil
	}
	if x.Committed.Run.Spec.Action == v1alpha1.ActionDrill {
		return cmp.Or(outages.ActiveRun(x.Snapshot, app), cmp.Or(outages.DrillsOf(x.Snapshot, app)...))
	}
	return outages.ActiveRun(x.Snapshot, app)
}

// displaces is true if the child run would replace another run. An automatic run yields only to a request
// for the same outage.
func (x progressTracker) displaces(a *v1alpha1.RunApplication, other *v1alpha1.RecoveryRun) bool {
	if outages.HasChanged(x.Snapshot, other) || !x.child(a).Spec.Displaces(&other.Spec) {
		return false
	}
	if snapshot.IsAutomaticFailover(other) {
		return x.awaits(x.applicationNamed(a))
	}
	return !x.Committed.Run.CreationTimestamp.Before(&other.CreationTimestamp)
}

// nothingLeft explains why an application no longer needs to move, or is empty: another run has moved it,
// or the outage that caused this automatic run has ended.
func (x progressTracker) nothingLeft(a *v1alpha1.RunApplication) (reason, message string) {
	run, app := x.Committed.Run, x.applicationNamed(a)
	if app == nil || run.Spec.Action == v1alpha1.ActionDrill {
		return "", ""
	}
	switch datasets := x.DatasetsOf(app); {
	case slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Phase != v1alpha1.DatasetSteady }):
	case len(planning.MovedBy(x.Snapshot, run, datasets)) == 0:
		return snapshot.ReasonMoved, fmt.Sprintf("the application does not need to move, because its primary is not in %s any more",
			detection.SiteName(run.Spec.From))
	case x.IsAutomatic() && !x.awaits(app):
		return snapshot.ReasonSourceBack, "the application does not need to fail over, because the lost site is connected again"
	}
	return "", ""
}
