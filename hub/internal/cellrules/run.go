package cellrules

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/slots"
	"tripod.dev/tripod/internal/slots/keyspaces"
)

// ValidateRun validates a new run with the action MoveSlots. The engine checks each move again when it begins.
func (n Namespace) ValidateRun(run *v1alpha1.RecoveryRunSpec) *field.Error {
	const ownApprovals = "a move of slots follows the KeySpace's spec.approvals instead of a plan. Remove this field"
	path, name := specPath.Child("slots", "keySpace"), run.Slots.KeySpace
	i := slices.IndexFunc(n.KeySpaces, func(k v1alpha1.KeySpace) bool { return k.Name == name })
	switch {
	case run.Plan != "":
		return field.Forbidden(specPath.Child("plan"), ownApprovals)
	case run.Override != "":
		return field.Forbidden(specPath.Child("override"), ownApprovals)
	case i < 0:
		return field.Invalid(path, name, fmt.Sprintf("namespace %q has no such KeySpace. List the KeySpaces with tripodctl cells", run.Application.Namespace))
	case len(n.KeySpaces[i].Status.Ranges) == 0:
		return field.Invalid(path, name, fmt.Sprintf("the KeySpace has no slot map yet. See what it is waiting for with tripodctl cells %s/%s",
			run.Application.Namespace, name))
	case run.Application.Name != run.Slots.Moves[0].From:
		return field.Invalid(specPath.Child("application", "name"), run.Application.Name, "name the source cell of the first move, "+run.Slots.Moves[0].From)
	}
	return validateMoves(&n.KeySpaces[i], run.Slots.Moves)
}

// validateMoves checks each move against the map that the earlier ones leave.
func validateMoves(k *v1alpha1.KeySpace, moves []v1alpha1.SlotMove) *field.Error {
	owned := map[string]slots.Set{}
	for _, cell := range k.Spec.Cells {
		owned[cell.Name] = keyspaces.Map(k).OwnedBy(cell.Name)
	}
	for i, move := range moves {
		path, target := specPath.Child("slots", "moves").Index(i), k.Cell(move.To)
		set, err := slots.Parse(move.Slots)
		switch foreign := set.Without(owned[move.From]); {
		case err != nil:
			return field.Invalid(path.Child("slots"), move.Slots, err.Error())
		case len(set) == 0:
			return field.Required(path.Child("slots"), "list the slots to move, such as 300-399")
		case len(foreign) > 0:
			return field.Invalid(path.Child("from"), move.From,
				fmt.Sprintf("this cell does not own the slots %s. See their owners with tripodctl cells %s/%s", foreign, k.Namespace, k.Name))
		case move.To == move.From:
			return field.Invalid(path.Child("to"), move.To, "this cell already owns the slots. Choose another target")
		case target == nil || target.Role != v1alpha1.CellKeyed:
			return field.Invalid(path.Child("to"), move.To, fmt.Sprintf("choose a cell of KeySpace %s that has the role Keyed", k.Name))
		}
		owned[move.From], owned[move.To] = owned[move.From].Without(set), slots.NewSet(slices.Concat(owned[move.To], set)...)
	}
	return nil
}
