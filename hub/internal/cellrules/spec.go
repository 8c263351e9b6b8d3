// Package cellrules validates KeySpaces, the runs that move their slots, and changes to their cells. It is pure.
package cellrules

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/celltemplate/render"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

var (
	specPath  = field.NewPath("spec")
	cellsPath = specPath.Child("cells")
	pinsPath  = specPath.Child("pinnedKeys")
)

// Namespace holds the stored objects of one namespace.
type Namespace struct {
	render.Fleet
	KeySpaces []v1alpha1.KeySpace
	// Runs are the unfinished runs of all namespaces.
	Runs []*v1alpha1.RecoveryRun
}

// ValidateKeySpace validates a KeySpace that has passed its schema. before is nil for a new one.
func (n Namespace) ValidateKeySpace(before, k *v1alpha1.KeySpace) field.ErrorList {
	errs := slices.Concat(validateTables(k), validateSharedData(k), validatePins(k), n.validateRouting(before, k), n.validateCells(k))
	if len(k.Name) > validation.LabelValueMaxLength {
		errs = append(errs, field.TooLong(field.NewPath("metadata", "name"), k.Name, validation.LabelValueMaxLength))
	}
	if len(k.Status.Ranges) == 0 {
		errs = append(errs, validateInitialSlots(k)...)
	}
	cells, _, err := render.Cells(k, n.Fleet)
	if err != nil {
		errs = append(errs, field.Invalid(specPath.Child("template"), field.OmitValueType{}, err.Error()))
	}
	if before != nil {
		errs = slices.Concat(errs, n.validateUpdate(before, k), validateCellUpdates(before, k), n.validateStorageIsKept(before, cells))
	}
	return errs
}

func validateTables(k *v1alpha1.KeySpace) (errs field.ErrorList) {
	layout, listed := keyspaces.Layout(k), map[[2]string]bool{}
	for _, list := range []struct {
		field  string
		tables []cellcommand.Table
	}{{"tables", layout.Tables}, {"referenceTables", layout.ReferenceTables}, {"localTables", layout.LocalTables}} {
		for i, table := range list.tables {
			path, name := specPath.Child(list.field).Index(i), [2]string{table.Schema, table.Name}
			if listed[name] {
				errs = append(errs, field.Duplicate(path, table.Schema+"."+table.Name))
			} else if table.Name == "*" && (list.field != "localTables" || slices.Contains(layout.SeededTables, table)) {
				errs = append(errs, field.Invalid(path.Child("name"), table.Name, "an asterisk is allowed only for local tables without initialRows. Name each table"))
			}
			listed[name] = true
		}
	}
	return errs
}

// validateSharedData checks the reference cell and the managed IDs against the cells.
func validateSharedData(k *v1alpha1.KeySpace) (errs field.ErrorList) {
	layout, path := keyspaces.Layout(k), specPath.Child("referenceCell")
	switch {
	case layout.ReferenceCell == "" && len(layout.ReferenceTables)+len(layout.SeededTables) > 0:
		errs = append(errs, field.Required(path, "name the cell from which the reference tables and initial rows are copied"))
	case layout.ReferenceCell != "" && !mayOwnSlots(k.Cell(layout.ReferenceCell)):
		errs = append(errs, field.Invalid(path, layout.ReferenceCell, "name a cell of spec.cells whose role is not Global"))
	}
	cells := len(slices.DeleteFunc(slices.Clone(k.Spec.Cells), func(c v1alpha1.Cell) bool { return !mayOwnSlots(&c) }))
	if layout.Lanes > 0 && cells > int(layout.Lanes) {
		errs = append(errs, field.Forbidden(cellsPath, fmt.Sprintf("spec.managedIDs.maxCells allows only %d cells that are not Global", layout.Lanes)))
	}
	return errs
}

func validatePins(k *v1alpha1.KeySpace) (errs field.ErrorList) {
	for i, pin := range k.Spec.PinnedKeys {
		path := pinsPath.Index(i)
		if number, _ := strconv.ParseInt(pin.Key, 10, 64); k.Spec.KeyType != v1alpha1.KeyHashed && strconv.FormatInt(number, 10) != pin.Key {
			errs = append(errs, field.Invalid(path.Child("key"), pin.Key, "write a numeric key as a 64-bit integer without a plus sign or leading zeros"))
		}
		if slices.ContainsFunc(k.Spec.PinnedKeys[:i], func(earlier v1alpha1.PinnedKey) bool { return earlier.Key == pin.Key }) {
			errs = append(errs, field.Duplicate(path.Child("key"), pin.Key))
		}
		if pin.InitialCell != "" && len(k.Status.Ranges) == 0 && !mayOwnSlots(k.Cell(pin.InitialCell)) {
			errs = append(errs, field.Invalid(path.Child("initialCell"), pin.InitialCell, "name a cell of spec.cells whose role is not Global"))
		}
	}
	return errs
}

