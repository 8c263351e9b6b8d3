package cells

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// activities describes the phases in a run's message. Each text follows the move's name.
var activities = map[v1alpha1.SlotMovePhase]string{
	v1alpha1.SlotsPending:   "is waiting to start",
	v1alpha1.SlotsChecking:  "is checking both databases",
	v1alpha1.SlotsPreparing: "is first deleting any outdated copy of those rows from the destination",
	v1alpha1.SlotsCopying:   "is in its copy phase",
	v1alpha1.SlotsComparing: "is verifying the copied rows",
	v1alpha1.SlotsFollowing: "has verified the copied rows, and is replicating new writes",
	v1alpha1.SlotsClosing:   "is pausing writes to those rows until all replicas have caught up",
	v1alpha1.SlotsOpening:   "is enabling writes at the destination, and can no longer be rolled back",
	v1alpha1.SlotsMoved:     "is complete",
	v1alpha1.SlotsReturning: "is being rolled back",
	v1alpha1.SlotsReturned:  "was rolled back",
}

// recorder is one step of a run that moves slots.
type recorder struct{ *runstate.Step }

// NextRun advances a run with the action MoveSlots. It copies the committed move of the KeySpace, and collects approvals.
func NextRun(c *runstate.Case) *runstate.Step {
	x, run := recorder{runstate.NewStep(c)}, c.Committed.Run
	k := c.KeySpaceOf(run)
	if k == nil {
		x.Abort(snapshot.ReasonNothingToDo, fmt.Sprintf("KeySpace %s/%s does not exist. "+
			"Create the KeySpace, and then start another run. If this run has paused writes, they stay paused until the KeySpace exists",
			run.Spec.Application.Namespace, run.Spec.Slots.KeySpace))
		return x.Step
	}
	switch m, stop, reading := k.Status.Move, abortRequest(c), mustReadMap(c.Snapshot, k) || isBeingRemoved(k); {
	case !reading && m != nil && m.Run == run.Name && m.RunUID == run.UID && int(m.Index) == currentMove(&run.Status):
		x.record(m)
	case stop != nil:
		x.abort(stop.Reason, stop.Message)
	case reading:
		if x.InPhase(v1alpha1.RunPending) {
			x.Enter(v1alpha1.RunPreflight)
		}
		x.Wait(reasonReadingSlotMap, fmt.Sprintf("the run waits until every cell has reported its keys. See tripodctl cells %s", snapshot.Key(k)))
	case len(run.Status.SlotMoves) == 0:
		x.start(k)
	case k.Status.Migration != nil && m == nil && x.InPhase(v1alpha1.RunMoving):
		x.Wait(reasonMigrating, fmt.Sprintf("the next move waits until ReleaseOrder %s has migrated every cell", k.Status.Migration.Order))
	}
	return x.Step
}

// abortRequest describes a user's abort or rejection, or is nil.
func abortRequest(c *runstate.Case) *snapshot.Refusal {
	if by := c.AbortedBy(); by != "" {
		return &snapshot.Refusal{Reason: snapshot.ReasonAborted, Message: "the run was aborted by " + by}
	}
	if c.Committed.Run.Status.Phase == v1alpha1.RunAwaitingApproval {
		if answers := runstate.CountApprovals(c, nil); answers.Rejected != "" {
			return &snapshot.Refusal{Reason: snapshot.ReasonRejected,
				Message: fmt.Sprintf("the run was rejected by %s (%s)", answers.Rejected, answers.CommentOf(answers.Rejected))}
		}
	}
	return nil
}

// needsApproval is also true for an outdated copy of a run that has not recorded its policy yet.
func needsApproval(st *v1alpha1.RecoveryRunStatus) bool {
	return st.Approvals == nil || st.Approvals.Required > 0 && st.Timeline.ApprovedAt == nil
}

func (x recorder) start(k *v1alpha1.KeySpace) {
	run, st := x.Committed.Run, x.Status()
	for _, other := range x.Index().SlotRuns {
		if other != run && run.Spec.Rivals(&other.Spec) && (len(other.Status.SlotMoves) > 0 || outages.ByArrival(other, run) < 0) {
			x.Abort(run.Spec.RefusedFor(other))
			return
		}
	}
	if invalid := keyspaces.ValidateMoves(k, run.Spec.Slots.Moves...); invalid != nil {
		x.abort(reasonInvalidMove, invalid.Detail)
		return
	}
	x.RecordRequest()
	st.Approvals, st.Timeline.DetectedAt = &v1alpha1.RunApprovals{}, x.Timestamp()
	if policy := k.Spec.Approvals; policy != nil {
		st.Approvals = (*v1alpha1.RunApprovals)(policy.DeepCopy())
		st.Approvals.Required = max(1, policy.Required)
	}
	for i, move := range run.Spec.Slots.Moves {
		st.SlotMoves = append(st.SlotMoves, v1alpha1.SlotMoveStatus{SlotMove: move, Run: run.Name, RunUID: run.UID, Index: int32(i), Phase: v1alpha1.SlotsPending})
	}
	x.Enter(v1alpha1.RunMoving)
	x.Wait("", describe(&st.SlotMoves[0]))
}

