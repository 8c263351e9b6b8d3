package keyspaces

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/slots"
)

// ReceivesSlots is true for a cell that can be the target of a move.
func ReceivesSlots(c *v1alpha1.Cell) bool {
	return cmp.Or(c.Role, v1alpha1.CellKeyed) == v1alpha1.CellKeyed
}

// ValidateMoves checks each move of a run against the map that the earlier ones leave. The error's Detail can be shown alone.
func ValidateMoves(k *v1alpha1.KeySpace, moves ...v1alpha1.SlotMove) *field.Error {
	m, name, epoch := Map(k), k.Namespace+"/"+k.Name, k.Status.Epoch
	for i, move := range moves {
		path := field.NewPath("spec", "slots", "moves").Index(i)
		set, err := slots.Parse(move.Slots)
		switch foreign, target := set.Without(m.OwnedBy(move.From)), k.Cell(move.To); {
		case err != nil:
			return field.Invalid(path.Child("slots"), move.Slots, err.Error())
		case len(set) == 0:
			return field.Required(path.Child("slots"), "list the key slots to move, such as 300-399")
		case len(foreign) > 0:
			return field.Invalid(path.Child("from"), move.From,
				fmt.Sprintf("cell (shard) %s does not own the key slots %s. See their owners with tripodctl cells %s", move.From, foreign, name))
		case move.To == move.From:
			return field.Invalid(path.Child("to"), move.To, fmt.Sprintf("cell (shard) %s already owns these key slots. Choose another target", move.To))
		case target == nil:
			return field.Invalid(path.Child("to"), move.To,
				fmt.Sprintf("KeySpace %s has no cell (shard) %s. Add it with tripodctl cells add %[1]s %[2]s", name, move.To))
		case !ReceivesSlots(target):
			return field.Invalid(path.Child("to"), move.To,
				fmt.Sprintf("cell (shard) %s has the role %s, so it cannot receive keys. Choose a cell with the role Keyed", move.To, target.Role))
		}
		epoch++
		m = m.Merge(slots.Assign(set, slots.Range{Cell: move.To, Epoch: epoch}))
	}
	return nil
}
