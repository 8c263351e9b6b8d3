// Package cells assigns the slots of a KeySpace, keeps the database of each cell in sync with that map, and moves slots
// between cells. The KeySpace's status is authoritative, and a run only records. See docs/decisions/0047-cells.md.
package cells

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// Reasons of a KeySpace's Ready condition, and of a move that waits or is rolled back.
const (
	reasonCellsReady     = "CellsReady"
	reasonCellNotReady   = "CellNotReady"
	reasonReadingSlotMap = "ReadingSlotMap"
	reasonRoutingInvalid = "RoutingInvalid"
	reasonInvalidMove    = "InvalidMove"
	reasonIncompatible   = "IncompatibleCells"
	reasonRowsDiffer     = "RowsDiffer"
	reasonReplicationLag = "ReplicationLag"
	reasonMigrating      = "MigrationInProgress"
)

// reconciler is one turn of one KeySpace. Commands are built from committed alone, and decisions are written to next.
type reconciler struct {
	*snapshot.Snapshot
	detection       detection.Detection
	committed, next *v1alpha1.KeySpace
	// slotMap is the committed map.
	slotMap  slots.Map
	layout   cellcommand.Layout
	cells    []*cell
	commands []snapshot.Command
	// floors holds the highest value of each managed sequence that a cell has reported.
	floors map[string]int64
	// refusedAt is the highest epoch of a database that has refused a command as stale.
	refusedAt int64
}

// Reconcile returns the next state of a KeySpace, and the commands that its committed state justifies. The result has
// its own status, and shares everything else with k.
func Reconcile(s *snapshot.Snapshot, det detection.Detection, k *v1alpha1.KeySpace) (*v1alpha1.KeySpace, []snapshot.Command) {
	next := *k
	next.Status = *k.Status.DeepCopy()
	x := &reconciler{Snapshot: s, detection: det, committed: k, next: &next, slotMap: keyspaces.Map(k), layout: keyspaces.Layout(k)}
	x.findCells()
	switch {
	case isBeingRemoved(k):
		x.removeCheck()
	case mustReadMap(s, k):
		x.readMap()
	default:
		x.syncCells()
		x.maintainCells()
		x.reserveForMigration()
		x.cleanUp()
		if k.Status.Move != nil || !x.appendPins() {
			x.advanceMove()
		}
		if k.Status.ObservedGeneration != k.Generation {
			x.newEpoch() // databases must refuse late commands that list the previous tables
		}
		x.reportReadiness()
		x.reportFindings()
	}
	if x.refusedAt > k.Status.Epoch {
		next.Status = *k.Status.DeepCopy()
		x.beginFence(x.refusedAt)
	}
	x.reportLosses()
	x.reportCells()
	next.Status.ObservedGeneration = k.Generation
	return &next, x.commands
}

// Moving is true for a KeySpace that brief turns must not skip.
func Moving(s *snapshot.Snapshot, k *v1alpha1.KeySpace) bool {
	return k.Status.Move != nil || slices.ContainsFunc(s.Index().SlotRuns, func(r *v1alpha1.RecoveryRun) bool { return s.KeySpaceOf(r) == k })
}

// newEpoch advances the epoch, at most once in a turn.
func (x *reconciler) newEpoch() int64 {
	x.next.Status.Epoch = x.committed.Status.Epoch + 1
	return x.next.Status.Epoch
}

// assign gives slots to a cell at a new epoch. They are closed if movingTo is set.
func (x *reconciler) assign(set slots.Set, owner, movingTo string) {
	keyspaces.SetMap(x.next, keyspaces.Map(x.next).Merge(slots.Assign(set, slots.Range{Cell: owner, MovingTo: movingTo, Epoch: x.newEpoch()})))
}

// appendPins gives each new pinned key a slot in the cell that has its rows. It returns false if there is no such key.
func (x *reconciler) appendPins() (appended bool) {
	st, scheme := &x.next.Status, keyspaces.Scheme(x.committed).Unpinned()
	for _, pin := range x.committed.Spec.PinnedKeys {
		if slices.Contains(st.PinnedKeys, pin.Key) {
			continue
		}
		ordinary, err := scheme.Slot(pin.Key)
		if err != nil {
			continue // admission refuses such a key
		}
		owner, _ := x.slotMap.Find(ordinary)
		slot := scheme.Slots + int32(len(st.PinnedKeys))
		span := slots.Span{First: slot, Last: slot}
		st.PinnedKeys, appended = append(st.PinnedKeys, pin.Key), true
		x.assign(slots.Set{span}, owner.Cell, "")
		for i, cleanup := range st.Cleanups {
			if set := parse(cleanup.Slots); set.Has(ordinary) {
				st.Cleanups[i].Slots = slots.NewSet(append(set, span)...).String()
			}
		}
	}
	return appended
}

func (x *reconciler) reportCells() {
	owned := map[string]int32{}
	for _, r := range x.next.Status.Ranges {
		owned[r.Cell] += max(0, min(r.Last+1, x.committed.Spec.Slots)-r.First)
	}
	x.next.Status.Cells = make([]v1alpha1.CellStatus, len(x.cells))
	for i, c := range x.cells {
		c.status.Slots = owned[c.name]
		x.next.Status.Cells[i] = c.status
	}
}

func (x *reconciler) reportReadiness() {
	if problem := x.cellProblems(); problem != "" {
		x.setReady(reasonCellNotReady, problem)
		return
	}
	if problem := traffic.KeyRoutingProblem(x.Snapshot, x.committed); problem != "" {
		x.setReady(reasonRoutingInvalid, problem)
		return
	}
	x.setReady(reasonCellsReady, "the database of every cell accepts writes only for the keys that it owns")
}

// cellProblems describes the first cell that is not ready and counts the others, or is empty.
func (x *reconciler) cellProblems() string {
	notReady := slices.DeleteFunc(slices.Clone(x.cells), func(c *cell) bool { return c.status.Message == "" })
	switch len(notReady) {
	case 0:
		return ""
	case 1:
		return notReady[0].whyNotReady()
	}
	return fmt.Sprintf("%s (%d cells are not ready; see tripodctl cells %s)", notReady[0].whyNotReady(), len(notReady), snapshot.Key(x.committed))
}

func (x *reconciler) setReady(reason, message string) {
	x.setCondition(metav1.Condition{Type: v1alpha1.ConditionReady, Reason: reason, Message: message,
		Status: snapshot.ConditionStatus(reason == reasonCellsReady, reason)})
}

func (x *reconciler) setCondition(c metav1.Condition) {
	c.ObservedGeneration, c.LastTransitionTime = x.committed.Generation, metav1.NewTime(x.Now)
	meta.SetStatusCondition(&x.next.Status.Conditions, c)
}

// parse reads slots that were validated before. Invalid text is the empty set.
func parse(text string) slots.Set {
	set, _ := slots.Parse(text)
	return set
}
