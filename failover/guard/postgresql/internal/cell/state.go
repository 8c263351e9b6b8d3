package cell

import (
	"fmt"
	"maps"
	"slices"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// state is stored in the table tripod_cell.state. Fields may be added, but never renamed.
type state struct {
	KeySpace string       `json:"keySpace"`
	Cell     string       `json:"cell"`
	Scheme   slots.Scheme `json:"scheme"`
	Epoch    int64        `json:"epoch"`
	Ranges   slots.Map    `json:"ranges,omitempty"`
	// Complete are the slots of which this database has every row. It has its own column, which an operator may correct.
	Complete slots.Set `json:"-"`
	// Open are the slots that accept transactions. Transactions of Leaving slots take the move lock.
	Open    slots.Set `json:"open,omitempty"`
	Leaving slots.Set `json:"leaving,omitempty"`
	// Replication is set while the database has the objects of a move.
	Replication *replication `json:"replication,omitempty"`
	// Copied holds the slots whose rows may be deleted without a checksum, because this cell has received them in an unfinished
	// move. Its keys come from table.heapID. An older guard has used table.id, also for the slots that it gave away.
	Copied map[string]slots.Set `json:"copied,omitempty"`
	// Layout and Lane tell the event trigger which tables and sequences it sets up.
	cellcommand.Layout
	Lane int32 `json:"lane,omitempty"`
	// ReleasedEpoch is the epoch of the latest close after which another cell took the slots. Every replica has that close,
	// so only a restored backup can have an older map.
	ReleasedEpoch int64 `json:"releasedEpoch,omitempty"`
	// Restored is true while the ownership check refuses all slots because the database was restored.
	Restored bool `json:"-"`
	// Version increases with every change of the ownership check.
	Version int64 `json:"version"`
	// Schema is the checksum of the installed schema.sql.
	Schema string `json:"schema"`
}

// replication records the conditions under which the publication or subscription of a move was created.
type replication struct {
	Move     cellcommand.Move    `json:"move"`
	Tables   []cellcommand.Table `json:"tables"`
	Pins     int                 `json:"pins"`
	Timeline string              `json:"timeline"`
}

// objectName names the publication, the replication slot and the subscription of a move.
func objectName(move *cellcommand.Move) string { return fmt.Sprintf("tripod_move_%d", uint64(move.ID)) }

const changeScheme = "Re-create the KeySpace with the original value, or run tripodctl cells remove first"

// admit returns an error unless a request's ranges may be merged.
func (s state) admit(r cellcommand.Request) error {
	pins := min(len(s.Scheme.Pinned), len(r.Scheme.Pinned))
	switch {
	case r.Epoch < s.Epoch:
		return unfinished{outcome: cellcommand.Stale}
	case r.Since > s.Epoch:
		return unfinished{outcome: cellcommand.Behind}
	case r.Epoch < cellcommand.FirstEpoch:
		return invalidCommand("lacks the version number of the key slot assignment")
	case s.Epoch > 0 && s.Scheme.Slots != r.Scheme.Slots:
		return refused("the KeySpace's spec.slots is %d, but the database was set up with %d slots. "+changeScheme, r.Scheme.Slots, s.Scheme.Slots)
	case s.Epoch > 0 && s.Scheme.Hashed != r.Scheme.Hashed:
		return refused("the database was set up with a different spec.keyType. " + changeScheme)
	case !slices.Equal(s.Scheme.Pinned[:pins], r.Scheme.Pinned[:pins]):
		return refused("the KeySpace's spec.pinnedKeys must begin with %q, because the database has already pinned those keys in that order", s.Scheme.Pinned)
	}
	return nil
}

// merge returns the state after an admitted request.
func (s state) merge(r cellcommand.Request) state {
	next := s
	next.KeySpace, next.Cell, next.Epoch, next.Ranges = r.KeySpace, r.Cell, r.Epoch, s.Ranges.Merge(r.Ranges)
	if s.Epoch == 0 || len(r.Scheme.Pinned) > len(s.Scheme.Pinned) {
		next.Scheme = r.Scheme
	}
	owned := next.Ranges.OwnedBy(r.Cell)
	next.Layout, next.ReleasedEpoch, next.Restored = r.Layout, s.releasedEpochAfter(owned), false
	initial := next.slotsWhere(func(e slots.Range) bool { return e.Cell == r.Cell && e.Epoch == cellcommand.FirstEpoch })
	complete := union(s.Complete, initial)
	next.Copied = maps.Clone(s.Copied)
	for i, key := range next.Scheme.Pinned {
		slot := next.Scheme.Slots + int32(i)
		_, known := s.Ranges.Find(slot)
		if ordinary, err := next.Scheme.Unpinned().Slot(key); err == nil && !known {
			complete = withPin(complete, ordinary, slot)
			for id, copied := range next.Copied {
				next.Copied[id] = withPin(copied, ordinary, slot)
			}
		}
	}
	// A seal is valid only for the close at which it was made. The source may have accepted writes before a later one.
	sealed := next.slotsWhere(func(e slots.Range) bool { return e.MovingTo == r.Cell && slices.Contains(s.Ranges, e) })
	next.Complete = complete.Intersect(union(owned, sealed))
	next.Copied = next.copiedWithout(owned.Intersect(next.Complete))
	next.Leaving = next.closed()
	next.Open = owned.Intersect(next.Complete).Without(next.Leaving)
	if r.Move != nil && r.Move.From == r.Cell {
		next.Leaving = union(next.Leaving, r.Move.Slots.Intersect(owned))
	}
	return next
}

// hasSameCheck reports whether two states admit the same transactions with the same locks. Every close changes the check, because
// the check compares its own epoch with ReleasedEpoch.
func (s state) hasSameCheck(other state) bool {
	return s.Schema == other.Schema && slices.Equal(s.Open, other.Open) && slices.Equal(s.Leaving, other.Leaving) &&
		slices.Equal(s.Scheme.Pinned, other.Scheme.Pinned) && s.Restored == other.Restored && s.releasedEpochAfter(nil) == other.releasedEpochAfter(nil)
}

// withPin adds the slot of a new pinned key to a set that contains the key's former slot.
func withPin(set slots.Set, former, pinned int32) slots.Set {
	if !set.Has(former) {
		return set
	}
	return union(set, slots.Set{{First: pinned, Last: pinned}})
}

// copiedWithout returns Copied without some slots. It is nil if nothing remains.
func (s state) copiedWithout(set slots.Set) (copied map[string]slots.Set) {
	for id, was := range s.Copied {
		copied = withSlots(copied, id, was.Without(set))
	}
	return copied
}

func withSlots(copied map[string]slots.Set, id string, set slots.Set) map[string]slots.Set {
	if len(set) == 0 {
		return copied
	}
	if copied == nil {
		copied = map[string]slots.Set{}
	}
	copied[id] = union(copied[id], set)
	return copied
}

// markCopied lets a cleanup delete the rows of some slots from a table's current partitions. It changes the map Copied in place.
func (s *state) markCopied(t table, set slots.Set) {
	for _, heap := range t.OIDs {
		s.Copied = withSlots(s.Copied, t.heapID(heap), set)
	}
}

// unproven returns the slots whose rows in a table or partition may be deleted without a checksum.
func (s state) unproven(t table, heap uint32) slots.Set {
	return union(s.olderCopies(t), s.Copied[t.heapID(heap)])
}

// olderCopies returns what an older guard has recorded for a table's name. That says nothing about a partition, which may have been attached since.
func (s state) olderCopies(t table) slots.Set {
	if len(t.OIDs) > 1 {
		return nil
	}
	return s.Copied[t.id()]
}

// obsolete returns the slots whose rows the cell does not need.
func (s state) obsolete() slots.Set {
	set := s.slotsWhere(func(r slots.Range) bool { return r.Cell != s.Cell && r.MovingTo != s.Cell })
	if s.Replication != nil {
		return set.Without(s.Replication.Move.Slots)
	}
	return set
}

// ordinarySlot returns the slot that a pinned key had before it was pinned. Every other slot is its own ordinary slot.
func (s state) ordinarySlot(slot int32) int32 {
	if pin := int(slot - s.Scheme.Slots); pin >= 0 && pin < len(s.Scheme.Pinned) {
		slot, _ = s.Scheme.Unpinned().Slot(s.Scheme.Pinned[pin]) // The hub admits only valid keys.
	}
	return slot
}

// withRelated adds the slots that were one slot with a member of the set before keys were pinned.
func (s state) withRelated(set slots.Set) slots.Set {
	for range 2 {
		for i := range s.Scheme.Pinned {
			pinned := s.Scheme.Slots + int32(i)
			set = withPin(withPin(set, pinned, s.ordinarySlot(pinned)), s.ordinarySlot(pinned), pinned)
		}
	}
	return set
}

func (s state) slotsWhere(matches func(slots.Range) bool) slots.Set {
	var spans []slots.Span
	for _, r := range s.Ranges {
		if matches(r) {
			spans = append(spans, slots.Span{First: r.First, Last: r.Last})
		}
	}
	return slots.NewSet(spans...)
}

// closed returns the cell's own slots that are closed for a move.
func (s state) closed() slots.Set {
	return s.slotsWhere(func(r slots.Range) bool { return r.Cell == s.Cell && r.MovingTo != "" })
}

// unrestricted returns the ordinary slots that are open, are staying in the cell, and contain no pinned key.
func (s state) unrestricted() slots.Set {
	set := s.Open.Without(s.Leaving)
	for _, key := range s.Scheme.Pinned {
		if slot, err := s.Scheme.Unpinned().Slot(key); err == nil {
			set = set.Without(slots.Set{{First: slot, Last: slot}})
		}
	}
	return set
}

// finalMarker returns the ID of the marker that follows the last write to the slots of a move.
func (s state) finalMarker(move *cellcommand.Move) (id int64, err error) {
	for slot := range move.Slots.All() {
		r, _ := s.Ranges.Find(slot)
		if r.Cell != move.From || r.MovingTo != move.To {
			return 0, invalidCommand("finishes moving key slot %d from cell %s to cell %s, although writes have not been paused", slot, move.From, move.To)
		}
		id = min(id, -r.Epoch)
	}
	return id, nil
}

func union(a, b slots.Set) slots.Set { return slots.NewSet(slices.Concat(a, b)...) }
