package failover

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// consent puts each approver's word into the evidence, with the loss that they were shown.
// to says what they have approved.
func (j *journal) consent(approved Approved, to string, loss *v1alpha1.LossEstimate) {
	for _, by := range approved.By {
		j.note(NoteApproval, by, fmt.Sprintf("%s; %s; %s", to, acceptance(loss), approved.commentOf(by)), 0)
	}
}

// dissent puts a rejection into the evidence. It is no NoteApproval: those name the approvers.
func (j *journal) dissent(approved Approved) {
	j.note(NoteDecision, approved.Rejected, "rejected; "+approved.commentOf(approved.Rejected), 0)
}

// acceptance says in words which loss an approval has accepted.
func acceptance(loss *v1alpha1.LossEstimate) string {
	if loss == nil || !loss.Possible {
		return "no loss was shown"
	}
	text := "accepts the loss that was shown: " + extent(loss)
	if loss.Bytes > 0 {
		text += fmt.Sprintf(", %d bytes of log", loss.Bytes)
	}
	if loss.Message != "" {
		text += " (" + loss.Message + ")"
	}
	return text
}

// commentOf quotes, so that a person's text cannot pass for the engine's.
func (a Approved) commentOf(person string) string {
	if a.Comments[person] == "" {
		return "no comment"
	}
	return fmt.Sprintf("comment: %q", a.Comments[person])
}

// voices are the approvers with their comments, in one line.
func (a Approved) voices() string {
	voices := make([]string, len(a.By))
	for i, by := range a.By {
		voices[i] = fmt.Sprintf("%s (%s)", by, a.commentOf(by))
	}
	return strings.Join(voices, ", ")
}
