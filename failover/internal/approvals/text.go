package approvals

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DescribeAcceptance describes the data loss that an approval accepted.
func DescribeAcceptance(loss *v1alpha1.LossEstimate) string {
	if loss == nil || !loss.Possible {
		return "the request showed no risk of data loss"
	}
	text := "the approver accepts the possible loss of recent writes, shown as " + snapshot.DescribeLoss(loss)
	if loss.Bytes > 0 {
		text += fmt.Sprintf(", %d bytes of WAL or binlog", loss.Bytes)
	}
	if loss.Message != "" {
		text += ". The warning was: " + loss.Message
	}
	return text
}

// CommentOf quotes the comment, so that a user's text cannot be mistaken for the engine's.
func (a Approved) CommentOf(user string) string {
	if a.Comments[user] == "" {
		return "no comment"
	}
	return fmt.Sprintf("comment: %q", a.Comments[user])
}

// Describe lists the approvers with their comments in one line.
func (a Approved) Describe() string {
	approvers := make([]string, len(a.By))
	for i, by := range a.By {
		approvers[i] = fmt.Sprintf("%s (%s)", by, a.CommentOf(by))
	}
	return strings.Join(approvers, ", ")
}
