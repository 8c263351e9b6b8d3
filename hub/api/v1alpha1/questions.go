package v1alpha1

import (
	"slices"
)

// StepApprove is the question before a run's first change. An Approval without a step answers it.
const StepApprove = "approve"

// Reasons of a pause that decide who can end the pause.
const (
	ReasonPausedByPerson = "PausedByPerson"
	ReasonHookFailed     = "HookFailed"
	ReasonSomeFailed     = "SomeFailed"
	ReasonFenceUnproven  = "FenceUnproven"
	ReasonTargetLost     = "TargetLost"
	ReasonLossGrown      = "LossGrown"
	ReasonReplaced       = "Replaced"
)

// Attesters is how many people must swear at least.
const Attesters = 2

// RunAnswers is the count of one open question.
type RunAnswers struct {
	// Step is the one that an answer names.
	Step string `json:"step"`
	// Agreed are the people whose yes counts.
	Agreed []string `json:"agreed,omitempty"`
	// Remarks name up to five answers that do not count, with the reason, and a no that stands.
	Remarks []string `json:"remarks,omitempty"`
}

// Question is what a run asks of approvers. The run's requester is none of them.
// +kubebuilder:object:generate=false
type Question struct {
	RunAnswers
	// Text is empty where the run's message is the question.
	Text     string
	Required int
	// Loss is what a yes must accept, or nil.
	Loss *LossEstimate
}

// Questions are those to which an answer counts now. They follow from the journal alone,
// whichever version of the hub has written it.
func (r *RecoveryRun) Questions() []Question {
	st := &r.Status
	if st.Phase.Finished() {
		return nil
	}
	var all []Question
	ask := func(step, text string, least int, loss *LossEstimate) {
		q := Question{RunAnswers{Step: step}, text, max(least, int(r.ApprovalPolicy(nil).Required)), loss}
		if i := slices.IndexFunc(st.Answers, func(a RunAnswers) bool { return a.Step == step }); i >= 0 {
			q.RunAnswers = st.Answers[i]
		}
		all = append(all, q)
	}
	if st.Stands() == RunAwaitingApproval || st.Timeline.ApprovedAt == nil && slices.ContainsFunc(st.Applications, func(a RunApplication) bool {
		return a.NeedsApproval != "" && a.State != ApplicationFailed && a.State != ApplicationCompleted
	}) {
		ask(StepApprove, "", 1, st.Loss)
	}
	for _, s := range st.Steps {
		if s.Asks != "" && s.State == StepRunning && st.Phase != RunReturning && st.Phase != RunCleaning {
			ask(s.Name, s.Asks, 1, nil)
		}
	}
	switch {
	case st.Phase != RunPaused, r.OneWordResumes(), st.Reason == ReasonTargetLost, st.Reason == ReasonReplaced:
	case st.Reason == ReasonFenceUnproven:
		ask(StepAttest, "", Attesters, nil)
	case st.Reason == ReasonLossGrown:
		ask(StepResume, "", 1, st.Loss)
	default:
		ask(StepResume, "", 1, nil)
	}
	return all
}

// Question returns the open question of a step.
func (r *RecoveryRun) Question(step string) (Question, bool) {
	for _, q := range r.Questions() {
		if q.Step == step {
			return q, true
		}
	}
	return Question{}, false
}

// Unanswered is true while the question lacks a yes.
func (q Question) Unanswered() bool { return len(q.Agreed) < q.Required }

// OneWordResumes is true for a pause that the requester, or one approver, may end. An order that
// a hook has stopped before any change is among them: its requester could abort it and order again.
func (r *RecoveryRun) OneWordResumes() bool {
	st := &r.Status
	return st.Phase == RunPaused && (st.Reason == ReasonPausedByPerson || st.Reason == ReasonSomeFailed ||
		st.Reason == ReasonHookFailed && (r.Spec.ForPlan() || r.Spec.Requester != "" && !r.Changed()))
}

// WaitsForPerson is true when the run, or a run that it has made, needs a person's word.
func (r *RecoveryRun) WaitsForPerson() bool {
	return r.OneWordResumes() || len(r.Status.WaitingRuns) > 0 && !r.Status.Phase.Finished() || slices.ContainsFunc(r.Questions(), Question.Unanswered)
}
