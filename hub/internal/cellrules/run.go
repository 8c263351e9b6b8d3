package cellrules

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// ValidateRun validates a new run with the action MoveSlots. The engine checks each move again when it begins.
func (n Namespace) ValidateRun(run *v1alpha1.RecoveryRunSpec) *field.Error {
	const ownApprovals = "a resharding run cannot use a recovery plan. Remove this field. To require approvals, set the KeySpace's spec.approvals"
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
		return field.Invalid(path, name, fmt.Sprintf("the KeySpace has not assigned its keys to cells yet. See why with tripodctl cells %s/%s",
			run.Application.Namespace, name))
	case run.Application.Name != run.Slots.Moves[0].From:
		return field.Invalid(specPath.Child("application", "name"), run.Application.Name,
			fmt.Sprintf("must be %q, the source cell in spec.slots.moves[0].from", run.Slots.Moves[0].From))
	}
	return keyspaces.ValidateMoves(&n.KeySpaces[i], run.Slots.Moves...)
}
