package v1alpha1

import (
	"slices"
)

// StepApprove is the approval gate before a run's first change. An Approval without a step answers it.
const StepApprove = "approve"

// Reasons why a run is paused. The reason determines who can resume the run.
const (
	// ReasonPausedByPerson means that a user paused the run.
	ReasonPausedByPerson = "PausedByPerson"
	// ReasonHookFailed means that a hook failed its last attempt.
	ReasonHookFailed = "HookFailed"
	// ReasonSomeFailed means that some applications of a plan run have failed.
	ReasonSomeFailed = "SomeFailed"
	// ReasonFenceUnproven means that the hub cannot prove that the old primary has stopped.
	ReasonFenceUnproven = "FenceUnproven"
	// ReasonTargetLost means that the run's target cluster was lost.
	ReasonTargetLost = "TargetLost"
	// ReasonLossGrown means that the possible data loss exceeds what was approved.
	ReasonLossGrown = "LossGrown"
	// ReasonReplaced means that another run is taking over from this one.
	ReasonReplaced = "Replaced"
)

// Attesters is the minimum number of users who must attest that a cluster is powered off.
const Attesters = 2

// RunAnswers is the state of one open approval gate.
type RunAnswers struct {
	// Step is the value of spec.step with which an Approval answers this gate.
	Step string `json:"step"`
	// Agreed lists the users whose approvals count.
	Agreed []string `json:"agreed,omitempty"`
	// Remarks describes up to five answers that were ignored, with the reasons, and any rejection that is still in
	// effect.
	Remarks []string `json:"remarks,omitempty"`
}

// Question is an approval gate of a run. The run's requester cannot approve it.
// +kubebuilder:object:generate=false
type Question struct {
	RunAnswers
	// Text is empty where the run's message is the question.
	Text     string
	Required int
	// Loss is the data loss that an approval must accept, or nil.
	Loss *LossEstimate
}

// Questions returns the open approval gates. They are derived from the run's status alone, whichever hub version wrote
// it.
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
	unproven := func(a RunApplication) bool { return a.Reason == ReasonFenceUnproven }
	if st.Phase == RunReturning && r.AwaitedAttestation() != "" || r.failsOverSite() && slices.ContainsFunc(st.Applications, unproven) {
		ask(StepAttest, "", Attesters, nil)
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

// Unanswered is true while the question needs more approvals.
func (q Question) Unanswered() bool { return len(q.Agreed) < q.Required }

// OneWordResumes is true for a pause that the requester or a single approver may end. This includes a requested run
// that a hook stopped before any change, because its requester could abort it and request it again.
func (r *RecoveryRun) OneWordResumes() bool {
	st := &r.Status
	return st.Phase == RunPaused && (st.Reason == ReasonPausedByPerson || st.Reason == ReasonSomeFailed ||
		st.Reason == ReasonHookFailed && (r.Spec.ForPlan() || r.Spec.Requester != "" && !r.Changed()))
}

// WaitsForPerson is true when the run, or one of its child runs, is waiting for an approval or an operator's action.
func (r *RecoveryRun) WaitsForPerson() bool {
	return r.OneWordResumes() || len(r.Status.WaitingRuns) > 0 && !r.Status.Phase.Finished() || slices.ContainsFunc(r.Questions(), Question.Unanswered)
}
