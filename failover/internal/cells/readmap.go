package cells

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// A new KeySpace and a restored hub take the map from the databases, in two rounds. Read finds their highest epoch. Fence
// raises it to the start of an unused block of epochs, and returns maps that no late command of an earlier hub can change.
// A hub uses the epochs of a block only after that fence, so an earlier hub cannot have used them.
const epochBlock = 1_000_000

func mustReadMap(s *snapshot.Snapshot, k *v1alpha1.KeySpace) bool {
	return k.Status.Incarnation != s.Incarnation || k.Status.Epoch%epochBlock == 0
}

// beginFence skips one block per incarnation, so that two restores of one backup choose different epochs.
func (x *reconciler) beginFence(highest int64) {
	x.next.Status.Epoch = (max(highest, x.committed.Status.Epoch)/epochBlock + max(1, x.Incarnation)) * epochBlock
	x.next.Status.Incarnation = x.Incarnation
}

// storedMap is the merged state of the databases that have responded.
type storedMap struct {
	epoch  int64
	ranges slots.Map
	pinned []string
}

func (x *reconciler) readMap() {
	k, step := x.committed, cellcommand.Read
	if k.Status.Incarnation == x.Incarnation && k.Status.Epoch > 0 {
		step = cellcommand.Fence
	}
	scheme, expected, invalid := keyspaces.Scheme(k), x.slotMap, ""
	if len(expected) == 0 {
		scheme, expected, invalid = initialMap(k)
	}
	var stored storedMap
	var unread, unusable string // the problem of the first such cell
	for _, c := range x.cells {
		if c.global {
			continue
		}
		if c.readInto(&stored, cellcommand.Request{Step: step, Scheme: scheme, Slots: expected.OwnedBy(c.name)}); !c.responded {
			unread = cmp.Or(unread, c.whyNotReady())
		} else if !c.usable {
			unusable = cmp.Or(unusable, c.whyNotReady())
		}
	}
	problem := unreadOwner(x, stored.ranges)
	switch {
	case problem != "":
	case step == cellcommand.Read && len(stored.ranges) > 0:
		// The other cells need not respond yet. This map lets a user remove a cell that was drained after the hub's backup.
		x.storeMap(stored)
		x.beginFence(stored.epoch)
	case unread != "":
		problem = unread
	case step == cellcommand.Fence:
		x.adopt(stored)
	case len(x.slotMap) > 0:
		x.beginFence(0)
	case invalid != "" || unusable != "":
		problem = cmp.Or(invalid, unusable)
	default:
		x.storeMap(storedMap{ranges: expected, pinned: scheme.Pinned})
		x.next.Status.Epoch, x.next.Status.Incarnation = cellcommand.FirstEpoch, x.Incarnation
	}
	x.setReady(reasonReadingSlotMap, cmp.Or(problem, "the hub is asking the database of every cell which keys it owns"))
}

// readInto merges the map of the cell's database, and sets c.responded if that was possible.
func (c *cell) readInto(stored *storedMap, request cellcommand.Request) {
	c.status.Epoch, c.status.DatasetEpoch = 0, 0
	if c.dataset == nil {
		return
	}
	read := c.lookup(request.Step, c.committed.Status.Epoch, c.Incarnation)
	switch {
	case !read.done():
		c.status.Message = cmp.Or(read.problem(), messageUnread)
	case len(read.Ranges) > 0 && (read.Scheme.Hashed != request.Scheme.Hashed || read.Scheme.Slots != request.Scheme.Slots):
		c.status.Message = fmt.Sprintf("its database was sharded differently, by an earlier KeySpace with %d key slots. "+
			"Use the previous spec.slots and spec.keyType, or run tripodctl cells remove %s first", read.Scheme.Slots, snapshot.Key(c.committed))
	default:
		c.status.Message, c.responded, c.usable = cmp.Or(read.problem(), messageUnconfirmed), true, read.problem() == ""
		stored.epoch, stored.ranges = max(stored.epoch, read.Epoch), stored.ranges.Merge(read.Ranges)
		if len(read.Ranges) > 0 && len(read.Scheme.Pinned) > len(stored.pinned) {
			stored.pinned = read.Scheme.Pinned
		}
	}
	if !c.usable {
		read.send(request, problemInterval)
	}
}

