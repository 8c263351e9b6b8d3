// Package render turns a KeySpace's template into the objects of each cell. It is pure, so admission and the controller
// get the same result. docs/cell-templates.md describes the rules.
package render

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const driverPostgreSQL = "postgresql"

// Cell is the template as rendered for one cell.
type Cell struct {
	v1alpha1.CellInstance
	// Objects are in the template's order.
	Objects []*unstructured.Unstructured
	// Dataset is the cell's PostgreSQL Dataset as the template declares it, without the cell's defaults.
	Dataset *v1alpha1.Dataset
}

// ObjectID identifies an object in the KeySpace's namespace.
type ObjectID struct {
	schema.GroupKind
	Name string
}

// IDOf returns the identity of an object.
func IDOf(object *unstructured.Unstructured) ObjectID {
	return ObjectID{object.GroupVersionKind().GroupKind(), object.GetName()}
}

func (id ObjectID) String() string { return id.Kind + " " + id.Name }

func tripodKind(kind string) schema.GroupKind {
	return schema.GroupKind{Group: v1alpha1.GroupVersion.Group, Kind: kind}
}

// Find returns one of the cell's objects, or nil.
func (c Cell) Find(id ObjectID) *unstructured.Unstructured {
	for _, object := range c.Objects {
		if IDOf(object) == id {
			return object
		}
	}
	return nil
}

func fromTemplate(k *v1alpha1.KeySpace, cell v1alpha1.Cell) bool {
	return k.Spec.Template != nil && cell.Origin != v1alpha1.CellExisting
}

// Cells renders every cell that comes from the template, and returns the next status.instances. Errors are for users.
func Cells(k *v1alpha1.KeySpace, fleet Fleet) (cells []Cell, instances []v1alpha1.CellInstance, err error) {
	if instances, err = assignInstances(k, fleet); err != nil {
		return nil, nil, err
	}
	owners := map[ObjectID]string{}
	for _, instance := range instances {
		if spec := k.Cell(instance.Name); spec == nil || !fromTemplate(k, *spec) {
			continue
		}
		cell, err := expandCell(k, instance)
		if err == nil {
			err = cell.setDefaults(fleet)
		}
		if err != nil {
			return nil, nil, err
		}
		for i, object := range cell.Objects {
			if owner, taken := owners[IDOf(object)]; taken {
				return nil, nil, fmt.Errorf("spec.template.objects[%d] would create %s twice, for the cells %s and %s. "+
					"Add ${cell} to the object's name, or create a shared object outside the template", i, IDOf(object), owner, cell.Name)
			}
			owners[IDOf(object)] = cell.Name
		}
		cells = append(cells, cell)
	}
	return cells, instances, nil
}

func expandCell(k *v1alpha1.KeySpace, instance v1alpha1.CellInstance) (Cell, error) {
	cell := Cell{CellInstance: instance}
	vars, err := variablesOf(k, instance)
	if err != nil {
		return cell, err
	}
	for i, raw := range k.Spec.Template.Objects {
		object, err := expandObject(raw.Raw, vars)
		if err == nil {
			err = validateObject(object, k.Namespace)
		}
		if err != nil {
			return cell, fmt.Errorf("for cell %s, spec.template.objects[%d] %w", cell.Name, i, err)
		}
		object.SetNamespace(k.Namespace)
		object.SetLabels(labels.Merge(object.GetLabels(), labels.Set{v1alpha1.LabelKeySpace: k.Name, v1alpha1.LabelCell: cell.Name}))
		cell.Objects = append(cell.Objects, object)
	}
	cell.Dataset, err = cell.findDataset()
	return cell, err
}

func expandObject(manifest []byte, vars variables) (*unstructured.Unstructured, error) {
	var fields map[string]any
	if err := json.Unmarshal(manifest, &fields); err != nil {
		return nil, fmt.Errorf("is not a manifest: %w", err)
	}
	expanded, err := vars.expand(fields)
	fields, _ = expanded.(map[string]any)
	return &unstructured.Unstructured{Object: fields}, err
}

func validateObject(object *unstructured.Unstructured, namespace string) error {
	if _, err := decode[metav1.PartialObjectMetadata](object); err != nil {
		return fmt.Errorf("has invalid metadata: %w", err)
	}
	switch id := IDOf(object); {
	case object.GetAPIVersion() == "" || id.Kind == "" || id.Name == "" || len(content.IsPathSegmentName(id.Name)) > 0:
		return errors.New("needs a valid apiVersion, kind and metadata.name")
	case strings.Contains(id.Name, "${"):
		return fmt.Errorf("has an undeclared variable in its name %q: use ${cell}, or add the variable to the cell's values", id.Name)
	case id.Group == "" && strings.EqualFold(id.Kind, "Secret"):
		return errors.New("is a Secret, which every viewer of the KeySpace could read: create the Secret separately, and refer to it by name")
	case id.GroupKind == tripodKind("KeySpace"):
		return errors.New("is a KeySpace, and KeySpaces cannot be nested: create it separately")
	case object.GetNamespace() != "" && object.GetNamespace() != namespace:
		return fmt.Errorf("is in namespace %s, but a cell's objects are in the KeySpace's namespace: remove metadata.namespace", object.GetNamespace())
	case len(object.GetOwnerReferences()) > 0:
		return errors.New("has an owner reference, so garbage collection could delete the object. Remove metadata.ownerReferences")
	}
	return nil
}

func (c Cell) findDataset() (*v1alpha1.Dataset, error) {
	object := c.Find(ObjectID{tripodKind("Application"), c.Name})
	if object == nil {
		return nil, fmt.Errorf("spec.template.objects has no Application for cell %s. Add one with the name ${cell}, "+
			"or set `origin: Existing` in spec.cells to manage the cell's objects yourself", c.Name)
	}
	names, _, _ := unstructured.NestedStringSlice(object.Object, "spec", "datasets")
	var found []*v1alpha1.Dataset
	for i, object := range c.Objects {
		if IDOf(object).GroupKind != tripodKind("Dataset") {
			continue
		}
		dataset, err := decode[v1alpha1.Dataset](object)
		if err != nil {
			return nil, fmt.Errorf("for cell %s, spec.template.objects[%d] is not a valid Dataset: %w",
				c.Name, i, err)
		}
		if dataset.Spec.Driver == driverPostgreSQL && slices.Contains(names, dataset.Name) {
			found = append(found, dataset)
		}
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("cell %s needs exactly one PostgreSQL Dataset, but spec.template.objects gives it %d. "+
			"Define one Dataset with the driver postgresql, and list it in the Application's spec.datasets", c.Name, len(found))
	}
	return found[0], nil
}

func decode[T any](object *unstructured.Unstructured) (*T, error) {
	typed := new(T)
	return typed, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed)
}
