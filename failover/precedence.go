package failover

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// What may wait, and what gives way to a loss (docs/safety.md#what-may-wait). The rule is
// applied here, before a run's phase is looked at, so it holds whatever the run waits for:
//
//   - A run that has changed nothing ends for a loss that it was not made for, when its
//     own loss is over, and when a person aborts it (moot).
//   - A run whose promotion is committed ends at the next loss (outlived).
//   - A run between the two is carried through, unless a person orders another one
//     instead of it (instead.go).
//   - An application or a plan has one move at a time. A second one is refused, but an
//     ordered failover takes the place of a move that has changed nothing (precede, yields).
//   - A no stands for one loss (declined), and a loss has one run of a plan (standing).
//   - A drill gives way to every loss and every move (givesWay).

// claim is one run as the rule sees it.
type claim struct{ *Case }

// precede judges the unfinished moves of one application, in the order of their rank. A
// move without an obstacle goes on.
func precede(moves []*Case) []*obstacle {
	verdicts := make([]*obstacle, len(moves))
	var owner *v1alpha1.RecoveryRun // has changed something
	next := -1                      // has changed nothing, and may begin
	for i, move := range moves {
		c, run := move.claim, move.was.Run
		if c.rank().changed(run) {
			verdicts[i], owner = foremost(c.outlived(), c.noWayBack(), c.instead.replaced()), run
			continue
		}
		switch o := foremost(c.beside(owner), c.moot()); {
		case o != nil && (next < 0 || o.reason != ReasonNothingToDo): // else the earlier move is named
			verdicts[i] = o
		case next < 0:
			next = i
		case o == nil && run.Spec.Displaces(&moves[next].was.Run.Spec):
			verdicts[next], next = displacedBy(run), i
		default:
			verdicts[i] = refusedFor(run, moves[next].was.Run)
		}
	}
	// Nothing begins before the end of its rivals is committed: a deposed leader may still
	// be starting one of them.
	if next >= 0 && slices.ContainsFunc(verdicts, (*obstacle).final) {
		verdicts[next] = &obstacle{then: rests}
	}
	return verdicts
}

func displacedBy(run *v1alpha1.RecoveryRun) *obstacle {
	return &obstacle{ends, ReasonReplaced, fmt.Sprintf("run %s, ordered by %s, takes its place: nothing was changed", run.Name, run.Spec.Requester)}
}

func refusedFor(run, first *v1alpha1.RecoveryRun) *obstacle {
	reason, message := run.Spec.RefusedFor(first)
	return &obstacle{ends, reason, message}
}

// beside refuses a move while another one, which it does not name, has changed something.
func (c claim) beside(owner *v1alpha1.RecoveryRun) *obstacle {
	if owner == nil || c.was.Run.Spec.InsteadOf == owner.Name {
		return nil
	}
	return refusedFor(c.was.Run, owner)
}

// moot ends a move that has changed nothing and has no reason to go on.
func (c claim) moot() *obstacle {
	if o := c.obstacles.withdrawn(); o != nil || c.instead.succeeds() {
		return o
	}
	moving := c.course.moving()
	if o := c.obstacles.idle(moving); o != nil {
		return o
	}
	if c.unasked() {
		return foremost(c.obstacles.lossOver(moving), c.bettered(moving))
	}
	return c.lossFirst(moving)
}

// bettered ends a run of the engine that waits for one target, or for people to accept it,
// when the engine has another answer by now: the next run gives that answer.
func (c claim) bettered(moving []*v1alpha1.Dataset) *obstacle {
	chosen := cmp.Or(c.course.askedAbout(), c.was.Run.Spec.To.Cluster)
	if chosen == "" || !c.anyDown(moving) {
		return nil
	}
	answer, why := c.response().answerTo(c.det, c.was.App, moving)
	if why != "" || answer.Cluster == chosen {
		return nil
	}
	old, why := weigh(c.Snapshot, c.det, c.was.App, moving, chosen)
	if worse := old.NeedsApproval != "" && answer.NeedsApproval == "" || old.Loss.Possible && !answer.Loss.Possible; why == "" && !worse {
		return nil
	}
	return &obstacle{ends, ReasonNoTarget, fmt.Sprintf("%s is a better target than %s by now: nothing was changed, and a failover is decided upon anew", answer.Cluster, chosen)}
}

