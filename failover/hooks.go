package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ReasonHookFailed is the reason of a run that a hook has stopped.
const ReasonHookFailed = v1alpha1.ReasonHookFailed

// HookCall asks for one attempt of one hook. A leader that takes over asks for the same
// attempt again.
type HookCall struct {
	// ID is RUN/hook.NAME/ATTEMPT/UID.
	ID string
	// Key is the idempotency key: the ID of the first attempt since the other side last
	// said no. An attempt without an answer may have had its effect.
	Key         string
	Hook        v1alpha1.PlanHook
	Run         *v1alpha1.RecoveryRun
	Application v1alpha1.ApplicationReference
	Attempt     int32
	Bound       time.Duration
	// Judged: the plan was written under the rules of docs/access.md, which then hold for the
	// call. Unselected: the plan does not select Application.
	Judged, Unselected bool
}

const hookStep = v1alpha1.HookStepPrefix

// last is true for a hook behind which nothing comes: its failure is told, and holds up nothing.
func last(h *v1alpha1.PlanHook) bool {
	return h.At == "AfterVerify" || h.At == "AfterRun" || h.At == afterPlan
}

// mayFail is true for a hook whose failure does not stop its run.
func mayFail(h *v1alpha1.PlanHook) bool { return h.OnFailure == v1alpha1.HookContinue || last(h) }

// order of a run's phases; Close is a planned move's alone.
var phaseNames = []struct {
	phase v1alpha1.RunPhase
	name  string
}{
	{v1alpha1.RunClosing, "Close"}, {v1alpha1.RunFencing, "Fence"}, {v1alpha1.RunPromoting, "Promote"},
	{v1alpha1.RunRouting, "Route"}, {v1alpha1.RunVerifying, "Verify"}, {v1alpha1.RunCompleted, ""},
}

