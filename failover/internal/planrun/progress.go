package planrun

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (x progressTracker) progress() v1alpha1.RunProgress {
	p := v1alpha1.RunProgress{Applications: int32(len(x.states))}
	for _, s := range x.states {
		switch s.RunApplicationState {
		case v1alpha1.ApplicationCompleted:
			p.Completed++
		case v1alpha1.ApplicationRunning:
			p.Running++
		case v1alpha1.ApplicationStuck:
			p.Stuck++
		case v1alpha1.ApplicationHeld:
			p.Held++
		case v1alpha1.ApplicationFailed:
			p.Failed++
		default:
			p.Waiting++
		}
	}
	return p
}

// summary says how many applications were moved, and why the others were not.
func (x progressTracker) summary() string {
	p := x.progress()
	if p.Applications == 0 {
		return "this run's plan only calls other plans, and has no applications of its own"
	}
	done := "moved"
	if x.Committed.Run.Spec.Action == v1alpha1.ActionDrill {
		done = "drilled"
	}
	var not, stay, idle, cycle []string
	for i, s := range x.states {
		a := &x.Status().Applications[i]
		switch s.reason {
		case snapshot.ReasonSourceBack:
			stay = append(stay, a.Key())
		case snapshot.ReasonNothingToDo:
			idle = append(idle, a.Key())
		}
		if x.Status().Waves[a.Wave].Name == planning.CycleWave {
			cycle = append(cycle, a.Key())
		}
		if s.obstructed() {
			not = append(not, fmt.Sprintf("application %s %s with the reason %s (%s)", a.Key(), describeObstacle(s.RunApplicationState), s.reason, s.message))
		}
	}
	text := fmt.Sprintf("%d of %d applications were %s", int(p.Completed)-len(stay)-len(idle), p.Applications, done)
	if len(idle) == int(p.Applications) {
		return "these applications were skipped, because none of their primaries needed to move: " + snapshot.JoinFirst(idle)
	}
	if len(stay) > 0 {
		text += ". The lost site is connected again, so these applications stay there: " + snapshot.JoinFirst(stay)
	}
	if len(idle) > 0 {
		text += ". These applications were skipped, because none of their primaries needed to move: " + snapshot.JoinFirst(idle)
	}
	if len(cycle) > 0 {
		text += ". These applications moved last because of a dependency cycle: " + snapshot.JoinFirst(cycle)
	}
	if len(not) > 0 {
		text += ". However, " + snapshot.JoinFirst(not)
	}
	return text
}

// record records the applications' states with every other change of the run, and otherwise at an
// interval, because the journal is large and the child runs have the same information.
func (x progressTracker) record() {
	was, st := &x.Committed.Run.Status, x.Status()
	at := x.Timestamp()
	every := max(planning.ProgressInterval, time.Duration(len(st.Applications))*planning.ProgressIntervalPerApplication)
	paced := was.Progress != nil && was.Progress.At != nil && at.Sub(was.Progress.At.Time).Abs() < every
	if paced && !snapshot.Differ(was, st) {
		return
	}
	x.dropExcessMessages()
	moves := map[string][]string{}
	for i := range st.Applications {
		a, s := &st.Applications[i], &x.states[i]
		if a.State != s.RunApplicationState {
			text := a.Key()
			if s.RunApplicationState != v1alpha1.ApplicationRunning && s.RunApplicationState != v1alpha1.ApplicationCompleted {
				text += " (" + strings.Trim(s.reason+": "+s.message, ": ") + ")"
			}
			kind := orWaiting(s.RunApplicationState)
			moves[kind] = append(moves[kind], text)
		}
		a.State, a.Reason, a.Message = s.RunApplicationState, s.reason, s.message
		if s.run != "" {
			a.Run = s.run
		}
	}
	if st.Phase == v1alpha1.RunWaves && st.Reason != snapshot.ReasonBreaker && st.Reason != snapshot.ReasonAborting {
		st.Reason, st.Message = "", x.summary()
		if i := slices.IndexFunc(st.Steps, func(s v1alpha1.RunStep) bool { return s.IsHook() && s.State == v1alpha1.StepRunning }); i >= 0 {
			st.Message += "; " + hooks.DescribeWait(&st.Steps[i])
		}
		if st.Timeline.ApprovedAt == nil && x.round.required() {
			x.round.showLoss()
			st.Reason, st.Message = snapshot.ReasonApproval, x.round.question()
		}
	}
	for _, kind := range detection.SortedKeys(moves) {
		x.Note(snapshot.NoteDecision, x.Committed.Run.Name, fmt.Sprintf("applications that are now in state %s: %s", kind, strings.Join(moves[kind], ", ")), 0)
	}
	p := x.progress()
	p.At = at
	old := was.Progress.DeepCopy()
	if old != nil {
		old.At = at
	}
	if !snapshot.Differ(old, &p) {
		p.At = was.Progress.At // nothing else has changed, so no write is needed
	}
	st.Progress = &p
}

func orWaiting(s v1alpha1.RunApplicationState) string {
	if s == v1alpha1.ApplicationWaiting {
		return "Waiting"
	}
	return string(s)
}

// dropExcessMessages keeps the run small enough to be stored. Obstructed applications keep their messages first.
// An application without one still has its reason, and its own run has the message.
func (x progressTracker) dropExcessMessages() {
	free := planning.MessageBytes(x.Status().Applications)
	for _, obstructed := range []bool{true, false} {
		for i := range x.states {
			if s := &x.states[i]; s.obstructed() == obstructed {
				if free -= len(s.message); free < 0 {
					s.message = ""
				}
			}
		}
	}
}

// describeObstacle continues a sentence about an application that is failed, held or stuck.
func describeObstacle(s v1alpha1.RunApplicationState) string {
	switch s {
	case v1alpha1.ApplicationFailed:
		return "has failed"
	case v1alpha1.ApplicationHeld:
		return "is blocked"
	default:
		return "is stuck"
	}
}
