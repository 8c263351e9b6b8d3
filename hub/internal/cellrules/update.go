package cellrules

import (
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/celltemplate/render"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

func (n Namespace) validateUpdate(before, after *v1alpha1.KeySpace) (errs field.ErrorList) {
	was, is := before.Spec, after.Spec
	keep := func(path *field.Path, old, next any, why string) {
		if !reflect.DeepEqual(old, next) {
			errs = append(errs, field.Forbidden(path, why))
		}
	}
	immutable := func(path *field.Path, old, next any) {
		why := fmt.Sprintf("this field is immutable, because it determines where the existing rows are. Set it back to %v", old)
		if keyspaces.WhyNotRemovable(before) == "" {
			why += fmt.Sprintf(", or run tripodctl cells remove %s/%s and create the KeySpace again", before.Namespace, before.Name)
		}
		keep(path, old, next, why)
	}
	if before.Status.Epoch > 0 || len(before.Status.Ranges) > 0 {
		immutable(specPath.Child("keyType"), was.KeyType, is.KeyType)
		immutable(specPath.Child("slots"), was.Slots, is.Slots)
		immutable(specPath.Child("database"), was.Database, is.Database)
		if was.ManagedIDs != nil {
			keep(specPath.Child("managedIDs"), was.ManagedIDs, is.ManagedIDs,
				fmt.Sprintf("this field is immutable, because the sequences already follow it. Set it back to {maxCells: %d}", was.ManagedIDs.MaxCells))
		}
	}
	for i, pin := range was.PinnedKeys {
		if i >= len(is.PinnedKeys) || is.PinnedKeys[i].Key != pin.Key {
			errs = append(errs, field.Forbidden(pinsPath.Index(i),
				fmt.Sprintf("pinned keys cannot be removed or reordered. Keep key %q here, and append new keys to the end", pin.Key)))
			break
		}
	}
	if why := n.WhyBusy(before); why != "" {
		keep(specPath.Child("tables"), was.Tables, is.Tables, why)
		keep(specPath.Child("referenceTables"), was.ReferenceTables, is.ReferenceTables, why)
		keep(specPath.Child("localTables"), was.LocalTables, is.LocalTables, why)
		keep(specPath.Child("managedIDs"), was.ManagedIDs, is.ManagedIDs, why)
		keep(specPath.Child("approvals"), was.Approvals, is.Approvals, why)
	}
	return errs
}

// WhyBusy describes the run that is moving a KeySpace's slots, or is empty.
func (n Namespace) WhyBusy(k *v1alpha1.KeySpace) string {
	if k.Status.Move != nil {
		return moveInProgress(k, k.Status.Move.Run)
	}
	for _, run := range n.Runs {
		if run.Spec.Slots != nil && run.Spec.Slots.KeySpace == k.Name && run.Spec.Application.Namespace == k.Namespace {
			return moveInProgress(k, run.Name)
		}
	}
	return ""
}

func moveInProgress(k *v1alpha1.KeySpace, run string) string {
	return fmt.Sprintf("run %s is resharding KeySpace %s. Wait for the run to end, or abort it with tripodctl run abort %[1]s", run, k.Name)
}

// whyRequired explains why a KeySpace cannot lose a cell, or is empty.
func whyRequired(k *v1alpha1.KeySpace, cell string) string {
	if move := k.Status.Move; move != nil && (move.From == cell || move.To == cell) {
		return moveInProgress(k, move.Run)
	}
	if len(keyspaces.Map(k).OwnedBy(cell)) > 0 || slices.ContainsFunc(k.Status.Ranges, func(r v1alpha1.SlotRange) bool { return r.MovingTo == cell }) {
		return fmt.Sprintf("cell %s still owns keys of KeySpace %s. Move them with tripodctl cells drain %s/%[2]s %[1]s", cell, k.Name, k.Namespace)
	}
	return ""
}

func validateCellUpdates(before, after *v1alpha1.KeySpace) (errs field.ErrorList) {
	for _, cell := range before.Spec.Cells {
		if why := whyRequired(before, cell.Name); why != "" && mayOwnSlots(&cell) && !mayOwnSlots(after.Cell(cell.Name)) {
			errs = append(errs, field.Forbidden(cellsPath.Key(cell.Name), "this change is not allowed while "+why))
		}
	}
	return errs
}

// validateStorageIsKept rejects a template edit that would give a cell in use a new, empty database or volume.
func (n Namespace) validateStorageIsKept(before *v1alpha1.KeySpace, cells []render.Cell) field.ErrorList {
	previous, _, _ := render.Cells(before, n.Fleet) // A template that did not render has created nothing.
	for _, old := range previous {
		i := slices.IndexFunc(cells, func(cell render.Cell) bool { return cell.Name == old.Name })
		global := len(before.Status.Ranges) > 0 && !mayOwnSlots(before.Cell(old.Name))
		if i < 0 || !global && whyRequired(before, old.Name) == "" {
			continue
		}
		for _, object := range old.Objects {
			if id := render.IDOf(object); slices.Contains([]string{"Dataset", "StatefulSet", "PersistentVolumeClaim"}, id.Kind) && cells[i].Find(id) == nil {
				return field.ErrorList{field.Forbidden(specPath.Child("template", "objects"), fmt.Sprintf("%s holds data of cell %s, so the template cannot "+
					"rename or omit it. Keep the object, or set the cell's origin to Existing and manage its objects yourself", id, old.Name))}
			}
		}
	}
	return nil
}

// WhyApplicationIsRequired explains why an Application cannot be deleted or lose its database, or is empty.
func (n Namespace) WhyApplicationIsRequired(name string) string {
	for i := range n.KeySpaces {
		if why := whyRequired(&n.KeySpaces[i], name); why != "" {
			return why + ". To remove all cells, delete the KeySpace first"
		}
	}
	return ""
}

// WhyDatasetIsRequired explains why a Dataset cannot be deleted, or is empty.
func (n Namespace) WhyDatasetIsRequired(name string) string {
	for _, app := range n.Applications {
		if dataset, why := n.DatasetOf(app.Name), n.WhyApplicationIsRequired(app.Name); why != "" && dataset != nil && dataset.Name == name {
			return why
		}
	}
	return ""
}