// points are passed when a run goes from one phase to another: none when it does
// not go forward.
func points(from, to v1alpha1.RunPhase) []v1alpha1.HookPoint {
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

// hookRunner carries out the hooks of a run, attempt by attempt.
type hookRunner struct{ *step }

// gate holds a change of phase back until every hook between the two phases has
// run: what this step wanted is dropped and wanted again in the next turn. From the
// promotion on nothing may be dropped, and the phases wait for their hooks themselves.
//
// A run that pauses in a later phase than it was in goes on from there, so its hooks
// come first, too.
func (x hookRunner) gate() {
	to := x.status().Phase
	if to == v1alpha1.RunPaused {
		to = x.status().ResumePhase
	}
	if h := x.dueHook(to); h != nil {
		x.drop()
		x.do(h, hookStep+h.Name)
	}
}

// dueHook is the next hook that has to run before the run may be in that phase, or nil.
func (c *Case) dueHook(to v1alpha1.RunPhase) *v1alpha1.PlanHook {
	return c.dueAt(points(c.was.Run.Status.Phase, to))
}

// dueAt is the first hook of the points that is not through, or nil.
func (c *Case) dueAt(passed []v1alpha1.HookPoint) *v1alpha1.PlanHook {
	if len(passed) == 0 {
		return nil
	}
	plan := c.planning().planOf(c.was.Run)
	if plan == nil {
		return nil
	}
	for _, point := range passed {
		for i := range plan.Spec.Hooks {
			// A hook that has begun stays due even if the application's labels change.
			h := &plan.Spec.Hooks[i]
			if h.At == point && h.BelongsTo(c.was.Run.Spec.Action) && !c.hookPassed(h, hookStep+h.Name) &&
				(concerns(h, c.was.App) || journalled(&c.was.Run.Status, hookStep+h.Name, "") != nil) {
				return h
			}
		}
	}
	return nil
}

// concerns is true for a hook of an application.
func concerns(h *v1alpha1.PlanHook, app *v1alpha1.Application) bool {
	return h.Applications == nil || h.Applications.Selects(app)
}

func (c *Case) hookPassed(h *v1alpha1.PlanHook, name string) bool {
	j := journalled(&c.was.Run.Status, name, "")
	return j != nil && (j.State == v1alpha1.StepSucceeded || j.State == v1alpha1.StepFailed && mayFail(h) && j.Attempt >= h.Attempts)
}

// do asks for a hook, or follows its result. name is that of its step.
func (x hookRunner) do(h *v1alpha1.PlanHook, name string) {
	committed := journalled(&x.was.Run.Status, name, "")
	if committed == nil {
		x.begin(name, "", "")
		s := journalled(x.status(), name, "")
		s.Key = unique(hookID(x.was.Run, s), x.was.Run)
		x.wait("", fmt.Sprintf("hook %s runs (%s)", h.Name, h.At))
		x.keepPolicy()
		return
	}
	if committed.State != v1alpha1.StepRunning {
		x.retryHook(committed)
		return
	}
	id := callID(x.was.Run, committed)
	call := HookCall{ID: id, Key: cmp.Or(committed.Key, id), Hook: x.planning().withHeaders(x.was.Run, h), Run: x.was.Run,
		Application: x.was.Run.Spec.Application, Attempt: committed.Attempt, Bound: time.Duration(max(1, h.TimeoutSeconds)) * time.Second}
	if plan := x.planning().planOf(x.was.Run); plan != nil {
		call.Judged = plan.Judged()
		call.Unselected = h.Site().Field != "" && x.was.App != nil && !plan.Spec.Applications.Selects(x.was.App)
	}
	result, done := x.Results[call.ID]
	switch {
	case h.Ask != nil:
		result, done = x.asked(h, committed)
		x.askPeople(h, committed, done)
	case h.Plan != nil:
		result, done = x.called(h, committed)
	}
	switch {
	case !done && h.Ask != nil:
	case !done && h.Plan != nil:
		x.callPlan(h, committed)
	case !done:
		x.hooks = append(x.hooks, call)
	case result.Outcome == Done:
		x.finish(name, "", "", result.Message)
		x.note(NoteResult, h.Name, fmt.Sprintf("%s attempt %d (%s): %s", call.ID, committed.Attempt, h.At, result.Message), 0)
		x.wait("", "")
	default:
		x.fail(name, "", result.Message)
		s := journalled(x.status(), name, "")
		s.Key, s.Outcome = call.Key, string(result.Outcome)
		x.note(NoteResult, h.Name, fmt.Sprintf("%s failed (%s): %s", call.ID, h.At, result.Message), 0)
		if s.Attempt >= max(1, h.Attempts) {
			x.hookFailed(h, result.Message)
		}
	}
}

func hookID(run *v1alpha1.RecoveryRun, s *v1alpha1.RunStep) string {
	return fmt.Sprintf("%s/%s/%d", run.Name, s.Name, s.Attempt)
}

// callID is the ID under which the answer to a step's attempt is kept.
func callID(run *v1alpha1.RecoveryRun, s *v1alpha1.RunStep) string {
	if s.Key == "" { // a hub began the attempt whose keys had no UID
		return hookID(run, s)
	}
	return unique(hookID(run, s), run)
}

// retryHook begins the next attempt of a hook when its pause is over.
func (x hookRunner) retryHook(failed *v1alpha1.RunStep) {
	x.again(failed, x.Config.Retry)
	s := journalled(x.status(), failed.Name, "")
	if s.State != v1alpha1.StepRunning {
		return
	}
	if Outcome(s.Outcome) != Unreachable {
		s.Key = unique(hookID(x.was.Run, s), x.was.Run)
	}
	s.Outcome, s.Asks = "", ""
}

// tellFailedHooks names in a completed run the last hooks that should not have failed.
func (x hookRunner) tellFailedHooks() {
	plan := x.planning().planOf(x.was.Run)
	if plan == nil {
		return
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if s := journalled(x.status(), hookStep+h.Name, ""); s != nil && s.State == v1alpha1.StepFailed && last(h) && h.OnFailure != v1alpha1.HookContinue {
			told := fmt.Sprintf("%s; the move is done, but hook %s (%s) failed and is not tried again: %s", x.status().Message, h.Name, h.At, s.Message)
			x.wait(ReasonHookFailed, strings.TrimPrefix(told, "; "))
		}
	}
}

// hookFailed does what the plan says after the last attempt.
func (x hookRunner) hookFailed(h *v1alpha1.PlanHook, why string) {
	text := fmt.Sprintf("hook %s (%s) failed after %d attempts: %s", h.Name, h.At, max(1, h.Attempts), why)
	before := !x.rank().changed(x.was.Run)
	closed := x.planned() && slices.Contains([]v1alpha1.RunPhase{v1alpha1.RunClosing, v1alpha1.RunFencing, v1alpha1.RunPromoting}, x.was.Run.Status.Phase)
	switch {
	case mayFail(h):
		x.wait("", text+": the run goes on")
	case x.in(v1alpha1.RunDrilling):
		rehearsal(x).clean(ReasonHookFailed, text)
	case h.OnFailure == v1alpha1.HookAbort && before:
		x.abort(ReasonHookFailed, text+": nothing was changed")
	case closed:
		x.returnTo(ReasonHookFailed, text)
	default:
		x.pause(ReasonHookFailed, text+x.resumeHint()+x.pastHookHint(h, before))
	}
}

// pastHookHint says how a person gets past a hook that cannot succeed.
func (c *Case) pastHookHint(h *v1alpha1.PlanHook, unchanged bool) string {
	spec, hint := c.was.Run.Spec, ""
	if h.Ask == nil && h.Plan == nil {
		hint = fmt.Sprintf("; if the hook is fixed or removed in plan %s before that, the run follows the change", spec.Plan)
	}
	switch plan := c.planning().planOf(c.was.Run); {
	case !unchanged || spec.Action != v1alpha1.ActionFailover || plan != nil && plan.Spec.Enforcement == v1alpha1.PlanMandatory:
		return hint
	case spec.ForPlan():
		return hint + "; or move applications without the plan: tripodctl failover NAMESPACE/APPLICATION"
	}
	return fmt.Sprintf("%s; or move it without the plan: tripodctl failover %s", hint, key(c.was.App))
}
