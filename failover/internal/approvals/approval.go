// Package approvals counts approvals and attestations.
package approvals

import (
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/approval"
)

// Approved is the result of counting a run's approvals.
type Approved = approval.Result

// CountApprovals counts the approvals of a subject (a run, or a replica to be discarded) for a step. The
// approver is the identity that the API server recorded. The requester can only withdraw the request. An
// approval is ignored if it has expired, was given before since, or accepts less data loss than was shown.
func CountApprovals(s *snapshot.Snapshot, policy v1alpha1.ApprovalPolicy, subject, step string, request *v1alpha1.RecoveryRunSpec,
	since time.Time, loss *v1alpha1.LossEstimate) Approved {
	return NewRequest(policy, request, since, loss).Count(s, subject, OfStep(step))
}

// OfStep selects the Approvals that answer a step.
func OfStep(step string) func(*v1alpha1.Approval) bool {
	return func(a *v1alpha1.Approval) bool {
		return a.Spec.Step == step || a.Spec.Step == "" && step != snapshot.StepResume
	}
}

func NewRequest(policy v1alpha1.ApprovalPolicy, spec *v1alpha1.RecoveryRunSpec, since time.Time, loss *v1alpha1.LossEstimate) request {
	return request{approval.Request{
		Policy: policy, IsRequester: spec.OrderedBy, Since: since, Subject: "run", Answers: "approvals",
		WhyInsufficient: func(a *v1alpha1.Approval) string { return whyLossNotAccepted(a.Spec.AcceptLoss, loss) },
	}}
}

// request is a run's request for approval.
type request struct{ approval.Request }

// Count counts the subject's approvals that the filter selects.
func (q request) Count(s *snapshot.Snapshot, subject string, answers func(*v1alpha1.Approval) bool) Approved {
	return q.Request.Count(s.Index().Approvals[subject], s.Now, answers)
}

func whyLossNotAccepted(accepted *v1alpha1.AcceptedLoss, loss *v1alpha1.LossEstimate) string {
	switch {
	case loss.AcceptedBy(accepted):
		return ""
	case accepted != nil && accepted.Seconds >= loss.Seconds:
		return "the amount of data loss is unknown, and the approval does not accept that. To accept it, use tripodctl approve --accept-loss unknown"
	}
	return "the approval does not accept the possible loss of recent writes (--accept-loss), which is " + snapshot.DescribeLoss(loss)
}
