// Package planrun advances the run of a plan, which moves many applications in waves.
package planrun

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/precedence"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A plan run has no dataset of its own. It sorts the applications, creates a child run for each in turn,
// and follows those runs. A child's name derives from the plan run's, so a leader that died before
// recording a child has created the same one.

// Run is one step of a plan run.
type Run struct {
	*runstate.Step
	states []state // the applications' states, from their runs
	atHook bool    // this step has handled a hook

	round   approvalRound
	tracker progressTracker
	gates   planGates
}

// NextPlan advances a plan run by one step. Only committed state justifies the creation of a child run.
// Otherwise a request or approval that was lost with its leader could leave runs that the next leader does
// not know.
func NextPlan(c *runstate.Case) *Run {
	x := &Run{Step: runstate.NewStep(c)}
	x.round, x.tracker, x.gates = approvalRound{x}, progressTracker{x}, planGates{x}
	if verdict := precedence.PlanBlocker(c); verdict != nil {
		x.Apply(verdict)
		return x
	}
	x.RecordAlive()
	switch c.Committed.Run.Status.Phase {
	case v1alpha1.RunPending, v1alpha1.RunPreflight:
		x.preflight()
	case v1alpha1.RunAwaitingApproval:
		x.awaitApproval()
	case v1alpha1.RunWaves, v1alpha1.RunPaused:
		x.waves()
	}
	return x
}

// preflight sorts the applications and estimates their data loss, or refuses the run.
func (x *Run) preflight() {
	run := x.Committed.Run
	runbook, no := planning.RunbookOf(x.Snapshot, run)
	if no != nil {
		x.Abort(no.Reason, no.Message+". The run has ended, and nothing was changed")
		return
	}
	if o := x.PlanBlocker(); o != nil {
		x.Apply(o)
		return
	}
	apps := planning.SelectedApplications(x.Snapshot, run, runbook.Applications)
	if len(apps) == 0 && !hooks.CallsPlans(x.Case) {
		x.Abort(snapshot.ReasonNothingToDo, x.whyNothingToDo())
		return
	}
	if why := planning.WhyTooLarge(apps); why != "" {
		x.Abort(snapshot.ReasonTooManyApplications, why+". The run has ended, and nothing was changed")
		return
	}
	// A failover moves the applications that it may. The child run of each other application refuses
	// itself.
	if o := x.BypassesPlan(apps...); o != nil && x.IsPlanned() {
		x.Apply(o)
		return
	}
	st, seq := x.Status(), planning.SortApplications(runbook, x.Graph(), apps)
	st.Applications = seq.Applications
	for _, remark := range slices.Concat(seq.Remarks, planning.UnknownNames(x.Snapshot, planning.PlanOf(x.Snapshot, run))) {
		x.Note(snapshot.NoteObservation, run.Name, remark, 0)
	}
	if run.Spec.Action == v1alpha1.ActionDrill {
		for i := range st.Applications { // a drill moves nothing that another application could wait for
			st.Applications[i].After = nil
		}
		hooks.SkipInDrill(x.Step)
	}
	st.Waves, st.Automatic = seq.Waves, run.Spec.Requester == ""
	for i := range st.Applications {
		x.assess(&st.Applications[i], false)
	}
	x.RecordRequest()
	st.Timeline.DetectedAt = x.Timestamp()
	x.Note(snapshot.NoteDecision, run.Name,
		fmt.Sprintf("the run (%s) covers %d applications in %s, and handles them in %d successive waves: %s",
			run.Spec.Action, len(apps), detection.SiteName(run.Spec.From),
			len(st.Waves), names(st.Applications, func(*v1alpha1.RunApplication) bool { return true })), 0)
	x.round.enforceSafetyRules()
	x.round.showLoss()
	if x.round.required() && run.Spec.Requester != "" {
		x.Enter(v1alpha1.RunAwaitingApproval)
		x.Wait(snapshot.ReasonApproval, x.round.question())
		x.Begin(snapshot.StepApprove, "", "")
		return
	}
	x.Enter(v1alpha1.RunWaves)
}

// whyNothingToDo explains why a plan run has nothing to do.
func (x *Run) whyNothingToDo() string {
	spec := x.Committed.Run.Spec
	if spec.Action == v1alpha1.ActionFailback {
		return fmt.Sprintf("no failback is needed, and nothing was changed. Every application%s that has its primary in %s is already in its home cluster",
			ofPlan(spec.Plan), detection.SiteName(spec.From))
	}
	return fmt.Sprintf("no application%s has a primary in %s, so the run had nothing to do and nothing was changed",
		ofPlan(spec.Plan), detection.SiteName(spec.From))
}

func ofPlan(plan string) string {
	if plan == "" {
		return ""
	}
	return " of plan " + plan
}

func names(all []v1alpha1.RunApplication, of func(*v1alpha1.RunApplication) bool) string {
	var out []string
	for i := range all {
		if of(&all[i]) {
			out = append(out, all[i].Key())
		}
	}
	return strings.Join(out, ", ")
}

