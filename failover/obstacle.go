package failover

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// obstacle is what stands in the way of a run, and what the run does about it.
type obstacle struct {
	then            reaction
	reason, message string
}

type reaction int

const (
	rests     reaction = iota // nothing, and says nothing
	waits                     // stays in its phase and says why
	looks                     // waits in Preflight
	pauses                    // until the cause heals, or a person decides
	returns                   // goes back to its source
	resumes                   // goes on: what it was paused for is over
	ends                      // is aborted
	completes                 // has done its move, and leaves its last hooks out
)

// final is true for an obstacle that finishes its run.
func (o *obstacle) final() bool { return o != nil && (o.then == ends || o.then == completes) }

// foremost is the first obstacle there is, or nil.
func foremost(all ...*obstacle) *obstacle {
	for _, o := range all {
		if o != nil {
			return o
		}
	}
	return nil
}

// heed does what an obstacle asks for.
func (x *step) heed(o *obstacle) {
	switch o.then {
	case rests:
	case waits:
		x.wait(o.reason, o.message)
	case looks:
		if x.was.Run.Status.Phase != v1alpha1.RunPreflight {
			x.enter(v1alpha1.RunPreflight)
		}
		x.wait(o.reason, o.message)
	case pauses:
		x.pause(o.reason, o.message)
	case returns:
		x.returnTo(o.reason, o.message)
	case resumes:
		x.resume(o.message)
	case ends:
		x.abort(o.reason, o.message)
	case completes:
		x.complete()
		x.wait(o.reason, o.message)
	}
}

// lookout finds the obstacles in a run's way.
type lookout struct{ *Case }

// unbegun is what keeps a run from beginning that precedence lets go on.
func (c lookout) unbegun(moving []*v1alpha1.Dataset) *obstacle {
	return foremost(c.instead.waitsForRest(), c.idle(moving), c.unsure(moving), c.gated(moving))
}

// withdrawn ends a run that has changed nothing yet when a person says so.
func (c lookout) withdrawn() *obstacle {
	by := c.abortedBy()
	if by == "" {
		return nil
	}
	return &obstacle{ends, ReasonAborted, "aborted by " + by + ": nothing was changed"}
}

// idle ends a run that has nothing to move.
func (c lookout) idle(moving []*v1alpha1.Dataset) *obstacle {
	if len(moving) > 0 {
		return nil
	}
	spec, message := c.was.Run.Spec, ""
	switch {
	case spec.Backup != "":
		message = fmt.Sprintf("%s/%s has no formed dataset that moves by restore, which a backup could replace: nothing was changed",
			spec.Application.Namespace, spec.Application.Name)
	case spec.InsteadOf != "":
		message = fmt.Sprintf("no dataset of %s/%s waits for the target of run %s: nothing was changed", spec.Application.Namespace, spec.Application.Name, spec.InsteadOf)
	case spec.Action == v1alpha1.ActionFailback:
		message = fmt.Sprintf("every dataset of %s/%s is at home: nothing was changed", spec.Application.Namespace, spec.Application.Name)
	default:
		message = fmt.Sprintf("no dataset of %s/%s has its primary in %s%s: nothing was changed",
			spec.Application.Namespace, spec.Application.Name, spec.From.Cluster, spec.From.Center)
	}
	return &obstacle{ends, ReasonNothingToDo, message}
}

// lossOver ends a run of the engine when its loss has healed before anything was changed.
func (c lookout) lossOver(moving []*v1alpha1.Dataset) *obstacle {
	if slices.ContainsFunc(moving, func(d *v1alpha1.Dataset) bool {
		return c.det.Classes[d.Status.Primary] != "" && !c.occasion().heard(d.Status.Primary) || c.failures().primaryFaulty(d)
	}) {
		return nil
	}
	return sourceBack()
}

func sourceBack() *obstacle {
	return &obstacle{ends, ReasonSourceBack, "the lost side is heard again: nothing was changed"}
}

// unsure holds a run of the engine back while the loss is not certain, or not the only one.
func (c lookout) unsure(moving []*v1alpha1.Dataset) *obstacle {
	switch {
	case !c.unasked():
		return nil
	case !c.det.Automatic():
		return &obstacle{waits, ReasonBreaker, fmt.Sprintf("%s%s. To move it now: tripodctl failover %s", c.det.Breaker, c.det.Waiting, key(c.was.App))}
	case !c.anyDown(moving): // a new leader has not watched for long enough yet
		return &obstacle{then: rests}
	}
	return nil
}

// parentPaused holds a run that has changed nothing yet while a person has paused
// the plan's run that ordered it.
func (c lookout) parentPaused() *obstacle {
	for _, p := range c.lineage()[1:] {
		if p.Status.Phase == v1alpha1.RunPaused && p.Status.Reason == ReasonPausedByPerson {
			return &obstacle{waits, ReasonParentPaused, fmt.Sprintf("run %s is paused: %s", p.Name, p.BareMessage())}
		}
	}
	return nil
}

// overtaken ends the run when another role change has taken its dataset over,
// or the dataset (nil) is gone.
func (c lookout) overtaken(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) *obstacle {
	if d != nil && (d.Status.Epoch < rd.Epoch || d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target) &&
		slices.Contains([]string{"", c.was.Run.Name, c.was.Run.Spec.InsteadOf}, d.Status.Run) {
		return nil
	}
	return &obstacle{ends, ReasonOvertaken, fmt.Sprintf("dataset %s was taken over by another role change: nothing more is done", rd.Name)}
}

// outdated ends or holds back a run that nobody asked for when its epoch was never
// committed, and what it was decided upon is no longer so: the leader that decided
// may have died long ago, with the quorum.
func (c lookout) outdated(moves []v1alpha1.RunDataset) *obstacle {
	if !c.unasked() {
		return nil
	}
	var moving []*v1alpha1.Dataset
	for _, rd := range moves {
		d := c.was.dataset(rd.Name)
		if d == nil || d.Status.Phase != v1alpha1.DatasetSteady || d.Status.Epoch != rd.PreviousEpoch {
			return nil // something was changed: it is carried through
		}
		moving = append(moving, d)
	}
	if o := foremost(c.lossOver(moving), c.unsure(moving)); o != nil {
		return o
	}
	for _, rd := range moves {
		if c.was.Run.Status.Timeline.ApprovedAt == nil && !c.copies().lossless(c.det, c.was.dataset(rd.Name), rd.Target) {
			return &obstacle{ends, ReasonNoTarget, rd.Target + " has left the sync set of " + rd.Name + ": nothing was changed"}
		}
	}
	return nil
}

// spread pauses a run that nobody asked for when the losses turn out to span more
// than one center before anything was promoted (invariant I4).
func (c lookout) spread() *obstacle {
	if !c.was.Run.Status.Automatic || c.planned() || c.det.Breaker == "" {
		return nil
	}
	if slices.ContainsFunc(c.was.Datasets, func(d *v1alpha1.Dataset) bool {
		return d.Status.Run == c.was.Run.Name && d.Status.Phase != v1alpha1.DatasetFencing
	}) {
		return nil
	}
	return &obstacle{pauses, ReasonBreaker, c.det.Breaker + c.resumeHint()}
}
