package planrun

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// waves follows the child runs, starts those that are due, and ends the run when nothing is left to do.
func (x *Run) waves() {
	runstate.ApplyActions(x.Step)
	x.gates.retryAfterResume()
	if phase := x.Status().Phase; phase != v1alpha1.RunWaves && x.Status().ResumePhase != v1alpha1.RunWaves {
		return // the run was paused or ended before anything started
	}
	x.retry()
	x.round.approve()
	x.tracker.observe()
	fresh := len(x.Status().Orders) > len(x.Committed.Run.Status.Orders)
	stopping, needless := x.AbortedBy(), x.obsolete()
	switch {
	case stopping != "":
		x.stop(stopping)
	case needless != nil:
		x.Apply(needless)
	case x.Status().Phase == v1alpha1.RunWaves && x.Committed.Run.Spec.Requester == "" && !x.Detection.Automatic():
		x.Wait(snapshot.ReasonBreaker, x.Detection.Breaker+x.Detection.Waiting)
	case x.Status().Phase == v1alpha1.RunWaves && !fresh && runstate.ParentPaused(x.Case) == nil:
		if x.Status().Reason == snapshot.ReasonBreaker {
			x.Wait("", "")
		}
		x.start()
	}
	x.conclude()
	x.tracker.record()
}

// retry retries the failed applications when a user asks for that.
func (x *Run) retry() {
	st := x.Status()
	for _, a := range runstate.PendingActions(x.Step, v1alpha1.StepRetry, v1alpha1.StepResume) {
		if a.Spec.Step == v1alpha1.StepResume && st.Reason != snapshot.ReasonSomeFailed {
			continue
		}
		x.RecordAction(a)
		x.AdoptFixedHooks(x.children()...)
		if st.Reason == snapshot.ReasonSomeFailed {
			x.Enter(v1alpha1.RunWaves)
		}
		reassessed := st.Timeline.ApprovedAt == nil
		for i := range st.Applications {
			p := &st.Applications[i]
			if p.State != v1alpha1.ApplicationFailed && x.tracker.stateOf(p).RunApplicationState != v1alpha1.ApplicationFailed {
				continue
			}
			was := *p
			p.Attempt, p.State, p.Reason, p.Message = p.Attempt+1, v1alpha1.ApplicationWaiting, "", ""
			x.assess(p, true)
			reassessed = reassessed || NeedsNewApproval(was, *p)
		}
		if reassessed { // the earlier approval does not cover the new assessment
			st.Timeline.AwaitingSince, st.Timeline.ApprovedAt = nil, nil
		}
		x.round.showLoss()
	}
}

// children returns the current runs of the applications.
func (x *Run) children() (runs []*v1alpha1.RecoveryRun) {
	for i := range x.Committed.Run.Status.Applications {
		if run := x.FindRun(childName(x.Committed.Run.Name, &x.Committed.Run.Status.Applications[i])); run != nil {
			runs = append(runs, run)
		}
	}
	return runs
}

// NeedsNewApproval is true if an approval of an application's earlier assessment does not cover the current one.
func NeedsNewApproval(was, now v1alpha1.RunApplication) bool {
	if now.NeedsApproval == "" {
		return false
	}
	more := now.Loss != nil && now.Loss.Possible && (was.Loss == nil || !was.Loss.Possible || now.Loss.Seconds > was.Loss.Seconds)
	return was.NeedsApproval == "" || now.Epoch != was.Epoch || now.Target != was.Target || more
}

// start creates the child runs of the first unfinished wave, up to its parallelism.
func (x *Run) start() {
	st := x.Status()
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
	x.gates.run(hook)
	for i := range x.states {
		a := &st.Applications[i]
		limit := int32(0)
		if a.Wave <= open {
			limit = st.Waves[a.Wave].Parallelism
		}
		if !x.states[i].ready || a.Wave > open || limit > 0 && running[a.Wave] >= limit || len(x.Create) >= planning.MaxStartsPerTurn {
			continue
		}
		child := x.child(a)
		x.Create = append(x.Create, child)
		x.states[i] = state{RunApplicationState: v1alpha1.ApplicationRunning, run: child.Name}
		running[a.Wave]++
	}
}

// child returns the child run of one application. For an automatic run, From names the outage that it
// covers, as in Decide.
func (x *Run) child(a *v1alpha1.RunApplication) *v1alpha1.RecoveryRun {
	child := &v1alpha1.RecoveryRun{Spec: *x.Committed.Run.Spec.DeepCopy()}
	child.Name = childName(x.Committed.Run.Name, a)
	child.Spec.Parent, child.Spec.ParentUID = x.Committed.Run.Name, x.Committed.Run.UID
	if child.Spec.Action == v1alpha1.ActionFailback {
		child.Spec.To = v1alpha1.Place{} // the home cluster
	}
	if origins, restores := x.Index().OriginsFor(x.Committed.Run); restores {
		child.Spec.To = v1alpha1.Place{Cluster: snapshot.OriginOf(origins, snapshot.EntryKey(a))}
	}
	if x.RecoversRegion() {
		child.Spec.To = v1alpha1.Place{Cluster: a.Target}
	}
	if stalled := x.stalledInRegion(a); stalled != nil {
		child.Spec.InsteadOf = stalled.Name
	}
	child.Spec.Application = v1alpha1.ApplicationReference{Namespace: a.Namespace, Name: a.Name}
	if app := x.applicationNamed(a); app != nil && child.Spec.Requester == "" {
		if lost := automatic.LostDatasets(x.Snapshot, x.Detection, app); len(lost) > 0 {
			c, _ := x.Fleet.Cluster(lost[0].Status.Primary)
			child.Spec.From = v1alpha1.Place{Cluster: lost[0].Status.Primary, Center: c.Center}
		}
	}
	return child
}

