// Package hooks runs a plan's hooks, attempt by attempt.
package hooks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// order lists a run's phases in sequence. Only a planned move has Close.
var phaseNames = []struct {
	phase v1alpha1.RunPhase
	name  string
}{
	{v1alpha1.RunClosing, "Close"}, {v1alpha1.RunFencing, "Fence"}, {v1alpha1.RunPromoting, "Promote"},
	{v1alpha1.RunRouting, "Route"}, {v1alpha1.RunVerifying, "Verify"}, {v1alpha1.RunCompleted, ""},
}

// PointsBetween returns the hook points between two phases. It returns none if the run does not go forward.
func PointsBetween(from, to v1alpha1.RunPhase) []v1alpha1.HookPoint {
	at := func(p v1alpha1.RunPhase) int {
		for i, n := range phaseNames {
			if n.phase == p {
				return i
			}
		}
		return -1
	}
	var out []v1alpha1.HookPoint
	i, j := at(from), at(to)
	switch {
	case j < 0 || i >= j:
		return nil
	case i < 0 && (from == v1alpha1.RunPending || from == v1alpha1.RunPreflight || from == v1alpha1.RunAwaitingApproval):
		return []v1alpha1.HookPoint{"BeforeRun", v1alpha1.HookPoint("Before" + phaseNames[j].name)}
	case i < 0:
		return nil
	}
	for ; i < j; i++ {
		out = append(out, v1alpha1.HookPoint("After"+phaseNames[i].name))
		if next := phaseNames[i+1].name; next != "" {
			out = append(out, v1alpha1.HookPoint("Before"+next))
		} else {
			out = append(out, "AfterRun")
		}
	}
	return out
}

// Gate delays a phase change until every hook between the two phases has run. The step's changes are
// discarded, and decided again in the next turn. From the promotion on nothing may be discarded, so those
// phases wait for their hooks themselves.
//
// A run that pauses in a later phase resumes from there, so the hooks before that phase run first, too.
func Gate(x *runstate.Step) {
	to := x.Status().Phase
	if to == v1alpha1.RunPaused {
		to = x.Status().ResumePhase
	}
	if h := Next(x.Case, to); h != nil {
		x.Discard()
		Run(x, h, snapshot.StepHook+h.Name)
	}
}

// Next returns the next hook that must run before the run may enter a phase, or nil.
func Next(c *runstate.Case, to v1alpha1.RunPhase) *v1alpha1.PlanHook {
	return NextAt(c, PointsBetween(c.Committed.Run.Status.Phase, to))
}

// NextAt returns the first unfinished hook at the given points, or nil.
func NextAt(c *runstate.Case, passed []v1alpha1.HookPoint) *v1alpha1.PlanHook {
	if len(passed) == 0 {
		return nil
	}
	plan := planning.PlanOf(c.Snapshot, c.Committed.Run)
	if plan == nil {
		return nil
	}
	for _, point := range passed {
		for i := range plan.Spec.Hooks {
			// A hook that has begun stays due even if the application's labels change.
			h := &plan.Spec.Hooks[i]
			if h.At == point && h.BelongsTo(c.Committed.Run.Spec.Action) && !Passed(c, h, snapshot.StepHook+h.Name) &&
				(planning.HookApplies(h, c.Committed.App) || snapshot.FindStep(&c.Committed.Run.Status, snapshot.StepHook+h.Name, "") != nil) {
				return h
			}
		}
	}
	return nil
}

func Passed(c *runstate.Case, h *v1alpha1.PlanHook, name string) bool {
	j := snapshot.FindStep(&c.Committed.Run.Status, name, "")
	return j != nil && (j.State == v1alpha1.StepSucceeded || j.State == v1alpha1.StepFailed && planning.MayFail(h) && j.Attempt >= h.Attempts)
}

// Run calls a hook, or handles its result. name is the name of its step.
func Run(x *runstate.Step, h *v1alpha1.PlanHook, name string) {
	committed := snapshot.FindStep(&x.Committed.Run.Status, name, "")
	if committed == nil {
		x.Begin(name, "", "")
		s := snapshot.FindStep(x.Status(), name, "")
		s.Key = snapshot.WithUID(hookID(x.Committed.Run, s), x.Committed.Run)
		x.Wait("", fmt.Sprintf("hook %s is running (stage %s)", h.Name, h.At))
		x.RecordRequest()
		return
	}
	if committed.State != v1alpha1.StepRunning {
		retry(x, committed)
		return
	}
	id := callID(x.Committed.Run, committed)
	call := snapshot.HookCall{ID: id, Key: cmp.Or(committed.Key, id), Hook: planning.WithHeaders(x.Snapshot, x.Committed.Run, h), Run: x.Committed.Run,
		Application: x.Committed.Run.Spec.Application, Attempt: committed.Attempt, Bound: time.Duration(max(1, h.TimeoutSeconds)) * time.Second}
	if plan := planning.PlanOf(x.Snapshot, x.Committed.Run); plan != nil {
		call.Judged = plan.Judged()
		call.Unselected = h.Site().Field != "" && x.Committed.App != nil && !plan.Spec.Applications.Selects(x.Committed.App)
	}
	result, done := x.Results[call.ID]
	switch {
	case h.Ask != nil:
		result, done = approvalResult(x.Case, h, committed)
		requestApproval(x, h, committed, done)
	case h.Plan != nil:
		result, done = callResult(x.Case, h, committed)
	}
	switch {
	case !done && h.Ask != nil:
	case !done && h.Plan != nil:
		callPlan(x, h, committed)
	case !done:
		x.Hooks = append(x.Hooks, call)
	case result.Outcome == snapshot.Done:
		x.Finish(name, "", "", result.Message)
		x.Note(snapshot.NoteResult, h.Name, fmt.Sprintf("hook %s succeeded at stage %s on attempt %d: %s (call ID %s)",
			hookLabel(committed), h.At, committed.Attempt, result.Message, call.ID), 0)
		x.Wait("", "")
	default:
		x.Fail(name, "", result.Message)
		s := snapshot.FindStep(x.Status(), name, "")
		s.Key, s.Outcome = call.Key, string(result.Outcome)
		x.Note(snapshot.NoteResult, h.Name, fmt.Sprintf("hook %s failed at stage %s on attempt %d: %s (call ID %s)",
			hookLabel(committed), h.At, committed.Attempt, result.Message, call.ID), 0)
		if s.Attempt >= max(1, h.Attempts) {
			applyFailurePolicy(x, h, result.Message)
		}
	}
}

