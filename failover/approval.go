package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Approved is the judgement on the approvals of a run.
type Approved struct {
	Enough   bool
	Rejected string   // by whom, or empty
	By       []string // who counts
	// Comments are those of the answers that count, by person. A rejection's comes before an approval's.
	Comments map[string]string
	// Missing says what is still needed and why others do not count.
	Missing string
	// Discounted are the answers that do not count, each with its person and the reason.
	Discounted []string
}

// CountApprovals judges the approvals of subject (a run, or a dataset's copy to
// be discarded) for step. The approver is who the server stamped. The requester
// counts only to withdraw the request. An approval does not count that is older than
// the policy's expiry, was made before since, or accepts less loss than was shown.
func CountApprovals(s *Snapshot, policy v1alpha1.ApprovalPolicy, subject, step string, order *v1alpha1.RecoveryRunSpec, since time.Time, loss *v1alpha1.LossEstimate) Approved {
	return approvalsOf(policy, order, since, loss).count(s, subject, func(a *v1alpha1.Approval) bool {
		return a.Spec.Step == step || a.Spec.Step == "" && step != stepResume
	})
}

func approvalsOf(policy v1alpha1.ApprovalPolicy, order *v1alpha1.RecoveryRunSpec, since time.Time, loss *v1alpha1.LossEstimate) question {
	return question{policy: policy, order: order, since: since, loss: loss, required: int(max(1, policy.Required)), noun: "approvals"}
}

// question is what people are asked.
type question struct {
	policy   v1alpha1.ApprovalPolicy
	order    *v1alpha1.RecoveryRunSpec
	since    time.Time
	loss     *v1alpha1.LossEstimate
	required int
	noun     string // what their answers are called
}

// count judges the answers among what was said of subject.
func (q question) count(s *Snapshot, subject string, answers func(*v1alpha1.Approval) bool) Approved {
	out := Approved{Comments: map[string]string{}}
	for _, a := range s.indexed().approvals[subject] {
		if !answers(a) {
			continue
		}
		if why := q.discount(s, a); why != "" {
			out.Missing += fmt.Sprintf("%s does not count: %s; ", a.Name, why)
			out.Discounted = append(out.Discounted, fmt.Sprintf("the word of %s does not count: %s", a.Spec.Approver, why))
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

// discount says why an answer does not count.
func (q question) discount(s *Snapshot, a *v1alpha1.Approval) string {
	expire := time.Duration(q.policy.ExpireSeconds) * time.Second
	if expire <= 0 {
		expire = 15 * time.Minute
	}
	made := a.CreationTimestamp.Time
	switch {
	case a.Spec.Approver == "":
		return "the server stamped no approver"
	case q.order.OrderedBy(a.Spec.Approver) && a.Spec.Decision != v1alpha1.DecisionReject:
		return "the requester cannot approve"
	case s.Now.Sub(made) > expire:
		return "it has expired"
	case made.Before(q.since.Truncate(time.Second)):
		return "it was made before the question was asked"
	case len(q.policy.Groups) > 0 && !intersects(q.policy.Groups, a.Spec.ApproverGroups) && !q.order.OrderedBy(a.Spec.Approver):
		return fmt.Sprintf("%s is in none of the groups %v", a.Spec.Approver, q.policy.Groups)
	case a.Spec.Decision == v1alpha1.DecisionApprove && !q.loss.AcceptedBy(a.Spec.AcceptLoss):
		if accepted := a.Spec.AcceptLoss; accepted != nil && accepted.Seconds >= q.loss.Seconds {
			return "it does not say that the loss may be unknown: tripodctl approve --accept-loss unknown"
		}
		return "it does not accept the possible loss: " + extent(q.loss)
	}
	return ""
}

func intersects(a, b []string) bool {
	return slices.ContainsFunc(a, func(v string) bool { return slices.Contains(b, v) })
}

// policyOf is the rule by which a run's approvals are counted.
func (s planner) policyOf(run *v1alpha1.RecoveryRun) v1alpha1.ApprovalPolicy {
	return run.ApprovalPolicy(s.planOf(run))
}

// keepPolicy journals, once, who requested the run and why, its plan, and the rule for its
// approvals: that of its parent, or of its plan as the plan is now.
func (x *step) keepPolicy() {
	run := x.was.Run
	if x.status().Approvals != nil || run.Spec.Plan+run.Spec.Requester+run.Spec.Reason == "" {
		return
	}
	policy := x.planning().policyOf(run)
	if parent := x.run(run.Spec.Parent); parent != nil && !run.Spec.ForPlan() { // a called plan keeps its own rule
		policy = x.planning().policyOf(parent)
	}
	x.status().Approvals = (*v1alpha1.RunApprovals)(policy.DeepCopy())
	text := "ordered by " + cmp.Or(run.Spec.Requester, "the hub")
	if run.Spec.Impersonator != "" {
		text = fmt.Sprintf("ordered by %s in the name of %s", run.Spec.Impersonator, run.Spec.Requester)
	}
	text += fmt.Sprintf("; approvals required for a question: %d", max(1, policy.Required))
	if len(policy.Groups) > 0 {
		text += ", of the groups " + strings.Join(policy.Groups, ", ")
	}
	if len(policy.ServiceAccounts) > 0 {
		text += "; service accounts that count: " + strings.Join(policy.ServiceAccounts, ", ")
	}
	x.note(NoteObservation, run.Name, text, 0)
	if run.Spec.ChangeNumber != "" {
		x.note(NoteObservation, run.Name, "change number: "+run.Spec.ChangeNumber, 0)
	}
	if run.Spec.Reason != "" {
		x.note(NoteObservation, run.Name, "reason: "+run.Spec.Reason, 0)
	}
	if run.Spec.Override == v1alpha1.OverrideBreakGlass {
		x.note(NoteDecision, run.Spec.Requester, "break-glass: mandatory plans do not apply to this run", 0)
	}
	x.keepPlan()
}
