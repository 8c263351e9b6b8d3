package runstate

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// NoteApprovals adds each approval to the evidence, with the data loss that the approver saw. to describes what
// was approved.
func (j *Journal) NoteApprovals(approved approvals.Approved, to string, loss *v1alpha1.LossEstimate) {
	for _, by := range approved.By {
		j.Note(snapshot.NoteApproval, by, fmt.Sprintf("%s; %s; %s", to, approvals.DescribeAcceptance(loss), approved.CommentOf(by)), 0)
	}
}

// NoteRejection adds a rejection to the evidence. It does not use NoteApproval, because those notes name the
// approvers.
func (j *Journal) NoteRejection(approved approvals.Approved) {
	j.Note(snapshot.NoteDecision, approved.Rejected, "the user rejected the run; "+approved.CommentOf(approved.Rejected), 0)
}
