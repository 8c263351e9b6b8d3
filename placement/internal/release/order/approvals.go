package order

import (
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/approval"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// missingApprovalStage refuses an order that was admitted before a namespace required approvals, or required more of them.
// An order that has already changed a cluster continues.
func missingApprovalStage(o *v1alpha1.ReleaseOrder, apps applications) *cause {
	if slices.ContainsFunc(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool {
		return started(&step) && (step.Type == v1alpha1.ReleaseStepUpdate || step.Type == v1alpha1.ReleaseStepMigration)
	}) {
		return nil
	}
	for _, a := range apps {
		if err := releaseorder.CheckApprovalStage(o, a.key().Namespace, a.RequiredApprovals); err != nil {
			return because(v1alpha1.ReasonReleaseRefused, "%v", err)
		}
	}
	return nil
}

// countApprovals completes an approval step, or returns its pause or its rejection.
func countApprovals(r *recorder, step *v1alpha1.ReleaseStep, approvals []*v1alpha1.Approval) *cause {
	o := r.order
	request := approval.Request{
		Policy: *stageOf(o, step).Approval, Since: step.StartedAt.Time, Subject: "order", Answers: "approvals",
		IsRequester: func(user string) bool { return user == o.Spec.Requester || user == o.Spec.Impersonator },
	}
	result := request.Count(approvals, r.now, func(a *v1alpha1.Approval) bool {
		return a.Spec.Run == releaseorder.ResourceName(o) && a.Spec.RunUID == o.UID && a.Spec.Step == step.Stage && a.Spec.Digest == o.Status.Digest
	})
	recordDecision := func(user, verb string) {
		r.record(releaseorder.EntryApproval, user, "User %q %s stage %s with digest %s (%s).", user, verb, step.Stage, o.Status.Digest, result.CommentOf(user))
	}
	for _, user := range result.By {
		if !slices.Contains(step.Approvers, user) {
			recordDecision(user, "approved")
		}
	}
	step.Approvers, step.Message = result.By, truncate(strings.Join(result.Discounted, "; "))
	switch {
	case result.Rejected != "":
		recordDecision(result.Rejected, "rejected")
		rejection := because(v1alpha1.ReasonApprovalRejected, "user %q rejected stage %s (%s)", result.Rejected, step.Stage, result.CommentOf(result.Rejected))
		if !request.IsRequester(result.Rejected) { // The requester only withdraws the order.
			o.Status.RejectedBy, step.Message = result.Rejected, truncate(rejection.message)
		}
		return rejection
	case !result.Enough:
		return approvalPause(o, step)
	}
	r.setStep(step, v1alpha1.ReleaseSucceeded, "the stage has the required approvals")
	return nil
}

func approvalPause(o *v1alpha1.ReleaseOrder, step *v1alpha1.ReleaseStep) *cause {
	return because(v1alpha1.ReasonApprovalRequired, "stage %s has %d of %d required approvals. To approve it, run %s",
		step.Stage, len(step.Approvers), max(1, stageOf(o, step).Approval.Required), command(o, "approve"))
}
