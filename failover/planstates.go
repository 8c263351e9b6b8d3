package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// state of one application as its run says.
type state struct {
	v1alpha1.RunApplicationState
	run             string
	reason, message string
	ready           bool // waits for nothing but its wave's turn
}

// tally works out how far each application of a plan's run is, and journals that.
type tally struct{ *planStep }

// observe works out the state of every application. They are in an order in which
// each comes after those that it depends on.
func (x tally) observe() {
	all := x.status().Applications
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
		if stopped || x.unasked() && s.run == "" && s.RunApplicationState != v1alpha1.ApplicationCompleted {
			if reason, message := x.nothingLeft(a); reason != "" {
				s = state{RunApplicationState: v1alpha1.ApplicationCompleted, run: a.Run, reason: reason, message: message}
			}
		}
		x.states[i] = s
	}
}

// stateOf says how far one application is, by its own run.
func (x tally) stateOf(a *v1alpha1.RunApplication) state {
	if a.State == v1alpha1.ApplicationCompleted || a.State == v1alpha1.ApplicationFailed {
		return state{RunApplicationState: a.State, run: a.Run, reason: a.Reason, message: a.Message}
	}
	s := state{run: childName(x.was.Run.Name, a)}
	r := x.run(s.run)
	if r == nil {
		s.run = ""
		return s
	}
	s.reason, s.message = r.Status.Reason, r.BareMessage()
	s.RunApplicationState = v1alpha1.ApplicationRunning
	switch phase := r.Status.Phase; {
	case x.indexed().parentOf(r) != x.was.Run || r.Spec.Application.Name != a.Name || r.Spec.Application.Namespace != a.Namespace:
		s.RunApplicationState, s.reason = v1alpha1.ApplicationFailed, ReasonNameTaken
		s.message = fmt.Sprintf("another run is named %s: tripodctl run retry %s takes another name", s.run, x.was.Run.Name)
	case phase == v1alpha1.RunCompleted,
		phase == v1alpha1.RunAborted && (s.reason == ReasonNothingToDo || s.reason == ReasonSourceBack):
		s.RunApplicationState = v1alpha1.ApplicationCompleted
	case phase == v1alpha1.RunAborted:
		yielded := slices.Contains([]string{ReasonOtherRun, v1alpha1.ReasonSameOrder, ReasonReplaced}, s.reason)
		if other := x.otherRun(a); !yielded || other == nil || x.stuck(other) {
			s.RunApplicationState = v1alpha1.ApplicationFailed
		}
	case x.stuck(r):
		s.RunApplicationState = v1alpha1.ApplicationStuck
		if s.reason == "" {
			s.reason = ReasonSlow
		}
	}
	return s
}

// stuck is true for a run that the next wave waits for no longer.
func (x tally) stuck(r *v1alpha1.RecoveryRun) bool {
	phase, age := r.Status.Phase, x.Now.Sub(r.CreationTimestamp.Time)
	return phase == v1alpha1.RunPaused || phase == v1alpha1.RunAwaitingApproval ||
		phase == v1alpha1.RunPreflight && age > targetPatience || age > x.patienceFor(r.Spec.Action)
}

// patienceFor is how long a run may take before the next wave waits for it no longer:
// a drill copies a whole dataset.
func (x tally) patienceFor(action v1alpha1.Action) time.Duration {
	if action == v1alpha1.ActionDrill {
		return x.Config.Drill
	}
	return patience
}

// waiting says what an application without a run waits for.
func (x tally) waiting(a *v1alpha1.RunApplication, at map[string]int) state {
	s := state{ready: true, reason: ReasonWaitsForTurn}
	for _, dep := range a.After {
		i, known := at[dep]
		if !known {
			continue
		}
		switch d := x.states[i]; d.RunApplicationState {
		case v1alpha1.ApplicationCompleted:
		case v1alpha1.ApplicationStuck, v1alpha1.ApplicationHeld, v1alpha1.ApplicationFailed:
			return state{RunApplicationState: v1alpha1.ApplicationHeld, reason: ReasonDependency,
				message: fmt.Sprintf("depends on %s, which is %s: %s", dep, d.RunApplicationState, d.reason)}
		default:
			s.ready, s.reason, s.message = false, ReasonWaitsForOther, "waits for "+dep
		}
	}
	if !s.ready {
		return s
	}
	if a.NeedsApproval != "" && x.was.Run.Status.Timeline.ApprovedAt == nil {
		return state{RunApplicationState: v1alpha1.ApplicationStuck, reason: ReasonApproval, message: a.NeedsApproval}
	}
	if r := x.otherRun(a); r != nil && !x.displaces(a, r) {
		s = state{reason: ReasonOtherRun, message: "run " + r.Name + " is under way"}
		if x.stuck(r) {
			s.RunApplicationState = v1alpha1.ApplicationStuck
		}
	}
	return s
}

// otherRun is the run in whose hands an application is, or nil. The waves wait for that run
// as for one of their own.
func (x tally) otherRun(a *v1alpha1.RunApplication) *v1alpha1.RecoveryRun {
	app := x.applicationNamed(a)
	if app == nil {
		return nil
	}
	if x.was.Run.Spec.Action == v1alpha1.ActionDrill {
		return cmp.Or(x.rank().activeRun(app), cmp.Or(x.rank().drillsOf(app)...))
	}
	return x.rank().activeRun(app)
}

// displaces is true when the run of an application would take the place of another one. The
// engine's run yields only to an order for the same loss.
func (x tally) displaces(a *v1alpha1.RunApplication, other *v1alpha1.RecoveryRun) bool {
	if x.rank().changed(other) || !x.child(a).Spec.Displaces(&other.Spec) {
		return false
	}
	if byEngine(other) {
		return x.awaits(x.applicationNamed(a))
	}
	return !x.was.Run.CreationTimestamp.Before(&other.CreationTimestamp)
}

// nothingLeft says why an application need not be moved any more, or is empty: another run
// has done it, or the loss that the engine made this run for is over.
func (x tally) nothingLeft(a *v1alpha1.RunApplication) (reason, message string) {
	run, app := x.was.Run, x.applicationNamed(a)
	if app == nil || run.Spec.Action == v1alpha1.ActionDrill {
		return "", ""
	}
	switch datasets := x.datasetsOf(app); {
	case slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Phase != v1alpha1.DatasetSteady }):
	case len(x.planning().movedBy(run, datasets)) == 0:
		return ReasonMoved, "it is not in " + placeName(run.Spec.From) + " any more"
	case x.unasked() && !x.awaits(app):
		return ReasonSourceBack, "the lost side is heard again"
	}
	return "", ""
}
