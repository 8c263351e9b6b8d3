package releaseorder

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CellMigration reports whether an order needs a KeySpace without moves. That lasts from the first cell's migration until the
// migration of the same name has ended in the last cell. The step is the order's current one, if that migrates a cell.
func CellMigration(o *v1alpha1.ReleaseOrder, k *v1alpha1.KeySpace) (step string, needed bool) {
	if o.Status.Finished() || o.Status.Phase == v1alpha1.ReleaseRollingBack {
		return "", false
	}
	begun, isCurrent := map[string]bool{}, true
	for _, s := range o.Status.Steps {
		complete := s.Phase == v1alpha1.ReleaseSucceeded || s.Phase == v1alpha1.ReleaseSkipped
		switch {
		case s.Type != v1alpha1.ReleaseStepMigration || !IsCellOf(o, s.Application, k):
		case complete:
			begun[s.Migration] = true
		case isCurrent:
			return s.Name, true
		case begun[s.Migration]:
			return "", true
		}
		isCurrent = isCurrent && complete
	}
	return "", false
}

// IsCellOf reports whether an application of a planned order belongs to a cell that can own slots of a KeySpace.
func IsCellOf(o *v1alpha1.ReleaseOrder, application string, k *v1alpha1.KeySpace) bool {
	i := slices.IndexFunc(o.Status.Applications, func(a v1alpha1.ReleaseApplicationStatus) bool { return a.Name == application })
	j := slices.IndexFunc(o.Spec.Applications, func(a v1alpha1.ReleaseApplication) bool { return a.Name == application })
	if i < 0 || j < 0 || PlacementOf(o, o.Spec.Applications[j]).Namespace != k.Namespace {
		return false
	}
	cell := k.Cell(o.Status.Applications[i].Cell)
	return cell != nil && cell.Role != v1alpha1.CellGlobal
}
