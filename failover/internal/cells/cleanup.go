package cells

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func retention(k *v1alpha1.KeySpace) time.Duration {
	return cmp.Or(time.Duration(k.Spec.RetainMovedRowsSeconds)*time.Second, time.Hour)
}

func (x *reconciler) scheduleCleanup(name string, set slots.Set, delay time.Duration) {
	if st := &x.next.Status; len(set) > 0 {
		st.Cleanups = append(st.Cleanups, v1alpha1.SlotCleanup{Cell: name, Slots: set.String(), Epoch: x.newEpoch(), After: metav1.NewTime(x.Now.Add(delay))})
	}
}

// cancelCleanup keeps a cell from deleting the rows of slots that it receives again.
func cancelCleanup(st *v1alpha1.KeySpaceStatus, name string, set slots.Set) {
	for i, cleanup := range st.Cleanups {
		if cleanup.Cell == name {
			st.Cleanups[i].Slots = parse(cleanup.Slots).Without(set).String()
		}
	}
	st.Cleanups = slices.DeleteFunc(st.Cleanups, func(cleanup v1alpha1.SlotCleanup) bool { return cleanup.Slots == "" })
}

// rescanInterval is the pause after a cleanup has kept rows. Each try reads all keyed tables.
const rescanInterval = 2 * time.Minute

// isDue ends the retention early for a migration, which cannot change moved rows, and at a user's request.
func (x *reconciler) isDue(cleanup v1alpha1.SlotCleanup) bool {
	requested, _ := strconv.ParseInt(x.committed.Annotations[v1alpha1.AnnotationCleanUp], 10, 64) // Invalid text requests nothing.
	return !x.Now.Before(cleanup.After.Time) || x.committed.Status.Migration != nil || cleanup.Epoch <= requested && requested <= x.committed.Status.Epoch
}

// cleanUp executes one due cleanup in each cell. It skips the cells of a move, because deletions add replication lag.
func (x *reconciler) cleanUp() {
	busy := map[string]bool{}
	x.next.Status.Cleanups = nil
	for _, cleanup := range x.committed.Status.Cleanups {
		if spec := x.committed.Cell(cleanup.Cell); spec == nil || spec.Role == v1alpha1.CellGlobal {
			continue // the hub no longer manages the slots of this database
		}
		c := x.cell(cleanup.Cell)
		if x.isDue(cleanup) && !busy[c.name] && !c.inMove() && c.enforces(cleanup.Epoch) && c.servedElsewhere(parse(cleanup.Slots)) {
			deleted := c.lookup(cellcommand.Delete, x.committed.Status.Epoch, cleanup.Epoch)
			if deleted.done() {
				continue
			}
			busy[c.name], cleanup.Message = true, deleted.problem()
			interval := batchInterval
			if deleted.Outcome == cellcommand.Refused {
				interval = rescanInterval
			}
			deleted.send(cellcommand.Request{Slots: parse(cleanup.Slots)}, interval)
		}
		x.next.Status.Cleanups = append(x.next.Status.Cleanups, cleanup)
	}
}

// servedElsewhere is true while the primaries of other cells confirm that they own all of the slots.
func (c *cell) servedElsewhere(set slots.Set) bool {
	return !slices.ContainsFunc(c.slotMap, func(r slots.Range) bool {
		return len(slots.Set{{First: r.First, Last: r.Last}}.Intersect(set)) > 0 && (r.Cell == c.name || r.MovingTo != "" || !c.cell(r.Cell).enforces(r.Epoch))
	})
}
