package failover

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A plan's run has no dataset of its own: it orders applications, makes a run for
// each when its turn comes, and follows these. Their names are made of its own,
// so that a leader that died before it journalled them has made the same.

// planStep is one call of NextPlan.
type planStep struct {
	*step
	states []state // of the applications, as their runs say
	atHook bool    // this step has dealt with a hook

	round round
	tally tally
	gates planGates
}

// NextPlan moves a plan's run on by one step. The run and the runs to create are
// justified by what is committed alone: an order
// or an approval that is lost with its leader would otherwise leave runs behind
// that the next one does not know of.
func NextPlan(c *Case) *planStep {
	x := &planStep{step: newStep(c)}
	x.round, x.tally, x.gates = round{x}, tally{x}, planGates{x}
	if verdict := c.claim.yields(); verdict != nil {
		x.heed(verdict)
		return x
	}
	x.witness()
	switch c.was.Run.Status.Phase {
	case v1alpha1.RunPending, v1alpha1.RunPreflight:
		x.preflight()
	case v1alpha1.RunAwaitingApproval:
		x.awaitApproval()
	case v1alpha1.RunWaves, v1alpha1.RunPaused:
		x.waves()
	}
	return x
}

// preflight plans the order, with what each application would lose, or refuses.
func (x *planStep) preflight() {
	run := x.was.Run
	book, no := x.planning().runbookOf(run)
	if no != nil {
		x.abort(no.reason, no.message+": nothing was changed")
		return
	}
	if o := x.misordered(); o != nil {
		x.heed(o)
		return
	}
	apps := x.planning().chosen(run, book.applications)
	if len(apps) == 0 && !x.callsPlans() {
		x.abort(ReasonNothingToDo, x.nothing())
		return
	}
	// A failover moves what it may: the run of each other application refuses itself.
	if o := x.bypassesPlan(apps...); o != nil && x.planned() {
		x.heed(o)
		return
	}
	st, seq := x.status(), book.order(x.graph(), apps)
	st.Applications = seq.applications
	for _, remark := range slices.Concat(seq.remarks, x.inspect().misspelt(x.planning().planOf(run))) {
		x.note(NoteObservation, run.Name, remark, 0)
	}
	if run.Spec.Action == v1alpha1.ActionDrill {
		for i := range st.Applications { // a drill moves nothing that another could wait for
			st.Applications[i].After = nil
		}
		x.hooking.skipInDrill()
	}
	st.Waves, st.Automatic = seq.waves, run.Spec.Requester == ""
	for i := range st.Applications {
		x.assess(&st.Applications[i], false)
	}
	x.keepPolicy()
	st.Timeline.DetectedAt = x.mark()
	x.note(NoteDecision, run.Name, fmt.Sprintf("%s of %d applications from %s, in %d waves: %s", run.Spec.Action, len(apps), placeName(run.Spec.From),
		len(st.Waves), names(st.Applications, func(*v1alpha1.RunApplication) bool { return true })), 0)
	x.round.restrain()
	x.round.show()
	if x.round.asks() && run.Spec.Requester != "" {
		x.enter(v1alpha1.RunAwaitingApproval)
		x.wait(ReasonApproval, x.round.question())
		x.begin(stepApprove, "", "")
		return
	}
	x.enter(v1alpha1.RunWaves)
}

// nothing says why the run of a plan has nothing to do.
func (x *planStep) nothing() string {
	spec := x.was.Run.Spec
	if spec.Action == v1alpha1.ActionFailback {
		return fmt.Sprintf("every application%s that has its primary in %s is at home: nothing was changed", ofPlan(spec.Plan), placeName(spec.From))
	}
	return fmt.Sprintf("no application%s has a primary in %s: nothing was changed", ofPlan(spec.Plan), placeName(spec.From))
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

// assess journals what is expected of one application: its target, whether a
// person must agree, and the loss. What a person has declined stays so until a
// person has it tried again.
func (x *planStep) assess(a *v1alpha1.RunApplication, again bool) {
	run := x.was.Run
	app := x.applicationNamed(a)
	a.Target, a.NeedsApproval, a.Loss, a.Epoch = "", "", nil, 0
	for x.run(childName(run.Name, a)) != nil { // a deleted run of this name has made it
		a.Attempt++
	}
	if app == nil {
		return
	}
	moving := slices.DeleteFunc(x.planning().movedBy(run, x.datasetsOf(app)), unformed)
	if len(moving) == 0 || run.Spec.Action == v1alpha1.ActionDrill {
		return
	}
	a.Epoch = nextEpoch(moving)
	if run.Spec.Requester == "" && !again {
		if why := x.occasion().declined(app, moving); why != "" {
			a.State, a.Reason, a.Message = v1alpha1.ApplicationFailed, ReasonRejected, why
			return
		}
	}
	target, why := x.expected(app, moving)
	if why != "" {
		return // its own run waits for one
	}
	to, _ := x.Fleet.Cluster(target.Cluster)
	if x.planned() {
		target.sync, target.Loss = true, v1alpha1.LossEstimate{}
		target.NeedsApproval = needsApproval(app, target, to)
	}
	if run.Spec.Requester == "" && x.response().manual(app, moving[0].Status.Primary, target.Cluster) {
		a.State, a.Reason = v1alpha1.ApplicationFailed, ReasonManual
		a.Message = fmt.Sprintf("its policy is Manual: tripodctl failover %s --to %s", a.Key(), target.Cluster)
		return
	}
	a.Target, a.NeedsApproval = target.Cluster, target.NeedsApproval
	if target.NeedsApproval != "" {
		a.Loss = shown(target.Target)
	}
}

// expected is the target that the application's own run will take, as things are.
func (x *planStep) expected(app *v1alpha1.Application, moving []*v1alpha1.Dataset) (candidate, string) {
	if x.was.Run.Spec.Action == v1alpha1.ActionFailback {
		return weigh(x.Snapshot, x.det, app, moving, moving[0].Home())
	}
	return choose(x.Snapshot, x.det, app, moving, x.was.Run.Spec.From, x.was.Run.Spec.To)
}

func (x *planStep) applicationNamed(a *v1alpha1.RunApplication) *v1alpha1.Application {
	return x.application(entryKey(a))
}

// some joins texts, the first ten of them.
func some(texts []string) string {
	if n := len(texts); n > 10 {
		return strings.Join(texts[:10], "; ") + fmt.Sprintf("; and %d more, see status.applications", n-10)
	}
	return strings.Join(texts, "; ")
}

// awaitApproval waits for people before anything of an ordered run is begun.
func (x *planStep) awaitApproval() {
	if x.steering.steer(); x.steering.steered() {
		return
	}
	if x.round.grow(); x.status().Reason == "" { // a pause has taken the question's place
		x.wait(ReasonApproval, x.round.question())
	}
	approved := x.round.said()
	x.round.agree(approved)
	switch {
	case approved.Rejected != "":
		x.dissent(approved)
		x.abort(ReasonRejected, "rejected by "+approved.Rejected)
	case approved.Enough:
		x.enter(v1alpha1.RunWaves)
	}
}
