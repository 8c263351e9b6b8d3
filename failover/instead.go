package failover

import (
	"fmt"
	"math"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A failover whose target is lost, or refuses, after the old primary was given up for
// it stands in Promoting. People may order another run instead of it, to a third copy
// or back to the old primary. That one is a failover like any other, away from a
// primary that may have begun: its own epoch, the proof that the target has stopped,
// and the loss shown before anything is changed. The first run rests meanwhile; it is
// aborted when the other has committed its epoch, and goes on if that ends before.

// Reasons of two runs of which one takes the other's place.
const (
	ReasonReplaced  = v1alpha1.ReasonReplaced
	ReasonInsteadOf = "WaitsForOtherRun"
)

// succession says what becomes of two runs of which one was ordered instead of the other.
type succession struct{ *Case }

// stalls is true for a failover that may be replaced: nothing is missing but its target's
// promotion, and the hooks before that. Earlier the old primary may still run.
func (c succession) stalls(run *v1alpha1.RecoveryRun) bool {
	switch phase := run.Status.Stands(); {
	case run.Spec.Action.Planned():
		return false
	case phase != v1alpha1.RunFencing:
		return phase == v1alpha1.RunPromoting
	}
	return len(run.Status.Datasets) > 0 && !slices.ContainsFunc(run.Status.Datasets, func(rd v1alpha1.RunDataset) bool {
		d := c.was.dataset(rd.Name)
		return d != nil && (d.Status.Epoch < rd.Epoch || d.Status.Epoch == rd.Epoch && d.Status.Phase == v1alpha1.DatasetFencing)
	})
}

// succeeds is true for a run that was ordered instead of another one, as long as its
// preflight has not seen what becomes of that run.
func (c succession) succeeds() bool {
	old := c.rank().predecessor(c.was.Run)
	return old != nil && (untouched(c.was.Run) || !Finished(old.Status.Phase) && old.Spec.Application == c.was.Run.Spec.Application)
}

// madeWay is true when the run that this one was ordered instead of has ended and left no
// dataset in a role change: this one is an ordinary failover then.
func (c succession) madeWay() bool {
	old := c.rank().predecessor(c.was.Run)
	return old != nil && Finished(old.Status.Phase) && (old.Status.Reason == ReasonReplaced || old.Status.Reason == ReasonTargetLost)
}

// replaced holds a run that stalls while another is to take its place, and ends it when
// that has.
func (c succession) replaced() *obstacle {
	run, st := c.was.Run, c.was.Run.Status
	if !c.stalls(run) {
		return nil
	}
	for i := range st.Datasets {
		if o := c.obstacles.overtaken(c.was.dataset(st.Datasets[i].Name), &st.Datasets[i]); o != nil {
			return o
		}
	}
	next, resting := c.rank().successor(run), st.Reason == ReasonReplaced
	switch {
	case next != nil && resting:
		return &obstacle{then: rests}
	case next != nil:
		return &obstacle{pauses, ReasonReplaced, fmt.Sprintf("run %s was ordered instead: to let this one go on, tripodctl run abort %s", next.Name, next.Name)}
	case resting && st.Phase == v1alpha1.RunPaused:
		return &obstacle{then: resumes, message: "the run that was ordered instead has ended and has changed nothing"}
	}
	return nil
}

// waitsForRest ends or holds back a run that was ordered instead of another until that
// one rests: of two runs only one changes a dataset.
func (c succession) waitsForRest() *obstacle {
	spec := c.was.Run.Spec
	old := c.rank().predecessor(c.was.Run)
	ending := func(format string, args ...any) *obstacle {
		return &obstacle{ends, ReasonNothingToDo, fmt.Sprintf(format, args...)}
	}
	switch {
	case spec.InsteadOf == "":
		return nil
	case slices.ContainsFunc(c.was.Datasets, func(d *v1alpha1.Dataset) bool { return c.inherits(d) && d.Status.UnsettledAfter == 0 }):
		return ending("run %s is of a hub of an older version, which did not note what its proofs rest on: bring its target back. Nothing was changed", spec.InsteadOf)
	case old == nil:
		return nil
	case old.Spec.Application != spec.Application:
		return ending("run %s is not of %s/%s: nothing was changed", old.Name, spec.Application.Namespace, spec.Application.Name)
	case old.Spec.Action.Planned() && !c.madeWay():
		return ending("run %s is a %s and can go back: tripodctl run abort %s. Nothing was changed", old.Name, old.Spec.Action, old.Name)
	case Finished(old.Status.Phase) || c.stalls(old) && old.Status.Phase == v1alpha1.RunPaused:
		return nil
	}
	return &obstacle{looks, ReasonInsteadOf, fmt.Sprintf("run %s is in %s: it can be replaced while it waits for its target's promotion. %s", old.Name, old.Status.Phase, old.BareMessage())}
}

// inherits is true for a dataset that waits for the target of the run that this one
// was ordered instead of.
func (c succession) inherits(d *v1alpha1.Dataset) bool {
	of := c.was.Run.Spec.InsteadOf
	return of != "" && d.Status.Run == of && d.Status.Phase == v1alpha1.DatasetPromoting
}

// inherited are the datasets that move: those that wait for the promotion, and those
// that the same target has taken over already, because an application stays together.
func (c succession) inherited() []*v1alpha1.Dataset {
	if !slices.ContainsFunc(c.was.Datasets, c.inherits) {
		return nil
	}
	old := c.rank().predecessor(c.was.Run)
	var all []*v1alpha1.Dataset
	for _, d := range c.was.Datasets {
		took := old != nil && slices.ContainsFunc(old.Status.Datasets, func(rd v1alpha1.RunDataset) bool {
			return rd.Name == d.Name && d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target
		})
		if took || c.inherits(d) {
			all = append(all, d)
		}
	}
	return all
}

// hint says how a person can take another copy where a target cannot take over.
func (c succession) hint() string {
	run := c.was.Run
	return fmt.Sprintf("; or take another copy, or the old primary again: tripodctl failover %s/%s --instead-of %s",
		run.Spec.Application.Namespace, run.Spec.Application.Name, run.Name)
}

// unsettled is true for a dataset whose coming primary may have begun, and was not seen
// to: until it is proven stopped it may acknowledge what no other copy holds.
func unsettled(d *v1alpha1.Dataset) bool {
	return d.Status.Phase == v1alpha1.DatasetPromoting && d.Status.CatchUp == nil
}

// lacksUnsettled bounds the time since the newest instant up to which a copy surely held
// everything that anybody acknowledged; false if it is not known. A member of the
// committed sync set holds all of what was acknowledged before the promotions that came
// to nothing, and so does the old primary, which had stopped.
func (s estimator) lacksUnsettled(d *v1alpha1.Dataset, target string) (time.Duration, bool) {
	if inSyncSet(d, target) && d.Status.UnsettledAfter > 0 {
		age, known := s.ageOf(d.Status.UnsettledAfter)
		return age + s.Config.transit(), known
	}
	if o, seen := s.Observed[Copy{key(d), target}]; seen && o.Held != nil {
		return *o.Held + s.Config.transit(), true
	}
	return 0, false
}

// ageOf bounds the age of a commit, by the newest renewal of anybody that was applied
// before it; false where this member has not applied renewals in time since.
func (s estimator) ageOf(revision int64) (time.Duration, bool) {
	youngest := time.Duration(math.MaxInt64)
	for _, c := range s.Fleet.Clusters {
		_, age := s.Fence(c.Name, revision)
		youngest = min(youngest, age)
	}
	return youngest, youngest < s.Fleet.Prompt
}

// stepEarlier is the fence of a former primary that lingers.
const stepEarlier = "fence-earlier"

// lingers is true where the stop of the last target does not prove that of the primary
// before it: the coming primary is neither that one itself nor one whose pledge it needs.
func lingers(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	former := d.Status.Lingers
	return former != "" && former != rd.Target && former != rd.PreviousPrimary && !inSyncSet(d, rd.Target)
}

// lossUnsettled is what people are shown: what was acknowledged until the last that was
// named a primary has stopped.
func (s estimator) lossUnsettled(d *v1alpha1.Dataset, target string) (v1alpha1.LossEstimate, int64) {
	named := d.Status.Primary
	lacks, known := s.lacksUnsettled(d, target)
	if !known {
		loss := unknown(fmt.Sprintf("%s was named the primary of %s and may have acknowledged writes, and this leader has not seen what %s holds of what came before", named, key(d), target))
		return loss, loss.Seconds
	}
	stopsBy, soFar := s.Config.leaseBound()+s.Config.Answer, lacks
	if _, silent := s.Fence(named, 0); silent > s.Config.Suspect && s.outlives(d, named) == "" && inSyncSet(d, target) {
		stopsBy, soFar = s.Config.leaseBound(), max(0, lacks-silent)
	}
	loss := v1alpha1.LossEstimate{Possible: true, Seconds: ceil(soFar + stopsBy), Bytes: s.missing(d, target)}
	loss.Message = fmt.Sprintf("dataset %s: %s may lack what %s, which was named the primary, acknowledged until it is proven stopped: %d s at most if that takes no longer than %v, else the run asks again",
		key(d), target, named, loss.Seconds, s.Config.Answer)
	return loss, ceil(soFar)
}

// lostUnsettled is the same when the last that was named, cluster, is proven stopped now.
func (c prover) lostUnsettled(d *v1alpha1.Dataset, cluster string) v1alpha1.LossEstimate {
	target := d.Status.Primary
	lacks, known := c.estimate().lacksUnsettled(d, target)
	if !known {
		return unknown(fmt.Sprintf("%s was named the primary and may have acknowledged writes, and this leader has not seen what %s holds", cluster, target))
	}
	if inSyncSet(d, target) && c.estimate().outlives(d, cluster) == "" {
		_, silent := c.Fence(cluster, 0)
		lacks -= max(0, silent-c.Config.leaseBound())
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: max(0, ceil(lacks))}
}
