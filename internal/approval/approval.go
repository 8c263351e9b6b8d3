// Package approval counts the Approvals of recovery runs and release orders. It is pure.
package approval

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const defaultExpiry = 15 * time.Minute

// Request is a request for approval, with the rules for counting the answers.
type Request struct {
	Policy v1alpha1.ApprovalPolicy
	// IsRequester identifies the users who may reject the request, but cannot approve it.
	IsRequester func(user string) bool
	// Since is when the request was made.
	Since time.Time
	// Subject and Answers are the nouns for messages, such as "run" and "approvals".
	Subject, Answers string
	// WhyInsufficient returns a further reason to ignore an approval, or an empty string. Optional.
	WhyInsufficient func(*v1alpha1.Approval) string
}

// Result is the result of counting.
type Result struct {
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

// Count counts the approvals that the filter selects. Each user counts once.
func (q Request) Count(approvals []*v1alpha1.Approval, now time.Time, answers func(*v1alpha1.Approval) bool) Result {
	out, required := Result{Comments: map[string]string{}}, int(max(1, q.Policy.Required))
	for _, a := range approvals {
		if !answers(a) {
			continue
		}
		if why := q.whyIgnored(a, now); why != "" {
			out.Missing += fmt.Sprintf("approval %s does not count, because %s; ", a.Name, why)
			user := cmp.Or(a.Spec.Approver, "(unknown)")
			out.Discounted = append(out.Discounted, fmt.Sprintf("the decision of user %s does not count, because %s", user, why))
			continue
		}
		if a.Spec.Decision == v1alpha1.DecisionReject {
			if out.Comments[a.Spec.Approver] = a.Spec.Comment; out.Rejected == "" || !q.IsRequester(a.Spec.Approver) {
				out.Rejected = a.Spec.Approver // An approver's rejection takes precedence over the requester's.
			}
			continue
		}
		out.Comments[a.Spec.Approver] = cmp.Or(out.Comments[a.Spec.Approver], a.Spec.Comment)
		if !slices.Contains(out.By, a.Spec.Approver) {
			out.By = append(out.By, a.Spec.Approver)
		}
	}
	slices.Sort(out.By)
	out.Enough = len(out.By) >= required && out.Rejected == ""
	if !out.Enough {
		out.Missing += fmt.Sprintf("%d of %d %s", len(out.By), required, q.Answers)
	}
	return out
}

// whyIgnored explains why an approval is ignored, or is empty.
func (q Request) whyIgnored(a *v1alpha1.Approval, now time.Time) string {
	expiry := cmp.Or(time.Duration(max(0, q.Policy.ExpireSeconds))*time.Second, defaultExpiry)
	created, isRequester := a.CreationTimestamp.Time, q.IsRequester(a.Spec.Approver)
	switch {
	case a.Spec.Approver == "":
		return "the API server did not record who created the Approval"
	case isRequester && a.Spec.Decision != v1alpha1.DecisionReject:
		return "the requester cannot approve their own " + q.Subject
	case now.Sub(created) > expiry:
		return "the approval has expired"
	case created.Before(q.Since.Truncate(time.Second)):
		return "the approval was created before the " + q.Subject + " asked for an approval"
	case len(q.Policy.Groups) > 0 && !sets.New(q.Policy.Groups...).HasAny(a.Spec.ApproverGroups...) && !isRequester:
		return fmt.Sprintf("user %s is in none of the groups that may approve: %v", a.Spec.Approver, q.Policy.Groups)
	case a.Spec.Decision == v1alpha1.DecisionApprove && q.WhyInsufficient != nil:
		return q.WhyInsufficient(a)
	}
	return ""
}

// CommentOf quotes the comment, so that a user's text cannot be mistaken for the hub's.
func (r Result) CommentOf(user string) string {
	if r.Comments[user] == "" {
		return "no comment"
	}
	return fmt.Sprintf("comment: %q", r.Comments[user])
}

// Describe lists the approvers with their comments in one line.
func (r Result) Describe() string {
	approvers := make([]string, len(r.By))
	for i, by := range r.By {
		approvers[i] = fmt.Sprintf("%s (%s)", by, r.CommentOf(by))
	}
	return strings.Join(approvers, ", ")
}
