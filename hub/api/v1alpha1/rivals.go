package v1alpha1

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// What two runs are to each other. The hub's admission refuses an order by these rules,
// and the engine ends by the same rules an order that came in beside another one
// (docs/safety.md#what-may-wait).

// Reasons of a run that ends for the sake of another one.
const (
	// ReasonOtherRun: another move was under way.
	ReasonOtherRun = "OtherRun"
	// ReasonSameOrder: the same order was under way.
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

// Stands is the phase in which the run is, or goes on after its pause.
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
	case RunPending, RunPreflight, RunAwaitingApproval:
		return false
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

// Rivals is true when s cannot be carried out beside first: both are of one application,
// of one plan, or of all in one place. A drill is in the way of nothing but its repetition,
// and another drill of its plan. A maintenance conflicts with every other maintenance, and with nothing else.
func (s *RecoveryRunSpec) Rivals(first *RecoveryRunSpec) bool {
	switch {
	case s.Action == ActionMaintenance || first.Action == ActionMaintenance:
		return s.Action == first.Action
	case s.Application != first.Application:
		return false
	case !s.ForPlan():
		return first.Action != ActionDrill || s.Repeats(first)
	case first.Action == ActionDrill && s.Action != ActionDrill:
		return false
	}
	return s.Plan == first.Plan && (s.Plan != "" || s.From == first.From)
}

// Repeats is true when people have ordered the same thing twice. The place that one
// application leaves is no part of an order that names its target: a client reads that
// place from the dataset, which the first order changes.
func (s *RecoveryRunSpec) Repeats(first *RecoveryRunSpec) bool {
	again := *s
	again.Requester, again.Impersonator = first.Requester, first.Impersonator
	again.Reason, again.ChangeNumber = first.Reason, first.ChangeNumber
	if s.PauseLimit() == first.PauseLimit() {
		again.PauseLimitSeconds = first.PauseLimitSeconds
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

// Displaces is true when s takes the place of a rival that has changed nothing: s is a
// failover that a person has ordered.
func (s *RecoveryRunSpec) Displaces(first *RecoveryRunSpec) bool {
	return s.Action == ActionFailover && s.Requester != "" && !s.Repeats(first)
}

// RefusedFor says why s is not carried out while its rival first is under way, and what
// a person can do.
func (s *RecoveryRunSpec) RefusedFor(first *RecoveryRun) (reason, message string) {
	if s.Repeats(&first.Spec) {
		return ReasonSameOrder, fmt.Sprintf("the same order is under way as run %s: follow it with tripodctl run %[1]s -w", first.Name)
	}
	if first.Spec.Action == ActionMaintenance {
		return ReasonOtherRun, secondMaintenance(first)
	}
	message = fmt.Sprintf("run %s, a %s, is under way, and there is one move at a time: follow it with tripodctl run %[1]s -w", first.Name, first.Spec.Action)
	canReturn := first.Spec.Action.Planned() && first.Status.Stands() != RunRouting && first.Status.Stands() != RunVerifying
	switch {
	case s.ForPlan() || !first.Changed() || canReturn:
		message += ", or end it with tripodctl run abort " + first.Name
	case s.Action == ActionFailover:
		message += fmt.Sprintf(", or take its place with tripodctl failover %s/%s --instead-of %s", s.Application.Namespace, s.Application.Name, first.Name)
	}
	return ReasonOtherRun, message
}

// Destination is the target that the run has chosen, or else the place that its order names.
func (r *RecoveryRun) Destination() Place {
	if len(r.Status.Datasets) > 0 {
		return Place{Cluster: r.Status.Datasets[0].Target}
	}
	if r.Spec.Action == ActionMaintenance {
		return Place{}
	}
	return r.Spec.To
}
