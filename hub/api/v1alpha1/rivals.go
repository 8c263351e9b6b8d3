package v1alpha1

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// This file defines when two runs conflict. The hub's admission rejects a request by these rules, and the engine
// applies them to requests that were admitted concurrently (docs/safety.md#what-may-wait).

// Reasons why a run ends because of another run.
const (
	// ReasonOtherRun means that a conflicting run was in progress.
	ReasonOtherRun = "OtherRun"
	// ReasonSameOrder means that a run for the same request was in progress.
	ReasonSameOrder = "SameOrder"
)

// HookStepPrefix begins the name of a hook's step in a run's journal.
const HookStepPrefix = "hook."

// IsHook is true for the step of a plan's hook.
func (s RunStep) IsHook() bool { return strings.HasPrefix(s.Name, HookStepPrefix) }

// HookName is NAME of a step hook.NAME or hook.NAME.WAVE.
func (s RunStep) HookName() string {
	name, _, _ := strings.Cut(strings.TrimPrefix(s.Name, HookStepPrefix), ".")
	return name
}

// Finished is true in a run's final phases.
func (p RunPhase) Finished() bool { return p == RunCompleted || p == RunAborted }

// Stands is the run's current phase or, if it is paused, the phase in which it will resume.
func (s *RecoveryRunStatus) Stands() RunPhase {
	if s.Phase == RunPaused {
		return s.ResumePhase
	}
	return s.Phase
}

// Changed is true when the journal of an unfinished run says that it has changed a
// dataset, started a drill's copy, or made the run of an application. A journal may be one
// write behind: a Dataset that names the run in status.run counts, too.
func (r *RecoveryRun) Changed() bool {
	switch r.Status.Stands() {
	case RunPending, RunPreflight:
		return false
	case RunAwaitingApproval:
		// A move of slots copies its rows before it asks.
		return len(r.Status.SlotMoves) > 0
	case RunWaves:
		return slices.ContainsFunc(r.Status.Applications, func(a RunApplication) bool { return a.Run != "" })
	}
	return true
}

// UnderWay is true for a run that has begun and not ended, and so cannot be deleted: it
// has changed something, called a hook, or makes the runs of a plan.
func (r *RecoveryRun) UnderWay() bool {
	st := &r.Status
	return !st.Phase.Finished() && (r.Changed() || st.Stands() == RunWaves || slices.ContainsFunc(st.Steps, RunStep.IsHook))
}

// Rivals is true when s cannot run concurrently with first, because both are for the same application, plan or site. A
// drill blocks only a repetition of itself and another drill of its plan. A maintenance conflicts with every other
// maintenance, and with nothing else. A move of slots conflicts only with another one in its KeySpace.
func (s *RecoveryRunSpec) Rivals(first *RecoveryRunSpec) bool {
	switch {
	case s.Action.Drains() || first.Action.Drains():
		return s.Action.Drains() && first.Action.Drains()
	case s.Slots != nil || first.Slots != nil:
		return s.Slots != nil && first.Slots != nil && s.Slots.KeySpace == first.Slots.KeySpace && s.Application.Namespace == first.Application.Namespace
	case s.Application != first.Application:
		return false
	case !s.ForPlan():
		return first.Action != ActionDrill || s.Repeats(first)
	case first.Action == ActionDrill && s.Action != ActionDrill:
		return false
	}
	return s.Plan == first.Plan && (s.Plan != "" || s.From == first.From)
}

// Repeats is true when users have made the same request twice. The source is ignored in a request for one application
// that names its target, because a client reads the source from the dataset, which the first request changes.
func (s *RecoveryRunSpec) Repeats(first *RecoveryRunSpec) bool {
	again := *s
	again.Requester, again.Impersonator = first.Requester, first.Impersonator
	again.Reason, again.ChangeNumber = first.Reason, first.ChangeNumber
	if s.PauseLimit() == first.PauseLimit() {
		again.PauseLimitSeconds = first.PauseLimitSeconds
	}
	if reflect.DeepEqual(s.Slots, first.Slots) {
		again.Slots = first.Slots
	}
	if reflect.DeepEqual(s.RestoredDatabase, first.RestoredDatabase) {
		again.RestoredDatabase = first.RestoredDatabase
	}
	if !s.ForPlan() && s.To != (Place{}) {
		again.From = first.From
	}
	return s.Requester != "" && first.Requester != "" && again == *first
}

// PauseLimit is the longest that a planned move may keep writes closed.
func (s *RecoveryRunSpec) PauseLimit() time.Duration {
	return time.Duration(cmp.Or(s.PauseLimitSeconds, 10)) * time.Second
}

// Displaces is true when s replaces a conflicting run that has changed nothing. Only a failover that a user requested
// does so, unless it must first copy a restored database.
func (s *RecoveryRunSpec) Displaces(first *RecoveryRunSpec) bool {
	return s.Action == ActionFailover && s.Requester != "" && s.RestoredDatabase == nil && !s.Repeats(first)
}

// RefusedFor explains why s is rejected while the conflicting run first is in progress, and what the user can do.
func (s *RecoveryRunSpec) RefusedFor(first *RecoveryRun) (reason, message string) {
	if s.Repeats(&first.Spec) {
		return ReasonSameOrder, fmt.Sprintf("the same request is already in progress as run %s. Follow that run with tripodctl run %[1]s -w", first.Name)
	}
	if first.Spec.Action.Drains() {
		return ReasonOtherRun, secondMaintenance(first)
	}
	message = fmt.Sprintf("run %s (%s) is in progress and conflicts with this request. Follow that run with tripodctl run %[1]s -w",
		first.Name, first.Spec.Action)
	canReturn := first.Spec.Action.Planned() && first.Status.Stands() != RunRouting && first.Status.Stands() != RunVerifying
	switch {
	case s.ForPlan() || s.Slots != nil || !first.Changed() || canReturn:
		message += ", or abort it with tripodctl run abort " + first.Name
	case s.Action == ActionFailover:
		message += fmt.Sprintf(", or replace it with tripodctl failover %s/%s --instead-of %s", s.Application.Namespace, s.Application.Name, first.Name)
	}
	return ReasonOtherRun, message
}

// Destination is the target that the run has chosen, or else the site that its spec names.
func (r *RecoveryRun) Destination() Place {
	if len(r.Status.Datasets) > 0 {
		return Place{Cluster: r.Status.Datasets[0].Target}
	}
	if r.Spec.Action.Drains() || r.Spec.Action == ActionMoveSlots {
		return Place{}
	}
	return r.Spec.To
}
