// Package moves plans the moves of a run with the action MoveSlots, and reads their progress. It is pure.
// Each planner returns no moves if the slots already have the requested owners.
package moves

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// maxSpans keeps the text of a move's slots within the API's limit of 1024 characters.
const maxSpans = 80

// To returns the moves that bring slots to a cell, grouped by their current owner.
func To(k *v1alpha1.KeySpace, wanted slots.Set, cell string) ([]v1alpha1.SlotMove, error) {
	if err := keyspaces.CheckTarget(k, cell); err != nil {
		return nil, err
	}
	all := slots.Set{{Last: k.Spec.Slots + int32(len(k.Status.PinnedKeys)) - 1}}
	if unknown := wanted.Without(all); len(unknown) > 0 {
		return nil, fmt.Errorf("slots %s do not exist. KeySpace %s/%s has only the slots %s", unknown, k.Namespace, k.Name, all)
	}
	var transfers []slots.Transfer
	owners := keyspaces.Map(k)
	for _, source := range k.Spec.Cells {
		if source.Name != cell {
			transfers = append(transfers, slots.Transfer{Slots: owners.OwnedBy(source.Name).Intersect(wanted), From: source.Name, To: cell})
		}
	}
	return fromTransfers(transfers), nil
}

// Rebalance returns the moves that give each cell its weight's share. Draining cells keep only their pinned keys.
func Rebalance(k *v1alpha1.KeySpace) []v1alpha1.SlotMove {
	return fromTransfers(slots.Balance(shares(k)))
}

// Drain returns the moves that empty a cell, including its pinned keys. Without a target, the slots go to the cells that
// are below their share. No other cell loses a slot.
func Drain(k *v1alpha1.KeySpace, cell, target string) ([]v1alpha1.SlotMove, error) {
	owned := keyspaces.Map(k).OwnedBy(cell)
	switch c := k.Cell(cell); {
	case c == nil:
		return nil, keyspaces.UnknownCell(k, cell)
	case c.Role == v1alpha1.CellGlobal:
		return nil, fmt.Errorf("there is nothing to drain, because cell %s stores only unsharded data (role \"Global\")", cell)
	case target == cell:
		return nil, fmt.Errorf("cell %s cannot be drained into itself. Name another cell as the target, or omit the target", cell)
	case target != "":
		return To(k, owned, target)
	}
	receivers := slices.DeleteFunc(shares(k), func(s slots.Share) bool { return s.Weight == 0 || s.Cell == cell })
	if len(receivers) == 0 {
		return nil, fmt.Errorf("cell %s cannot be drained, because no other cell can receive its data. "+
			"First add a cell with `tripodctl cells add %s/%s CELL`", cell, k.Namespace, k.Name)
	}
	// Pinned keys have the highest slots, so they join the last transfer and need no write pause of their own.
	for {
		transfers := slots.Balance(append([]slots.Share{{Cell: cell, Owned: owned}}, receivers...))
		surplus := slices.IndexFunc(transfers, func(t slots.Transfer) bool { return t.From != cell })
		if surplus < 0 {
			return fromTransfers(transfers), nil
		}
		receivers = slices.DeleteFunc(receivers, func(s slots.Share) bool { return s.Cell == transfers[surplus].From })
	}
}

// Remaining returns the moves that an aborted run did not complete, without the slots that have left their source since.
func Remaining(k *v1alpha1.KeySpace, run *v1alpha1.RecoveryRun) ([]v1alpha1.SlotMove, error) {
	var transfers []slots.Transfer
	owners := keyspaces.Map(k)
	for i, move := range Progress(run) {
		if move.Phase == v1alpha1.SlotsMoved {
			continue
		}
		set, err := slots.Parse(move.Slots)
		if err != nil {
			return nil, err
		}
		set = set.Intersect(owners.OwnedBy(move.From))
		transfers = append(transfers, slots.Transfer{Slots: set, From: move.From, To: move.To})
		owners = owners.Merge(slots.Assign(set, slots.Range{Cell: move.To, Epoch: k.Status.Epoch + int64(i) + 1}))
	}
	return fromTransfers(transfers), nil
}

// shares leaves out pinned keys, and gives the weight 0 to each cell that may not receive slots.
func shares(k *v1alpha1.KeySpace) (all []slots.Share) {
	owners, ordinary := keyspaces.Map(k), keyspaces.Scheme(k).Ordinary()
	for _, c := range k.Spec.Cells {
		share := slots.Share{Cell: c.Name, Owned: owners.OwnedBy(c.Name).Intersect(ordinary)}
		if c.Role == v1alpha1.CellKeyed {
			share.Weight = c.Weight
		}
		all = append(all, share)
	}
	return all
}

func fromTransfers(transfers []slots.Transfer) (moves []v1alpha1.SlotMove) {
	for _, t := range transfers {
		for part := range slices.Chunk(t.Slots, maxSpans) {
			moves = append(moves, v1alpha1.SlotMove{Slots: part.String(), From: t.From, To: t.To})
		}
	}
	return moves
}
