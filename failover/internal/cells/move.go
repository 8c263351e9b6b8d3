package cells

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// mover is one step of a KeySpace's move. A step changes the phase at most once.
type mover struct {
	*reconciler
	// move belongs to the next status.
	move           *v1alpha1.SlotMoveStatus
	slots          slots.Set
	source, target *cell
	// run is nil if it has ended or was deleted.
	run *v1alpha1.RecoveryRun
}

func (x *reconciler) mover() mover {
	m := x.next.Status.Move
	run := x.FindRun(m.Run)
	if run != nil && (run.UID != m.RunUID || run.Status.Phase.Finished()) {
		run = nil
	}
	return mover{reconciler: x, move: m, slots: parse(m.Slots), source: x.cell(m.From), target: x.cell(m.To), run: run}
}

// advanceMove advances the current move, or starts the next one that a run has committed.
func (x *reconciler) advanceMove() {
	if x.committed.Status.Move != nil {
		x.mover().advance()
		return
	}
	if x.next.Status.Migration != nil {
		return
	}
	for _, run := range x.Index().SlotRuns {
		i := currentMove(&run.Status)
		if i < 0 || x.KeySpaceOf(run) != x.committed {
			continue
		}
		x.next.Status.Move = run.Status.SlotMoves[i].DeepCopy()
		x.newEpoch()
		if m := x.mover(); m.move.Phase == v1alpha1.SlotsPending {
			m.enter(v1alpha1.SlotsChecking)
		} else {
			m.resolve(x.slotMap) // the KeySpace was re-created during this move
		}
		return
	}
}

// currentMove returns the index of a run's first move that is not complete, or -1.
func currentMove(st *v1alpha1.RecoveryRunStatus) int {
	return slices.IndexFunc(st.SlotMoves, func(m v1alpha1.SlotMoveStatus) bool { return m.Phase != v1alpha1.SlotsMoved })
}

func (x mover) advance() {
	switch m, stop := x.move, x.stopRequest(); {
	case m.Phase == v1alpha1.SlotsMoved || m.Phase == v1alpha1.SlotsReturned:
		if x.run == nil || currentMove(&x.run.Status) > int(m.Index) {
			x.next.Status.Move = nil
		}
	case m.Phase == v1alpha1.SlotsOpening:
		x.awaitOpen(x.target, v1alpha1.SlotsMoved)
	case m.Phase == v1alpha1.SlotsReturning:
		x.awaitOpen(x.source, v1alpha1.SlotsReturned)
	case stop != nil:
		x.rollBack(stop.Reason, stop.Message)
	case m.Phase == v1alpha1.SlotsChecking:
		x.check()
	case !x.source.hasPrimaryOf(m.SourceEpoch):
		x.primaryChanged(x.source)
	case !x.target.hasPrimaryOf(m.TargetEpoch):
		x.primaryChanged(x.target)
	case m.Phase == v1alpha1.SlotsPreparing:
		x.prepare()
	case m.Phase == v1alpha1.SlotsCopying:
		x.copyRows()
	case m.Phase == v1alpha1.SlotsComparing:
		x.compare()
	case m.Phase == v1alpha1.SlotsFollowing:
		x.follow()
	case m.Phase == v1alpha1.SlotsClosing:
		x.closeSlots()
	}
}

// stopRequest explains why the move is no longer wanted, or is nil.
func (x mover) stopRequest() *snapshot.Refusal {
	if x.run == nil {
		return &snapshot.Refusal{Reason: snapshot.ReasonAborted, Message: fmt.Sprintf("run %s, which requested this move of rows, is no longer active", x.move.Run)}
	}
	return abortRequest(runstate.NewCase(x.Snapshot, x.detection, runstate.State{Run: x.run}))
}

func (x mover) enter(phase v1alpha1.SlotMovePhase) {
	x.move.Phase, x.move.Reason, x.move.Message, x.move.Since = phase, "", "", new(metav1.NewMicroTime(x.Now))
}

// exceeds is true if the phase has lasted longer than a limit, or if the wall clock has run backwards by as much.
func (x mover) exceeds(limit time.Duration) bool { return x.Now.Sub(x.move.Since.Time).Abs() > limit }

// allDone is true if every call has succeeded. It reports what the move waits for, and rolls it back after a refusal.
func (x mover) allDone(calls ...call) bool {
	x.move.Reason, x.move.Message = "", ""
	for _, a := range calls {
		if a.Outcome == cellcommand.Refused {
			x.rollBack(snapshot.ReasonRefused, fmt.Sprintf("cell %s refused to continue: %s", a.cell.name, a.problem()))
			return false
		}
		if !a.done() && len(a.Problems) > 0 {
			x.move.Message = cmp.Or(x.move.Message, fmt.Sprintf("in cell %s, %s", a.cell.name, a.problem()))
		}
	}
	return !slices.ContainsFunc(calls, func(a call) bool { return !a.done() })
}

// primaryChanged gives up an attempt, because a new primary lacks the replication slot and may lack copied writes.
func (x mover) primaryChanged(c *cell) {
	why := fmt.Sprintf("the primary of cell %s changed or became unavailable", c.name)
	if x.move.Phase == v1alpha1.SlotsClosing {
		x.rollBack(reasonCellNotReady, why)
		return
	}
	x.restart(why)
}

func (x mover) restart(why string) {
	x.newEpoch()
	x.enter(v1alpha1.SlotsChecking)
	x.move.Message, x.move.CopiedRows, x.move.LagBytes, x.move.Digest = "the copy starts again, because "+why, 0, 0, ""
}

// rollBack must not be called once Opening is committed. Its new epoch makes both cells drop their replication objects.
func (x mover) rollBack(reason, message string) {
	x.newEpoch()
	if x.move.Attempt > 0 {
		x.scheduleCleanup(x.move.To, x.slots, 0)
	}
	if x.move.Phase == v1alpha1.SlotsClosing {
		x.assign(x.slots, x.move.From, "")
		x.enter(v1alpha1.SlotsReturning)
	} else {
		x.enter(v1alpha1.SlotsReturned)
	}
	x.move.Reason, x.move.Message = reason, message
}

// resolve ends an interrupted move according to a map that was read from the databases, and has no closed slots.
func (x mover) resolve(adopted slots.Map) {
	if len(x.slots.Without(adopted.OwnedBy(x.move.To))) == 0 {
		x.enter(v1alpha1.SlotsOpening)
		return
	}
	x.enter(v1alpha1.SlotsReturning)
	x.move.Reason, x.move.Message = reasonReadingSlotMap, "the hub was restored or the KeySpace was re-created during the move"
}