func mayOwnSlots(cell *v1alpha1.Cell) bool { return cell != nil && cell.Role != v1alpha1.CellGlobal }

func (n Namespace) validateRouting(before, k *v1alpha1.KeySpace) field.ErrorList {
	r, path := k.Spec.Routing, specPath.Child("routing")
	if r == nil || before != nil && ptr.Equal(before.Spec.Routing, r) {
		return nil
	}
	if len(slices.DeleteFunc([]string{r.Header, r.Cookie, r.PathPrefix}, func(s string) bool { return s == "" })) != 1 {
		return field.ErrorList{field.Invalid(path, field.OmitValueType{}, "set exactly one of header, cookie and pathPrefix")}
	}
	for _, other := range n.KeySpaces {
		if o := other.Spec.Routing; other.Name != k.Name && o != nil && o.Service == r.Service &&
			strings.EqualFold(o.Header, r.Header) && o.Cookie == r.Cookie && o.PathPrefix == r.PathPrefix {
			return field.ErrorList{field.Invalid(path, field.OmitValueType{},
				fmt.Sprintf("KeySpace %s already routes the same requests. Choose another service, header, cookie or pathPrefix", other.Name))}
		}
	}
	return nil
}

func (n Namespace) validateCells(k *v1alpha1.KeySpace) (errs field.ErrorList) {
	if !slices.ContainsFunc(k.Spec.Cells, func(cell v1alpha1.Cell) bool { return cell.Role == v1alpha1.CellKeyed }) {
		errs = append(errs, field.Required(cellsPath, "at least one cell must have the role Keyed, because only such cells receive keys"))
	}
	// A database holds one slot map, so two cells can share neither an Application nor a Dataset.
	owners := map[string]string{}
	claim := func(keySpace, cell string) (object, owner string) {
		if object = "Application " + cell; n.DatasetOf(cell) != nil {
			object = "Dataset " + n.DatasetOf(cell).Name
		}
		owner, owners[object] = owners[object], fmt.Sprintf("cell %s of KeySpace %s", cell, keySpace)
		return object, owner
	}
	for _, other := range n.KeySpaces {
		for _, cell := range other.Spec.Cells {
			if other.Name != k.Name {
				claim(other.Name, cell.Name)
			}
		}
	}
	for i, cell := range k.Spec.Cells {
		if object, owner := claim(k.Name, cell.Name); owner != "" {
			errs = append(errs, field.Invalid(cellsPath.Index(i).Child("name"), cell.Name,
				fmt.Sprintf("%s already belongs to %s. Remove that cell first, or use another Application", object, owner)))
		}
		if cell.Origin == v1alpha1.CellFromTemplate && k.Spec.Template == nil {
			errs = append(errs, field.Invalid(cellsPath.Index(i).Child("origin"), cell.Origin,
				"the cell cannot be created without spec.template. Add a template, or set the origin to Existing to use an existing Application"))
		}
	}
	return errs
}

func validateInitialSlots(k *v1alpha1.KeySpace) (errs field.ErrorList) {
	all := keyspaces.Scheme(k).Ordinary()
	unassigned := all
	for i, cell := range k.Spec.Cells {
		var problem string
		switch set, err := slots.Parse(cell.InitialSlots); {
		case err != nil:
			problem = err.Error()
		case len(set) > 0 && !mayOwnSlots(&cell):
			problem = "a cell with the role Global holds only unsharded data, and owns no keys. Remove this field, or change the cell's role"
		case len(set.Without(all)) > 0:
			problem = fmt.Sprintf("the KeySpace has only the slots %s. Remove %s", all, set.Without(all))
		case len(set.Without(unassigned)) > 0:
			problem = fmt.Sprintf("an earlier cell already lists the slots %s. Give each slot to one cell", set.Without(unassigned))
		default:
			unassigned = unassigned.Without(set)
			continue
		}
		errs = append(errs, field.Invalid(cellsPath.Index(i).Child("initialSlots"), cell.InitialSlots, problem))
	}
	if len(errs) == 0 && len(unassigned) > 0 && unassigned.Len() < all.Len() {
		errs = append(errs, field.Required(cellsPath,
			fmt.Sprintf("no cell owns the slots %s. Add them to one cell's initialSlots, or omit that field in every cell", unassigned)))
	}
	return errs
}
