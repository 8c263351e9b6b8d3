package failover

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// How far runs have come, and so which of them goes first.

// ranking says which runs an application has, and which of them goes first.
type ranking struct{ *Snapshot }

func (s *Snapshot) rank() ranking { return ranking{s} }

// movesOf are the unfinished moves of an application by rank: those that have changed
// something, then the older ones. A drill is no move.
func (s ranking) movesOf(app *v1alpha1.Application) []*v1alpha1.RecoveryRun {
	return s.ranked(key(app), func(r *v1alpha1.RecoveryRun) bool { return r.Spec.Action != v1alpha1.ActionDrill })
}

// activeRun is the first unfinished move of an application, or nil.
func (s ranking) activeRun(app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	return cmp.Or(s.movesOf(app)...)
}

// successor is the first unfinished run that was ordered instead of another one, or nil.
func (s ranking) successor(of *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	return cmp.Or(s.ranked(applicationKey(of.Spec.Application), func(r *v1alpha1.RecoveryRun) bool { return s.predecessor(r) == of })...)
}

// predecessor is the run that another one was ordered instead of, or nil.
func (s ranking) predecessor(run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	old := s.run(run.Spec.InsteadOf)
	if old == nil || old == run || run.CreationTimestamp.Before(&old.CreationTimestamp) {
		return nil
	}
	return old
}

// drillsOf are the unfinished drills of an application by rank.
func (s ranking) drillsOf(app *v1alpha1.Application) []*v1alpha1.RecoveryRun {
	return s.ranked(key(app), func(r *v1alpha1.RecoveryRun) bool { return r.Spec.Action == v1alpha1.ActionDrill })
}

func (s ranking) ranked(app types.NamespacedName, kind func(*v1alpha1.RecoveryRun) bool) []*v1alpha1.RecoveryRun {
	var runs []*v1alpha1.RecoveryRun
	for _, r := range s.indexed().runsOf[app] {
		if !Finished(r.Status.Phase) && kind(r) {
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b *v1alpha1.RecoveryRun) int { return cmp.Or(first(s.changed(a), s.changed(b)), earlier(a, b)) })
	return runs
}

// earlier orders runs as they came. The time of creation has whole seconds, and is of any
// hub member's clock; so a run that the engine has taken up is before a new one, and new
// ones have the store's order.
func earlier(a, b *v1alpha1.RecoveryRun) int {
	if untouched(a) && untouched(b) {
		return cmp.Or(cmp.Compare(revision(a), revision(b)), strings.Compare(a.Name, b.Name))
	}
	return cmp.Or(first(untouched(b), untouched(a)), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
}

func untouched(r *v1alpha1.RecoveryRun) bool {
	return r.Status.Phase == v1alpha1.RunPending && r.Status.Message == "" && len(r.Status.Steps) == 0
}

// changed is true for an unfinished run that has changed something, also where its journal
// does not say so yet.
func (s ranking) changed(run *v1alpha1.RecoveryRun) bool {
	return run.Changed() || s.indexed().traced[run] || s.indexed().calling[run]
}

// detained is true for a run that waits for a hook or a person, which may take any time.
func detained(run *v1alpha1.RecoveryRun) bool {
	st := &run.Status
	return st.Phase == v1alpha1.RunPaused && st.Reason != ReasonReplaced ||
		slices.ContainsFunc(st.Steps, func(s v1alpha1.RunStep) bool { return s.IsHook() && s.State != v1alpha1.StepSucceeded })
}

// arrived is true when the run's promotion is committed, and no dataset waits for the run.
func (c claim) arrived() bool {
	st := &c.was.Run.Status
	return st.Phase != v1alpha1.RunReturning && !c.begun() && slices.ContainsFunc(st.Datasets, func(rd v1alpha1.RunDataset) bool {
		d := c.was.dataset(rd.Name)
		return d != nil && d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target
	})
}

// verified is true when only hooks are left of a move.
func (c claim) verified() bool {
	return !slices.ContainsFunc(c.was.Run.Status.Datasets, func(rd v1alpha1.RunDataset) bool { return !c.succeeded(stepVerify, rd.Name) })
}

// notAttempted are the reasons of runs that were refused, or had nothing to move.
var notAttempted = []string{ReasonOtherRun, v1alpha1.ReasonSameOrder, v1alpha1.ReasonPlanRequired, ReasonNothingToDo}

// lastRun is the newest move of an application that was attempted.
func (s ranking) lastRun(app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	var last *v1alpha1.RecoveryRun
	for _, r := range s.indexed().runsOf[key(app)] {
		if r.Spec.Action == v1alpha1.ActionDrill || r.Status.Phase == v1alpha1.RunAborted && slices.Contains(notAttempted, r.Status.Reason) {
			continue
		}
		if last == nil || last.CreationTimestamp.Before(&r.CreationTimestamp) || last.CreationTimestamp.Equal(&r.CreationTimestamp) && last.Name < r.Name {
			last = r
		}
	}
	return last
}
