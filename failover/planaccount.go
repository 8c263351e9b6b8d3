package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (x tally) progress() v1alpha1.RunProgress {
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

// summary says how many were moved, and which were not and why.
func (x tally) summary() string {
	p := x.progress()
	if p.Applications == 0 {
		return "the run has no application of its own, and calls other plans"
	}
	done := "moved"
	if x.was.Run.Spec.Action == v1alpha1.ActionDrill {
		done = "drilled"
	}
	var not, stay, idle, circle []string
	for i, s := range x.states {
		a := &x.status().Applications[i]
		switch s.reason {
		case ReasonSourceBack:
			stay = append(stay, a.Key())
		case ReasonNothingToDo:
			idle = append(idle, a.Key())
		}
		if x.status().Waves[a.Wave].Name == circleWave {
			circle = append(circle, a.Key())
		}
		switch s.RunApplicationState {
		case v1alpha1.ApplicationFailed, v1alpha1.ApplicationHeld, v1alpha1.ApplicationStuck:
			not = append(not, fmt.Sprintf("%s is %s: %s %s", a.Key(), s.RunApplicationState, s.reason, s.message))
		}
	}
	text := fmt.Sprintf("%d of %d applications were %s", int(p.Completed)-len(stay)-len(idle), p.Applications, done)
	if len(idle) == int(p.Applications) {
		return "nothing was left to move of " + some(idle)
	}
	if len(stay) > 0 {
		text += "; the lost side is heard again, and keeps " + some(stay)
	}
	if len(idle) > 0 {
		text += "; nothing was left to move of " + some(idle)
	}
	if len(circle) > 0 {
		text += "; in a circle of dependencies, and so last: " + some(circle)
	}
	if len(not) > 0 {
		text += "; " + some(not)
	}
	return text
}

// account journals the states: with every other change of the run, and else at
// its pace, because the journal is large and the states are in the runs anyway.
func (x tally) account() {
	was, st := &x.was.Run.Status, x.status()
	at := x.mark()
	every := max(accountEvery, time.Duration(len(st.Applications))*accountEach)
	paced := was.Progress != nil && was.Progress.At != nil && at.Sub(was.Progress.At.Time).Abs() < every
	if paced && !differ(was, st) {
		return
	}
	moves := map[string][]string{}
	for i := range st.Applications {
		a, s := &st.Applications[i], &x.states[i]
		if a.State != s.RunApplicationState {
			text := a.Key()
			if s.RunApplicationState != v1alpha1.ApplicationRunning && s.RunApplicationState != v1alpha1.ApplicationCompleted {
				text += " (" + strings.TrimSpace(s.reason+" "+s.message) + ")"
			}
			kind := orWaiting(s.RunApplicationState)
			moves[kind] = append(moves[kind], text)
		}
		a.State, a.Reason, a.Message = s.RunApplicationState, s.reason, s.message
		if s.run != "" {
			a.Run = s.run
		}
	}
	if st.Phase == v1alpha1.RunWaves && st.Reason != ReasonBreaker && st.Reason != ReasonAborting {
		st.Reason, st.Message = "", x.summary()
		if i := slices.IndexFunc(st.Steps, func(s v1alpha1.RunStep) bool { return s.IsHook() && s.State == v1alpha1.StepRunning }); i >= 0 {
			st.Message += "; " + hookDoing(&st.Steps[i])
		}
		if st.Timeline.ApprovedAt == nil && x.round.asks() {
			x.round.show()
			st.Reason, st.Message = ReasonApproval, x.round.question()
		}
	}
	for _, kind := range sortedKeys(moves) {
		x.note(NoteDecision, x.was.Run.Name, fmt.Sprintf("%s: %s", kind, strings.Join(moves[kind], ", ")), 0)
	}
	p := x.progress()
	p.At = at
	old := was.Progress.DeepCopy()
	if old != nil {
		old.At = at
	}
	if !differ(old, &p) {
		p.At = was.Progress.At // nothing else changed: nothing is to be written
	}
	st.Progress = &p
}

func orWaiting(s v1alpha1.RunApplicationState) string {
	if s == v1alpha1.ApplicationWaiting {
		return "Waiting"
	}
	return string(s)
}
