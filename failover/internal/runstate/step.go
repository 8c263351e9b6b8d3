// Package runstate holds one step of one run: the committed state (Case), the step's changes (Journal),
// and the rules that every kind of run shares.
package runstate

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Step is one step of one run. Decisions read the Case, and write their changes to the Journal.
type Step struct {
	*Case
	*Journal
}

// NewStep begins a step without changes.
func NewStep(c *Case) *Step {
	return &Step{Case: c, Journal: &Journal{input: c, Next: c.Committed.deepCopy()}}
}

// RecordRequest records once who requested the run and why, its plan, and its approval policy. The policy is
// that of the parent run, or else that of the current plan.
func (x *Step) RecordRequest() {
	run := x.Committed.Run
	if x.Status().Approvals != nil || run.Spec.Plan+run.Spec.Requester+run.Spec.Reason == "" {
		return
	}
	policy := planning.ApprovalPolicy(x.Snapshot, run)
	if parent := x.FindRun(run.Spec.Parent); parent != nil && !run.Spec.ForPlan() { // a called plan keeps its own policy
		policy = planning.ApprovalPolicy(x.Snapshot, parent)
	}
	x.Status().Approvals = (*v1alpha1.RunApprovals)(policy.DeepCopy())
	text := "the run was requested by " + cmp.Or(run.Spec.Requester, "the hub")
	if run.Spec.Impersonator != "" {
		text = fmt.Sprintf("the run was requested by %s on behalf of %s", run.Spec.Impersonator, run.Spec.Requester)
	}
	text += fmt.Sprintf(". Approvers required for each step that needs approval: %d", max(1, policy.Required))
	if len(policy.Groups) > 0 {
		text += ". Approvers must be in one of the groups " + strings.Join(policy.Groups, ", ")
	}
	if len(policy.ServiceAccounts) > 0 {
		text += ". These service accounts may also approve: " + strings.Join(policy.ServiceAccounts, ", ")
	}
	x.Note(snapshot.NoteObservation, run.Name, text, 0)
	if run.Spec.ChangeNumber != "" {
		x.Note(snapshot.NoteObservation, run.Name, "the run belongs to change number "+run.Spec.ChangeNumber, 0)
	}
	if run.Spec.Reason != "" {
		x.Note(snapshot.NoteObservation, run.Name, "the run was requested for this reason: "+run.Spec.Reason, 0)
	}
	if run.Spec.Override == v1alpha1.OverrideBreakGlass {
		x.Note(snapshot.NoteDecision, run.Spec.Requester,
			"the requester used the emergency override (break-glass), so this run does not have to follow a mandatory RecoveryPlan", 0)
	}
	x.keepPlan()
}
