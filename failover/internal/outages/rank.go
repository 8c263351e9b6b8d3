package outages

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file sorts an application's runs by how far they have progressed.

// MovesOf returns the unfinished moves of an application by rank: first those that have changed
// something, then the older ones. A drill is not a move.
func MovesOf(s *snapshot.Snapshot, app *v1alpha1.Application) []*v1alpha1.RecoveryRun {
	return ranked(s, snapshot.Key(app), func(r *v1alpha1.RecoveryRun) bool { return r.Spec.Action != v1alpha1.ActionDrill })
}

// ActiveRun is the first unfinished move of an application, or nil.
func ActiveRun(s *snapshot.Snapshot, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	return cmp.Or(MovesOf(s, app)...)
}

// ReplacementOf returns the first unfinished run that replaces another one, or nil.
func ReplacementOf(s *snapshot.Snapshot, of *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	return cmp.Or(ranked(s, snapshot.ApplicationKey(of.Spec.Application), func(r *v1alpha1.RecoveryRun) bool { return ReplacedBy(s, r) == of })...)
}

// ReplacedBy returns the run that another one replaces, or nil.
func ReplacedBy(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) *v1alpha1.RecoveryRun {
	old := s.FindRun(run.Spec.InsteadOf)
	if old == nil || old == run || run.CreationTimestamp.Before(&old.CreationTimestamp) {
		return nil
	}
	return old
}

// DrillsOf are the unfinished drills of an application by rank.
func DrillsOf(s *snapshot.Snapshot, app *v1alpha1.Application) []*v1alpha1.RecoveryRun {
	return ranked(s, snapshot.Key(app), func(r *v1alpha1.RecoveryRun) bool { return r.Spec.Action == v1alpha1.ActionDrill })
}

func ranked(s *snapshot.Snapshot, app types.NamespacedName, kind func(*v1alpha1.RecoveryRun) bool) []*v1alpha1.RecoveryRun {
	var runs []*v1alpha1.RecoveryRun
	for _, r := range s.Index().RunsOf[app] {
		if !snapshot.Finished(r.Status.Phase) && kind(r) {
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b *v1alpha1.RecoveryRun) int {
		return cmp.Or(snapshot.TrueFirst(HasChanged(s, a), HasChanged(s, b)), ByArrival(a, b))
	})
	return runs
}

// ByArrival sorts runs by arrival. The creation time has whole seconds and comes from any member's clock, so
// a run that the engine has already processed comes before a new one, and new runs are sorted by revision.
func ByArrival(a, b *v1alpha1.RecoveryRun) int {
	if IsNew(a) && IsNew(b) {
		return cmp.Or(cmp.Compare(snapshot.Revision(a), snapshot.Revision(b)), strings.Compare(a.Name, b.Name))
	}
	return cmp.Or(snapshot.TrueFirst(IsNew(b), IsNew(a)), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
}

func IsNew(r *v1alpha1.RecoveryRun) bool {
	return r.Status.Phase == v1alpha1.RunPending && r.Status.Message == "" && len(r.Status.Steps) == 0
}

// HasChanged is true for an unfinished run that has changed something, even if its journal does not
// record that yet.
func HasChanged(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) bool {
	return run.Changed() || s.Index().Referenced[run] || s.Index().Calling[run]
}

// WaitsForHookOrUser is true for a run that waits for a hook or a user, which may take any time.
func WaitsForHookOrUser(run *v1alpha1.RecoveryRun) bool {
	st := &run.Status
	return st.Phase == v1alpha1.RunPaused && st.Reason != snapshot.ReasonReplaced ||
		slices.ContainsFunc(st.Steps, func(s v1alpha1.RunStep) bool { return s.IsHook() && s.State != v1alpha1.StepSucceeded })
}

// notAttempted are the reasons of runs that were refused, or had nothing to move.
var notAttempted = []string{snapshot.ReasonOtherRun, v1alpha1.ReasonSameOrder, v1alpha1.ReasonPlanRequired, snapshot.ReasonNothingToDo}

// LastRun is the newest move of an application that was attempted.
func LastRun(s *snapshot.Snapshot, app *v1alpha1.Application) *v1alpha1.RecoveryRun {
	var last *v1alpha1.RecoveryRun
	for _, r := range s.Index().RunsOf[snapshot.Key(app)] {
		if r.Spec.Action == v1alpha1.ActionDrill || r.Status.Phase == v1alpha1.RunAborted && slices.Contains(notAttempted, r.Status.Reason) {
			continue
		}
		if last == nil || last.CreationTimestamp.Before(&r.CreationTimestamp) || last.CreationTimestamp.Equal(&r.CreationTimestamp) && last.Name < r.Name {
			last = r
		}
	}
	return last
}

// LastMeasuredMove is the run that last restored the application's service, or nil.
func LastMeasuredMove(s *snapshot.Snapshot, app *v1alpha1.Application) (last *v1alpha1.RecoveryRun) {
	for _, r := range s.Index().RunsOf[snapshot.Key(app)] {
		if at := r.Status.Timeline.RoutedAt; at != nil && r.Status.Measured != nil && (last == nil || last.Status.Timeline.RoutedAt.Before(at)) {
			last = r
		}
	}
	return last
}
