package failover

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Reasons of a plan's run and of its applications.
const (
	ReasonSomeFailed    = v1alpha1.ReasonSomeFailed
	ReasonManual        = "Manual"
	ReasonDependency    = "DependencyNotRecovered"
	ReasonOtherRun      = v1alpha1.ReasonOtherRun
	ReasonNameTaken     = "NameTaken"
	ReasonMoved         = "MovedAlready"
	ReasonSlow          = "Slow"
	ReasonWaitsForTurn  = "WaitsForTurn"
	ReasonWaitsForOther = "WaitsForDependency"
)

// Pace of a plan's run, by wall clock.
const (
	// accountEvery is how often the states alone are journalled, and accountEach at least
	// for each application: the journal of a thousand is 400 KB.
	accountEvery = time.Second
	accountEach  = 5 * time.Millisecond
	// targetPatience is how long an application may look for a target before it
	// is called stuck, patience how long its run may take: the next wave does not
	// wait for it any longer.
	targetPatience = 10 * time.Second
	patience       = 2 * time.Minute
	// startsAtOnce bounds the runs that one turn creates, so that the first of
	// them go on while the last are written.
	startsAtOnce = 64
)

// waves follows the applications, begins those whose turn has come, and ends the
// run when nothing is left to do.
func (x *planStep) waves() {
	x.steering.steer()
	x.gates.pastHook()
	if phase := x.status().Phase; phase != v1alpha1.RunWaves && x.status().ResumePhase != v1alpha1.RunWaves {
		return // paused before anything was begun, or ended there
	}
	x.retry()
	x.round.approve()
	x.tally.observe()
	fresh := len(x.status().Orders) > len(x.was.Run.Status.Orders)
	stopping, needless := x.abortedBy(), x.needless()
	switch {
	case stopping != "":
		x.stop(stopping)
	case needless != nil:
		x.heed(needless)
	case x.status().Phase == v1alpha1.RunWaves && x.was.Run.Spec.Requester == "" && !x.det.Automatic():
		x.wait(ReasonBreaker, x.det.Breaker+x.det.Waiting)
	case x.status().Phase == v1alpha1.RunWaves && !fresh && x.obstacles.parentPaused() == nil:
		if x.status().Reason == ReasonBreaker {
			x.wait("", "")
		}
		x.start()
	}
	x.conclude()
	x.tally.account()
}

// retry has what failed tried again when a person says so.
func (x *planStep) retry() {
	st := x.status()
	for _, a := range x.steering.orders(v1alpha1.StepRetry, v1alpha1.StepResume) {
		if a.Spec.Step == v1alpha1.StepResume && st.Reason != ReasonSomeFailed {
			continue
		}
		x.follow(a)
		x.adoptFixedHooks(x.children()...)
		if st.Reason == ReasonSomeFailed {
			x.enter(v1alpha1.RunWaves)
		}
		anew := st.Timeline.ApprovedAt == nil
		for i := range st.Applications {
			p := &st.Applications[i]
			if p.State != v1alpha1.ApplicationFailed && x.tally.stateOf(p).RunApplicationState != v1alpha1.ApplicationFailed {
				continue
			}
			was := *p
			p.Attempt, p.State, p.Reason, p.Message = p.Attempt+1, v1alpha1.ApplicationWaiting, "", ""
			x.assess(p, true)
			anew = anew || asksMore(was, *p)
		}
		if anew { // what people agreed to was something else
			st.Timeline.AwaitingSince, st.Timeline.ApprovedAt = nil, nil
		}
		x.round.show()
	}
}

// children returns the current runs of the applications.
func (x *planStep) children() (runs []*v1alpha1.RecoveryRun) {
	for i := range x.was.Run.Status.Applications {
		if run := x.run(childName(x.was.Run.Name, &x.was.Run.Status.Applications[i])); run != nil {
			runs = append(runs, run)
		}
	}
	return runs
}

// asksMore is true where an approval of an application as it was does not cover it
// as it is assessed now.
func asksMore(was, now v1alpha1.RunApplication) bool {
	if now.NeedsApproval == "" {
		return false
	}
	more := now.Loss != nil && now.Loss.Possible && (was.Loss == nil || !was.Loss.Possible || now.Loss.Seconds > was.Loss.Seconds)
	return was.NeedsApproval == "" || now.Epoch != was.Epoch || now.Target != was.Target || more
}

// start makes the runs of the applications whose turn has come: of the first wave
// that is not settled, within its parallelism.
func (x *planStep) start() {
	st := x.status()
	open := int32(len(st.Waves))
	running := make([]int32, len(st.Waves))
	for i, s := range x.states {
		wave := st.Applications[i].Wave
		if s.RunApplicationState == v1alpha1.ApplicationRunning {
			running[wave]++
		}
		if s.RunApplicationState == v1alpha1.ApplicationRunning || s.RunApplicationState == v1alpha1.ApplicationWaiting {
			open = min(open, wave)
		}
	}
	open, hook := x.gates.gate(open)
	x.gates.pass(hook)
	for i := range x.states {
		a := &st.Applications[i]
		limit := int32(0)
		if a.Wave <= open {
			limit = st.Waves[a.Wave].Parallelism
		}
		if !x.states[i].ready || a.Wave > open || limit > 0 && running[a.Wave] >= limit || len(x.create) >= startsAtOnce {
			continue
		}
		child := x.child(a)
		x.create = append(x.create, child)
		x.states[i] = state{RunApplicationState: v1alpha1.ApplicationRunning, run: child.Name}
		running[a.Wave]++
	}
}