// childName is RUN.ATTEMPT.NAMESPACE.NAME.
func childName(run string, a *v1alpha1.RunApplication) string {
	return snapshot.FitName(fmt.Sprintf("%s.%d.%s.%s", run, a.Attempt, a.Namespace, a.Name))
}

// stop ends an aborted run once no child run is active. Switchovers, and child runs that have changed
// nothing, follow the abort.
func (x *Run) stop(by string) {
	under := 0
	for i := range x.states {
		r := x.FindRun(childName(x.Committed.Run.Name, &x.Status().Applications[i]))
		if r != nil && !snapshot.Finished(r.Status.Phase) && r.Status.Phase != v1alpha1.RunPaused {
			under++
		}
	}
	for _, s := range x.Status().Steps {
		if called := x.FindRun(s.Run); called != nil && !snapshot.Finished(called.Status.Phase) {
			under++
		}
	}
	if under > 0 {
		x.Wait(snapshot.ReasonAborting, fmt.Sprintf(
			"the run was aborted by %s, and starts no further applications. It ends when the %d runs that it has already started have finished", by, under))
		return
	}
	for i := range x.states {
		if s := &x.states[i]; s.RunApplicationState != v1alpha1.ApplicationCompleted {
			s.RunApplicationState, s.reason, s.message, s.ready = v1alpha1.ApplicationFailed, snapshot.ReasonAborted, "the run was aborted by "+by, false
		}
	}
	x.Abort(snapshot.ReasonAborted, fmt.Sprintf("the run was aborted by %s. Result so far: %s", by, x.tracker.summary()))
}

// obsolete ends an automatic run, whatever it waits for, if its outage has ended or was handled otherwise.
// A run that has moved something and is not paused finishes normally.
func (x *Run) obsolete() *runstate.Blocker {
	if p := x.tracker.progress(); !x.IsAutomatic() || p.Completed < p.Applications {
		return nil
	}
	unchanged := !outages.HasChanged(x.Snapshot, x.Committed.Run)
	switch back := slices.ContainsFunc(x.states, func(s state) bool { return s.reason == snapshot.ReasonSourceBack }); {
	case back && (unchanged || x.InPhase(v1alpha1.RunPaused)):
		return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonSourceBack, Message: x.tracker.summary()}
	case unchanged:
		return &runstate.Blocker{Action: runstate.Abort, Reason: snapshot.ReasonNothingToDo,
			Message: "this run is no longer needed, because other runs have moved its applications, so nothing was changed"}
	}
	return nil
}

// conclude ends the run when every application has moved, or pauses it if the rest needs a user.
func (x *Run) conclude() {
	st, p := x.Status(), x.tracker.progress()
	done := p.Completed == p.Applications
	if st.Reason == snapshot.ReasonSomeFailed && (done || p.Waiting+p.Stuck > 0 && len(outages.CoveredClusters(x.Snapshot, x.Committed.Run)) > 0) {
		x.Resume("another run has moved the applications that had failed")
	}
	if st.Phase != v1alpha1.RunWaves || p.Waiting+p.Running+p.Stuck > 0 {
		return
	}
	if !done {
		x.Pause(snapshot.ReasonSomeFailed,
			fmt.Sprintf("%s. To retry the failed applications: tripodctl run retry %s. To give up: tripodctl run abort %[2]s",
				x.tracker.summary(), x.Committed.Run.Name))
		return
	}
	if h := x.gates.lastGate(); h.PlanHook != nil {
		x.gates.run(h)
		return
	}
	if p.Applications == 0 && !hooks.CalledPlanCompleted(x.Case) {
		x.Abort(snapshot.ReasonNothingToDo, x.tracker.summary()+". None of those plans completed. The run's steps show why")
		return
	}
	x.Complete()
	st.Message = x.tracker.summary()
	x.reportNotServing()
	x.ReportUnknownNames()
	hooks.ReportFailed(x.Step)
}

// reportNotServing passes on the result of the child runs whose applications have moved and do not serve.
func (x *Run) reportNotServing() {
	var failed []string
	for _, r := range x.Runs {
		if r.Status.Serving == v1alpha1.ResultNotServing && x.Index().ParentOf(r) == x.Committed.Run {
			failed = append(failed, r.Name)
		}
	}
	if len(failed) == 0 {
		return
	}
	st, fact := x.Status(), "an application did not serve after its move in these runs: "+snapshot.JoinFirst(failed)
	st.Serving = v1alpha1.ResultNotServing
	x.Wait(snapshot.ReasonNotServing, st.Message+"; "+fact)
	x.Milestone(snapshot.MarkApplicationNotServing, snapshot.NoteResult, x.Committed.Run.Name, fact, 0)
}