func (x recorder) record(m *v1alpha1.SlotMoveStatus) {
	st := x.Status()
	x.noteChanges(&st.SlotMoves[m.Index], m)
	st.SlotMoves[m.Index] = *m.DeepCopy()
	if m.ClosedAt != nil && m.OpenedAt != nil {
		if pause := max(0, m.OpenedAt.Sub(m.ClosedAt.Time)); st.Measured == nil || pause > snapshot.ParseSeconds(st.Measured.PauseSeconds) {
			st.Measured = &v1alpha1.Measured{PauseSeconds: snapshot.FormatSeconds(pause)}
			st.Timeline.ClosingAt, st.Timeline.OpenedAt = m.ClosedAt.DeepCopy(), m.OpenedAt.DeepCopy()
		}
	}
	switch {
	case m.Phase == v1alpha1.SlotsReturned:
		x.abort(m.Reason, fmt.Sprintf("%s was rolled back. Cause: %s", moveName(m), m.Message))
	case currentMove(st) < 0:
		x.Complete()
		x.Wait("", cmp.Or(m.Message, "all rows have moved to their new cells"))
	case needsApproval(st) && (m.Phase == v1alpha1.SlotsFollowing || x.InPhase(v1alpha1.RunAwaitingApproval)):
		x.awaitApproval(m)
	case needsApproval(st) || m.Reason != snapshot.ReasonApproval: // otherwise the KeySpace has not seen the approval yet
		x.Wait(m.Reason, describe(m))
	}
}

// awaitApproval asks once for all moves of the run.
func (x recorder) awaitApproval(m *v1alpha1.SlotMoveStatus) {
	st := x.Status()
	if !x.InPhase(v1alpha1.RunAwaitingApproval) {
		x.Enter(v1alpha1.RunAwaitingApproval)
		x.Begin(snapshot.StepApprove, "", "")
		st.Timeline.AwaitingSince = x.Timestamp()
	} else if approved := runstate.CountApprovals(x.Case, nil); approved.Enough {
		x.NoteApprovals(approved, "approved", nil)
		x.Finish(snapshot.StepApprove, "", "", "approved by "+strings.Join(approved.By, ", "))
		x.Enter(v1alpha1.RunMoving)
		st.Timeline.ApprovedAt = x.Timestamp()
		return
	}
	message := fmt.Sprintf("moving key slots %s from cell %s to %s needs approval, because writes to their rows will be blocked for up to %v",
		m.Slots, m.From, m.To, x.Committed.Run.Spec.PauseLimit())
	if len(st.SlotMoves) > 1 {
		message += fmt.Sprintf(". The approval covers all %d moves of this run", len(st.SlotMoves))
	}
	x.Wait(snapshot.ReasonApproval, message)
}

func (x recorder) abort(reason, message string) {
	st := x.Status()
	if moved := currentMove(st); moved > 0 {
		message += fmt.Sprintf(". The completed moves (%d of %d) stay in effect", moved, len(st.SlotMoves))
	}
	if step := snapshot.FindStep(st, snapshot.StepApprove, ""); step != nil && step.State == v1alpha1.StepRunning {
		step.State, step.FinishedAt = v1alpha1.StepAbandoned, x.Timestamp()
	}
	x.Abort(reason, message)
}

// noteChanges adds the proofs to the evidence, even if the run has missed the phases that produced them.
func (x recorder) noteChanges(was, m *v1alpha1.SlotMoveStatus) {
	note := func(kind snapshot.NoteKind, cell, text string) {
		x.Note(kind, x.Committed.Run.Spec.Application.Namespace+"/"+cell, text, 0)
	}
	if m.Digest != "" && m.Digest != was.Digest {
		note(snapshot.NoteResult, m.To, fmt.Sprintf("the copy is verified: cells %s and %s have the same %d rows of key slots %s, with digest %s",
			m.From, m.To, m.Rows, m.Slots, m.Digest))
	}
	if m.SourcePosition != "" && was.SourcePosition == "" {
		note(snapshot.NoteResult, m.From, fmt.Sprintf("every replica of the source cell %s refuses writes to key slots %s, as of WAL position %s",
			m.From, m.Slots, m.SourcePosition))
		note(snapshot.NoteResult, m.To, fmt.Sprintf("every replica of the target cell %s has all writes to key slots %s, as of WAL position %s",
			m.To, m.Slots, m.TargetPosition))
	}
	if m.Phase != was.Phase {
		note(snapshot.NoteDecision, m.From, describe(m))
	}
}

func describe(m *v1alpha1.SlotMoveStatus) string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s; %s", moveName(m), activities[m.Phase], m.Message), "; ")
}

func moveName(m *v1alpha1.SlotMoveStatus) string {
	return fmt.Sprintf("the move of rows (key slots %s) from cell %s to %s", m.Slots, m.From, m.To)
}