// lossFirst ends an order that would keep the engine from answering a loss.
func (c claim) lossFirst(moving []*v1alpha1.Dataset) *obstacle {
	run, lost := c.was.Run, c.response().lostDatasets(c.det, c.was.App)
	if len(lost) == 0 {
		return nil
	}
	from := lost[0].Status.Primary
	end := &obstacle{ends, ReasonSourceLost, from + " was lost before anything was changed: a failover is decided upon by itself"}
	if c.planned() {
		return end
	}
	answer, why := c.response().answerTo(c.det, c.was.App, lost)
	if why != "" || c.response().heldBy(c.det, c.was.App) != "" {
		return nil // the order is the only answer
	}
	target, why := c.course.target(moving)
	sameQuestion := run.Status.Phase == v1alpha1.RunAwaitingApproval && answer.NeedsApproval != "" && answer.Cluster == target.Cluster
	void := target.NeedsApproval != "" && target.Cluster != cmp.Or(c.course.askedAbout(), target.Cluster)
	if why == "" && !void && (c.occasion().answers(run, from) || sameQuestion) {
		return nil
	}
	return end
}

// outlived ends a run whose promotion is committed when the application has another loss,
// or a person orders a run instead of it: later steps hold back neither.
func (c claim) outlived() *obstacle {
	run := c.was.Run
	if !c.arrived() {
		return nil
	}
	then := ends
	if c.verified() {
		then = completes
	}
	for _, d := range c.response().lostDatasets(c.det, c.was.App) {
		if at := d.Status.Primary; at == run.Status.Datasets[0].Target {
			return &obstacle{then, ReasonTargetLost, at + " was lost after it took over: later steps are left out, and a failover is decided upon by itself"}
		} else if detained(run) {
			return &obstacle{then, ReasonGivesWay, fmt.Sprintf("%s, the primary of dataset %s, is lost: later steps are left out, and a failover is decided upon by itself", at, d.Name)}
		}
	}
	if next := c.rank().successor(run); next != nil && next.Status.Phase == v1alpha1.RunPending && detained(run) {
		return &obstacle{then, ReasonReplaced, fmt.Sprintf("run %s was ordered instead: the role has moved, and later steps are left out", next.Name)}
	}
	return nil
}

// noWayBack ends a switchover whose source is lost while it returns there. What is left is a
// failover to a lost target: its heir waits for the source, and people may order a run instead.
func (c claim) noWayBack() *obstacle {
	run := c.was.Run
	if run.Status.Phase != v1alpha1.RunReturning || !c.begun() || slices.ContainsFunc(c.was.Datasets, func(d *v1alpha1.Dataset) bool {
		return d.Status.Run == run.Name && (!unsettled(d) || c.det.Classes[d.Status.Primary] != Lost)
	}) {
		return nil
	}
	return &obstacle{ends, ReasonSourceLost, "the source was lost while the run returned to it: see tripodctl run " + fitted(run.Name+heirSuffix)}
}

// yields is the rule for the run of a plan that has made no run of an application yet.
func (c claim) yields() *obstacle {
	run := c.was.Run
	if c.rank().changed(run) {
		return nil
	}
	if run.Status.Stands() != v1alpha1.RunWaves { // there the states of its applications end it
		if o := c.obstacles.withdrawn(); o != nil {
			return o
		}
		if c.unasked() && len(c.occasion().answered(run)) == 0 {
			return sourceBack()
		}
	}
	var verdict *obstacle
	for _, other := range c.indexed().planRuns {
		if other != run && !Finished(other.Status.Phase) && !verdict.final() {
			verdict = foremost(c.against(other), verdict)
		}
	}
	return verdict
}