func hookID(run *v1alpha1.RecoveryRun, s *v1alpha1.RunStep) string {
	return fmt.Sprintf("%s/%s/%d", run.Name, s.Name, s.Attempt)
}

// callID is the ID under which the result of a step's attempt is stored.
func callID(run *v1alpha1.RecoveryRun, s *v1alpha1.RunStep) string {
	if s.Key == "" { // an older hub, whose keys had no UID, started the attempt
		return hookID(run, s)
	}
	return snapshot.WithUID(hookID(run, s), run)
}

// retry starts the next attempt of a hook after its retry delay.
func retry(x *runstate.Step, failed *v1alpha1.RunStep) {
	x.Retry(failed, x.Config.Retry)
	s := snapshot.FindStep(x.Status(), failed.Name, "")
	if s.State != v1alpha1.StepRunning {
		return
	}
	if snapshot.Outcome(s.Outcome) != snapshot.Unreachable {
		s.Key = snapshot.WithUID(hookID(x.Committed.Run, s), x.Committed.Run)
	}
	s.Outcome, s.Asks = "", ""
}

// ReportFailed lists the failed final hooks in the message of a completed run.
func ReportFailed(x *runstate.Step) {
	plan := planning.PlanOf(x.Snapshot, x.Committed.Run)
	if plan == nil {
		return
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if s := snapshot.FindStep(x.Status(), snapshot.StepHook+h.Name, ""); s != nil && s.State == v1alpha1.StepFailed &&
			planning.IsFinalHook(h) && h.OnFailure != v1alpha1.HookContinue {
			reported := fmt.Sprintf("%s; the primary has moved, but hook %s (stage %s) failed and will not be retried: %s", x.Status().Message, h.Name, h.At, s.Message)
			x.Wait(snapshot.ReasonHookFailed, strings.TrimPrefix(reported, "; "))
		}
	}
}

// applyFailurePolicy applies the hook's failure policy after its last attempt.
func applyFailurePolicy(x *runstate.Step, h *v1alpha1.PlanHook, why string) {
	text := fmt.Sprintf("hook %s (stage %s) failed on attempt %d of %[3]d: %[4]s", h.Name, h.At, max(1, h.Attempts), why)
	before := !outages.HasChanged(x.Snapshot, x.Committed.Run)
	closed := x.IsPlanned() && slices.Contains([]v1alpha1.RunPhase{v1alpha1.RunClosing, v1alpha1.RunFencing, v1alpha1.RunPromoting}, x.Committed.Run.Status.Phase)
	switch {
	case planning.MayFail(h):
		x.Wait("", text+". Despite this failure, the run continues")
	case x.InPhase(v1alpha1.RunDrilling):
		x.StartDrillCleanup(snapshot.ReasonHookFailed, text)
	case h.OnFailure == v1alpha1.HookAbort && before:
		x.Abort(snapshot.ReasonHookFailed, text+". The run has ended, and nothing was changed")
	case closed:
		x.StartRollback(snapshot.ReasonHookFailed, text)
	default:
		x.Pause(snapshot.ReasonHookFailed, text+x.ResumeHint()+recoveryHint(x.Case, h, before))
	}
}

// recoveryHint tells the user how to get past a hook that cannot succeed.
func recoveryHint(c *runstate.Case, h *v1alpha1.PlanHook, unchanged bool) string {
	spec, hint := c.Committed.Run.Spec, ""
	if h.Ask == nil && h.Plan == nil {
		hint = fmt.Sprintf(". If you first fix or remove the hook in plan %s, the run uses the corrected plan", spec.Plan)
	}
	switch plan := planning.PlanOf(c.Snapshot, c.Committed.Run); {
	case !unchanged || spec.Action != v1alpha1.ActionFailover || plan != nil && plan.Spec.Enforcement == v1alpha1.PlanMandatory:
		return hint
	case spec.ForPlan():
		return hint + ". To fail over without the plan: tripodctl failover NAMESPACE/APPLICATION"
	}
	return fmt.Sprintf("%s. To fail over without the plan: tripodctl failover %s", hint, snapshot.Key(c.Committed.App))
}
