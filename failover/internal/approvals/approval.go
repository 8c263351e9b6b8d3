// Package approvals counts approvals and attestations.
package approvals

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Approved is the result of counting a run's approvals.
type Approved struct {
	Enough   bool
	Rejected string   // the user who rejected, or empty
	By       []string // the approvers who count
	// Comments holds the comment of each user who counts. A rejection's comment replaces an approval's.
	Comments map[string]string
	// Missing describes what is still required, and why other approvals do not count.
	Missing string
	// Discounted lists the ignored approvals, each with its user and the reason.
	Discounted []string
}

// CountApprovals counts the approvals of a subject (a run, or a replica to be discarded) for a step. The
// approver is the identity that the API server recorded. The requester can only withdraw the request. An
// approval is ignored if it has expired, was given before since, or accepts less data loss than was shown.
func CountApprovals(s *snapshot.Snapshot, policy v1alpha1.ApprovalPolicy, subject, step string, request *v1alpha1.RecoveryRunSpec,
	since time.Time, loss *v1alpha1.LossEstimate) Approved {
	return NewRequest(policy, request, since, loss).Count(s, subject, func(a *v1alpha1.Approval) bool {
		return a.Spec.Step == step || a.Spec.Step == "" && step != snapshot.StepResume
	})
}

func NewRequest(policy v1alpha1.ApprovalPolicy, order *v1alpha1.RecoveryRunSpec, since time.Time, loss *v1alpha1.LossEstimate) request {
	return request{policy: policy, spec: order, since: since, loss: loss, required: int(max(1, policy.Required)), noun: "approvals"}
}

// request is a request for approval, with the rules for counting the answers.
type request struct {
	policy   v1alpha1.ApprovalPolicy
	spec     *v1alpha1.RecoveryRunSpec
	since    time.Time
	loss     *v1alpha1.LossEstimate
	required int
	noun     string // what messages call the answers
}

// Count counts the subject's approvals that the filter selects.
func (q request) Count(s *snapshot.Snapshot, subject string, answers func(*v1alpha1.Approval) bool) Approved {
	out := Approved{Comments: map[string]string{}}
	for _, a := range s.Index().Approvals[subject] {
		if !answers(a) {
			continue
		}
		if why := q.whyIgnored(s, a); why != "" {
			out.Missing += fmt.Sprintf("approval %s does not count, because %s; ", a.Name, why)
			user := cmp.Or(a.Spec.Approver, "(unknown)")
			out.Discounted = append(out.Discounted, fmt.Sprintf("the decision of user %s does not count, because %s", user, why))
			continue
		}
		if a.Spec.Decision == v1alpha1.DecisionReject {
			out.Rejected, out.Comments[a.Spec.Approver] = a.Spec.Approver, a.Spec.Comment
			continue
		}
		out.Comments[a.Spec.Approver] = cmp.Or(out.Comments[a.Spec.Approver], a.Spec.Comment)
		if !slices.Contains(out.By, a.Spec.Approver) {
			out.By = append(out.By, a.Spec.Approver)
		}
	}
	slices.Sort(out.By)
	out.Enough = len(out.By) >= q.required && out.Rejected == ""
	if !out.Enough {
		out.Missing += fmt.Sprintf("%d of %d %s", len(out.By), q.required, q.noun)
	}
	return out
}

// whyIgnored explains why an approval is ignored, or is empty.
func (q request) whyIgnored(s *snapshot.Snapshot, a *v1alpha1.Approval) string {
	expire := time.Duration(q.policy.ExpireSeconds) * time.Second
	if expire <= 0 {
		expire = 15 * time.Minute
	}
	made := a.CreationTimestamp.Time
	switch {
	case a.Spec.Approver == "":
		return "the API server did not record who created the Approval"
	case q.spec.OrderedBy(a.Spec.Approver) && a.Spec.Decision != v1alpha1.DecisionReject:
		return "the requester cannot approve their own run"
	case s.Now.Sub(made) > expire:
		return "the approval has expired"
	case made.Before(q.since.Truncate(time.Second)):
		return "the approval was created before the run asked for an approval"
	case len(q.policy.Groups) > 0 && !intersects(q.policy.Groups, a.Spec.ApproverGroups) && !q.spec.OrderedBy(a.Spec.Approver):
		return fmt.Sprintf("user %s is in none of the groups that may approve: %v", a.Spec.Approver, q.policy.Groups)
	case a.Spec.Decision == v1alpha1.DecisionApprove && !q.loss.AcceptedBy(a.Spec.AcceptLoss):
		if accepted := a.Spec.AcceptLoss; accepted != nil && accepted.Seconds >= q.loss.Seconds {
			return "the amount of data loss is unknown, and the approval does not accept that. To accept it, use tripodctl approve --accept-loss unknown"
		}
		return "the approval does not accept the possible loss of recent writes (--accept-loss), which is " + snapshot.DescribeLoss(q.loss)
	}
	return ""
}

func intersects(a, b []string) bool {
	return slices.ContainsFunc(a, func(v string) bool { return slices.Contains(b, v) })
}