// against says what becomes of the unchanged run of a plan beside another run of a plan.
func (c claim) against(other *v1alpha1.RecoveryRun) *obstacle {
	run, second := c.was.Run, earlier(other, c.was.Run) < 0
	switch {
	case !run.Spec.Rivals(&other.Spec):
	case c.takesPlace(other, run):
		return displacedBy(other)
	case c.unasked():
	case c.takesPlace(run, other):
		return &obstacle{then: rests}
	case byEngine(other) && !second:
		if slices.ContainsFunc(c.occasion().answered(other), func(lost string) bool { return c.occasion().leftBy(run, lost) }) {
			return &obstacle{ends, ReasonSourceLost, fmt.Sprintf("%s was lost before anything was changed: run %s answers the loss", placeName(other.Spec.From), other.Name)}
		}
	case second || c.rank().changed(other):
		return refusedFor(run, other)
	}
	return nil
}

// takesPlace is true when an ordered run of a plan ends its rival. The engine's run yields
// only to an order for the same loss.
func (c claim) takesPlace(order, rival *v1alpha1.RecoveryRun) bool {
	if !order.Spec.Displaces(&rival.Spec) || c.rank().changed(rival) {
		return false
	}
	if byEngine(rival) {
		return slices.ContainsFunc(c.occasion().answered(rival), func(lost string) bool { return c.occasion().answers(order, lost) })
	}
	return earlier(rival, order) < 0
}

// standing is the run that a plan has for the loss of a cluster, or nil: the engine's,
// whatever became of it, or an ordered move from there that has changed something.
func (s occasions) standing(plan, lost string) *v1alpha1.RecoveryRun {
	var first *v1alpha1.RecoveryRun
	for _, r := range s.indexed().planRuns {
		ordered := !byEngine(r) && !Finished(r.Status.Phase) && r.Spec.Action != v1alpha1.ActionDrill
		stands := r.Spec.Plan == plan && (byEngine(r) && s.answers(r, lost) || ordered && s.leftBy(r, lost) && s.rank().changed(r))
		if stands && (first == nil || earlier(r, first) < 0) {
			first = r
		}
	}
	return first
}

// declined says in which run of the engine a person or a hook said no to this loss of an
// application, or is empty.
func (s occasions) declined(app *v1alpha1.Application, lost []*v1alpha1.Dataset) string {
	from := lost[0].Status.Primary
	for _, v := range s.vetoesTo(app) {
		if s.answers(v.run, from) && (v.epoch == 0 || v.epoch == nextEpoch(lost)) {
			return fmt.Sprintf("run %s was rejected (%s), which stands until %s works again. To move it now: tripodctl failover %s", v.run.Name, v.why, from, key(app))
		}
	}
	return ""
}

// queued has a drill wait for the first one of its application, unless it repeats that order.
func (c claim) queued(first *v1alpha1.RecoveryRun) *obstacle {
	switch run := c.was.Run; {
	case run == first || c.rank().changed(run):
		return nil
	case run.Spec.Rivals(&first.Spec):
		return refusedFor(run, first)
	}
	return foremost(c.obstacles.withdrawn(), &obstacle{waits, ReasonOtherRun, fmt.Sprintf("waits for drill %s: see tripodctl run %[1]s", first.Name)})
}

// givesWay says what is more important than a drill, or is empty.
func (c claim) givesWay() string {
	if run := c.rank().activeRun(c.was.App); run != nil {
		return "run " + run.Name + " moves the application"
	}
	for _, d := range c.was.Datasets {
		if class := c.det.Classes[d.Status.Primary]; class == Lost || class == Silent {
			return fmt.Sprintf("%s, the primary of dataset %s, is %s", d.Status.Primary, d.Name, class)
		}
		if c.failures().primaryFailed(c.det, d) {
			return c.failures().outage(c.det, c.was.Datasets)
		}
		if d.Status.Phase != v1alpha1.DatasetSteady {
			return fmt.Sprintf("dataset %s is %s", d.Name, d.Status.Phase)
		}
	}
	return ""
}