// unreadOwner describes a cell that owns or receives slots of a map and has not responded, or is empty.
func unreadOwner(x *reconciler, m slots.Map) string {
	for _, r := range m {
		for _, name := range []string{r.Cell, cmp.Or(r.MovingTo, r.Cell)} {
			if c := x.cell(name); !c.responded {
				return c.whyNotReady()
			}
		}
	}
	return ""
}

// storeMap ignores an empty map.
func (x *reconciler) storeMap(stored storedMap) {
	if len(stored.ranges) > 0 {
		keyspaces.SetMap(x.next, stored.ranges)
		x.next.Status.PinnedKeys = slices.Clone(stored.pinned)
	}
}

// adopt continues with the map of the fenced databases. No target has opened a slot that this map shows as closed.
func (x *reconciler) adopt(stored storedMap) {
	x.storeMap(stored)
	x.newEpoch()
	var changed []slots.Span
	for _, r := range keyspaces.Map(x.next).Since(cellcommand.FirstEpoch) {
		span := slots.Span{First: r.First, Last: r.Last}
		if changed = append(changed, span); r.MovingTo != "" {
			x.assign(slots.Set{span}, r.Cell, "")
		}
	}
	adopted := keyspaces.Map(x.next)
	// The hub does not know which cells still have copies of moved rows.
	for _, cleanup := range x.next.Status.Cleanups {
		changed = append(changed, parse(cleanup.Slots)...)
	}
	if m := x.next.Status.Move; m != nil {
		changed = append(changed, parse(m.Slots)...)
		x.mover().resolve(adopted)
	}
	// The backup may name the slot of a pinned key that no database has received.
	moved := slots.NewSet(changed...).Intersect(slots.Set{{Last: x.committed.Spec.Slots + int32(len(x.next.Status.PinnedKeys)) - 1}})
	x.next.Status.Cleanups = nil
	for _, c := range x.cells {
		if !c.global {
			x.scheduleCleanup(c.name, moved.Without(adopted.OwnedBy(c.name)), retention(x.committed))
		}
	}
}

// initialMap returns the assignment that the spec requests, or explains why it is incomplete.
func initialMap(k *v1alpha1.KeySpace) (scheme slots.Scheme, m slots.Map, problem string) {
	scheme = keyspaces.Scheme(k).Unpinned()
	unassigned := scheme.Ordinary()
	assign := func(set slots.Set, owner string) {
		m, unassigned = m.Merge(slots.Assign(set, slots.Range{Cell: owner, Epoch: cellcommand.FirstEpoch})), unassigned.Without(set)
	}
	shares := []slots.Share{{Owned: unassigned}}
	for _, c := range k.Spec.Cells {
		assign(parse(c.InitialSlots).Intersect(unassigned), c.Name)
		if keyspaces.ReceivesSlots(&c) {
			shares = append(shares, slots.Share{Cell: c.Name, Weight: max(1, c.Weight)})
		}
	}
	if len(m) == 0 {
		for _, transfer := range slots.Balance(shares) {
			assign(transfer.Slots, transfer.To)
		}
	}
	if len(unassigned) > 0 {
		return scheme, m, fmt.Sprintf("no cell owns the key slots %s. Add them to the initialSlots of a cell with the role Keyed", unassigned)
	}
	for i, pin := range k.Spec.PinnedKeys {
		ordinary, err := scheme.Unpinned().Slot(pin.Key)
		if err != nil {
			return scheme, m, err.Error()
		}
		owner, _ := m.Find(ordinary)
		slot := scheme.Slots + int32(i)
		scheme.Pinned = append(scheme.Pinned, pin.Key)
		assign(slots.Set{{First: slot, Last: slot}}, cmp.Or(pin.InitialCell, owner.Cell))
	}
	return scheme, m, ""
}