// child is the run of one application. Its From tells a run that nobody ordered
// which loss it makes up for, as Decide does.
func (x *planStep) child(a *v1alpha1.RunApplication) *v1alpha1.RecoveryRun {
	child := &v1alpha1.RecoveryRun{Spec: *x.was.Run.Spec.DeepCopy()}
	child.Name = childName(x.was.Run.Name, a)
	child.Spec.Parent, child.Spec.ParentUID = x.was.Run.Name, x.was.Run.UID
	if child.Spec.Action == v1alpha1.ActionFailback {
		child.Spec.To = v1alpha1.Place{} // home
	}
	if origins, restores := x.indexed().originsFor(x.was.Run); restores {
		child.Spec.To = v1alpha1.Place{Cluster: originOf(origins, entryKey(a))}
	}
	child.Spec.Application = v1alpha1.ApplicationReference{Namespace: a.Namespace, Name: a.Name}
	if app := x.applicationNamed(a); app != nil && child.Spec.Requester == "" {
		if lost := x.response().lostDatasets(x.det, app); len(lost) > 0 {
			c, _ := x.Fleet.Cluster(lost[0].Status.Primary)
			child.Spec.From = v1alpha1.Place{Cluster: lost[0].Status.Primary, Center: c.Center}
		}
	}
	return child
}

// childName is RUN.ATTEMPT.NAMESPACE.NAME.
func childName(run string, a *v1alpha1.RunApplication) string {
	return fitted(fmt.Sprintf("%s.%d.%s.%s", run, a.Attempt, a.Namespace, a.Name))
}

// stop ends the run on a person's word when nothing is under way any more. Runs
// that have changed nothing yet and switchovers end by themselves, too.
func (x *planStep) stop(by string) {
	under := 0
	for i := range x.states {
		r := x.run(childName(x.was.Run.Name, &x.status().Applications[i]))
		if r != nil && !Finished(r.Status.Phase) && r.Status.Phase != v1alpha1.RunPaused {
			under++
		}
	}
	for _, s := range x.status().Steps {
		if called := x.run(s.Run); called != nil && !Finished(called.Status.Phase) {
			under++
		}
	}
	if under > 0 {
		x.wait(ReasonAborting, fmt.Sprintf("aborted by %s: nothing new is begun; %d runs under way end first", by, under))
		return
	}
	for i := range x.states {
		if s := &x.states[i]; s.RunApplicationState != v1alpha1.ApplicationCompleted {
			s.RunApplicationState, s.reason, s.message, s.ready = v1alpha1.ApplicationFailed, ReasonAborted, "aborted by "+by, false
		}
	}
	x.abort(ReasonAborted, "aborted by "+by+": "+x.tally.summary())
}

// needless ends a run of the engine, whatever it waits for, when its loss is over or was
// answered otherwise. A run that has moved something and is not paused comes to its own end.
func (x *planStep) needless() *obstacle {
	if p := x.tally.progress(); !x.unasked() || p.Completed < p.Applications {
		return nil
	}
	unchanged := !x.rank().changed(x.was.Run)
	switch back := slices.ContainsFunc(x.states, func(s state) bool { return s.reason == ReasonSourceBack }); {
	case back && (unchanged || x.in(v1alpha1.RunPaused)):
		return &obstacle{ends, ReasonSourceBack, x.tally.summary()}
	case unchanged:
		return &obstacle{ends, ReasonNothingToDo, "other runs have moved its applications: nothing was changed"}
	}
	return nil
}

// conclude ends the run when everything has been moved, or pauses it when what is
// left cannot be without a person.
func (x *planStep) conclude() {
	st, p := x.status(), x.tally.progress()
	done := p.Completed == p.Applications
	if st.Reason == ReasonSomeFailed && (done || p.Waiting+p.Stuck > 0 && len(x.occasion().answered(x.was.Run)) > 0) {
		x.resume("another run has moved what had failed")
	}
	if st.Phase != v1alpha1.RunWaves || p.Waiting+p.Running+p.Stuck > 0 {
		return
	}
	if !done {
		x.pause(ReasonSomeFailed, fmt.Sprintf("%s. Try these again with: tripodctl run retry %s; or end it with: tripodctl run abort %[2]s", x.tally.summary(), x.was.Run.Name))
		return
	}
	if h := x.gates.lastGate(); h.PlanHook != nil {
		x.gates.pass(h)
		return
	}
	if p.Applications == 0 && !x.calledToEffect() {
		x.abort(ReasonNothingToDo, x.tally.summary()+", and none of their runs was completed: the steps say why")
		return
	}
	x.complete()
	st.Message = x.tally.summary()
	x.tellMisspelt()
	x.hooking.tellFailedHooks()
}