// assess records an application's expected target, whether it requires an approval, and its data loss. A
// rejected application stays rejected until a user retries it.
func (x *Run) assess(a *v1alpha1.RunApplication, again bool) {
	run := x.Committed.Run
	app := x.applicationNamed(a)
	a.Target, a.NeedsApproval, a.Loss, a.Epoch = "", "", nil, 0
	for x.FindRun(childName(run.Name, a)) != nil { // a deleted run with this name has created it
		a.Attempt++
	}
	if app == nil {
		return
	}
	if x.RecoversRegion() {
		x.assessByStatement(a, app)
		return
	}
	moving := slices.DeleteFunc(planning.MovedBy(x.Snapshot, run, x.DatasetsOf(app)), snapshot.Bootstrapping)
	if len(moving) == 0 || run.Spec.Action == v1alpha1.ActionDrill {
		return
	}
	a.Epoch = snapshot.NextEpoch(moving)
	if run.Spec.Requester == "" && !again {
		if why := outages.RejectedIn(x.Snapshot, app, moving); why != "" {
			a.State, a.Reason, a.Message = v1alpha1.ApplicationFailed, snapshot.ReasonRejected, why
			return
		}
	}
	target, why := x.expected(app, moving)
	if why != "" {
		return // the child run waits for a target
	}
	if x.IsPlanned() {
		target = target.ForSwitchover(x.Snapshot, app)
	}
	if run.Spec.Requester == "" && automatic.IsManual(x.Snapshot, app, moving[0].Status.Primary, target.Cluster) {
		a.State, a.Reason = v1alpha1.ApplicationFailed, snapshot.ReasonManual
		a.Message = fmt.Sprintf("the application was not failed over, because its failover policy is Manual. To fail over: tripodctl failover %s --to %s",
			a.Key(), target.Cluster)
		return
	}
	a.Target, a.NeedsApproval = target.Cluster, target.NeedsApproval
	if target.NeedsApproval != "" {
		a.Loss = runstate.ShownLoss(target.Target)
	}
}

// expected returns the target that the application's child run would choose now.
func (x *Run) expected(app *v1alpha1.Application, moving []*v1alpha1.Dataset) (targets.Candidate, string) {
	if x.Committed.Run.Spec.Action == v1alpha1.ActionFailback {
		return targets.Evaluate(x.Snapshot, x.Detection, app, moving, moving[0].Home())
	}
	if origins, restores := x.Index().OriginsFor(x.Committed.Run); restores {
		return targets.Evaluate(x.Snapshot, x.Detection, app, moving, snapshot.OriginOf(origins, snapshot.Key(app)))
	}
	return targets.ChooseBetween(x.Snapshot, x.Detection, app, moving, x.Committed.Run.Spec.From, x.Committed.Run.Spec.To)
}

func (x *Run) applicationNamed(a *v1alpha1.RunApplication) *v1alpha1.Application {
	return x.FindApplication(snapshot.EntryKey(a))
}

// awaitApproval waits for approvals before any application of a requested run starts.
func (x *Run) awaitApproval() {
	if runstate.ApplyActions(x.Step); runstate.StoppedByAction(x.Step) {
		return
	}
	if x.round.updateLoss(); x.Status().Reason == "" { // a pause has replaced the request for approval
		x.Wait(snapshot.ReasonApproval, x.round.question())
	}
	approved := x.round.count()
	x.round.close(approved)
	switch {
	case approved.Rejected != "":
		x.NoteRejection(approved)
		x.Abort(snapshot.ReasonRejected, "the run was rejected by "+approved.Rejected)
	case approved.Enough:
		x.Enter(v1alpha1.RunWaves)
	}
}

// Cover adds the applications whose recovery waits in this plan run, both as the run is committed and as
// it is about to be written. An application that the run gives up is handled separately only after that is
// committed.
func (x *Run) Cover(covered map[types.NamespacedName]string) {
	was, next := x.Committed.Run, x.Status()
	why := fmt.Sprintf("run %s is moving the application to another cluster", was.Name)
	if next.Reason != "" { // the whole run waits
		why = fmt.Sprintf("the application's move to another cluster is on hold (%s)", next.Reason)
	}
	hint := ". See tripodctl run " + was.Name
	if len(was.Status.Applications) == 0 {
		runbook, _ := planning.RunbookOf(x.Snapshot, was)
		for _, app := range planning.SelectedApplications(x.Snapshot, was, runbook.Applications) {
			if x.awaits(app) {
				covered[snapshot.Key(app)] = why + hint
			}
		}
	}
	for i := range was.Status.Applications {
		a := &next.Applications[i]
		if app := x.applicationNamed(a); (!planning.Settled(a.State) || !planning.Settled(was.Status.Applications[i].State)) && app != nil && x.awaits(app) {
			covered[snapshot.Key(app)] = strings.TrimSuffix(why+": "+a.Message, ": ") + hint
		}
	}
}

// awaits is true for an application with a primary whose outage this run covers.
func (x *Run) awaits(app *v1alpha1.Application) bool {
	return slices.ContainsFunc(x.DatasetsOf(app), func(d *v1alpha1.Dataset) bool {
		return outages.Covers(x.Snapshot, x.Committed.Run, d.Status.Primary)
	})
}
