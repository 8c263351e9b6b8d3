package keyspaces

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

// ReceivesSlots is true for a cell that can be the target of a move.
func ReceivesSlots(c *v1alpha1.Cell) bool {
	return cmp.Or(c.Role, v1alpha1.CellKeyed) == v1alpha1.CellKeyed
}

// CheckTarget returns an error unless a cell may receive slots.
func CheckTarget(k *v1alpha1.KeySpace, cell string) error {
	switch c := k.Cell(cell); {
	case c == nil:
		return UnknownCell(k, cell)
	case !ReceivesSlots(c):
		return fmt.Errorf("cell %s cannot receive data, because its role in the KeySpace is %q. Choose an ordinary shard (role \"Keyed\")",
			cell, c.Role)
	}
	return nil
}

// UnknownCell returns the error for a cell that the KeySpace does not list.
func UnknownCell(k *v1alpha1.KeySpace, cell string) error {
	var names []string
	for _, c := range k.Spec.Cells {
		names = append(names, c.Name)
	}
	return fmt.Errorf("KeySpace %s/%s has no cell %q. Its cells are %s", k.Namespace, k.Name, cell, strings.Join(names, ", "))
}

// ValidateMoves checks each move of a run against the map that the earlier ones leave. The error's Detail can be shown alone.
func ValidateMoves(k *v1alpha1.KeySpace, moves ...v1alpha1.SlotMove) *field.Error {
	m, name, epoch := Map(k), k.Namespace+"/"+k.Name, k.Status.Epoch
	for i, move := range moves {
		path := field.NewPath("spec", "slots", "moves").Index(i)
		set, err := slots.Parse(move.Slots)
		switch foreign, badTarget := set.Without(m.OwnedBy(move.From)), CheckTarget(k, move.To); {
		case err != nil:
			return field.Invalid(path.Child("slots"), move.Slots, err.Error())
		case len(set) == 0:
			return field.Required(path.Child("slots"), "list the key slots to move, such as 300-399")
		case len(foreign) > 0:
			return field.Invalid(path.Child("from"), move.From,
				fmt.Sprintf("cell %s does not own the key slots %s. See their owners with tripodctl cells %s", move.From, foreign, name))
		case move.To == move.From:
			return field.Invalid(path.Child("to"), move.To, fmt.Sprintf("cell %s already owns these key slots. Choose another target", move.To))
		case badTarget != nil:
			return field.Invalid(path.Child("to"), move.To, badTarget.Error())
		}
		epoch++
		m = m.Merge(slots.Assign(set, slots.Range{Cell: move.To, Epoch: epoch}))
	}
	return nil
}
