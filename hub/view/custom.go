package view

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/registry/customresource/tableconvertor"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/syncer"
)

var definitions = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// customPrinter prints custom resources by the printer columns of their
// definition, which is in the view itself: the first cluster's that has it.
type customPrinter struct {
	view     *View
	resource syncer.Resource
}

// Print implements Printer.
func (p customPrinter) Print(ctx context.Context, kind schema.GroupVersionKind, objects [][]byte) (*metav1.Table, bool, error) {
	columns, ok, err := p.columns()
	if err != nil || !ok {
		return nil, false, err
	}
	convertor, err := tableconvertor.New(columns)
	if err != nil {
		return nil, false, fmt.Errorf("cannot create the columns of %s: %w", p.resource.Resource, err)
	}
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
	for _, raw := range objects {
		var one unstructured.Unstructured
		if err := json.Unmarshal(raw, &one.Object); err != nil {
			return nil, false, fmt.Errorf("cannot decode an object of %s: %w", p.resource.Resource, err)
		}
		list.Items = append(list.Items, one)
	}
	table, err := convertor.ConvertToTable(ctx, list, &metav1.TableOptions{})
	return table, err == nil, err
}

func (p customPrinter) columns() ([]apiextensionsv1.CustomResourceColumnDefinition, bool, error) {
	for version, err := range p.view.definitionsOf(p.resource) {
		return version.AdditionalPrinterColumns, err == nil, err
	}
	return nil, false, nil
}

// declaresField reports whether any cluster's definition makes a field of the resource selectable.
func (v *View) declaresField(resource syncer.Resource, label string) bool {
	for version, err := range v.definitionsOf(resource) {
		if err == nil && slices.Contains(version.SelectableFields, apiextensionsv1.SelectableField{JSONPath: "." + label}) {
			return true
		}
	}
	return false
}

type definedVersion = apiextensionsv1.CustomResourceDefinitionVersion

// definitionsOf yields the resource's version as each cluster defines it.
func (v *View) definitionsOf(resource syncer.Resource) iter.Seq2[definedVersion, error] {
	return func(yield func(definedVersion, error) bool) {
		collection, ok := v.find(definitions)
		if !ok || resource.Group == "" {
			return
		}
		taken := collection.snapshot(func(string) bool { return true })
		key := &object{key: syncer.Key{Name: resource.Resource + "." + resource.Group}}
		for _, cluster := range taken.clusters {
			held, ok := taken.trees[cluster].Get(key)
			if !ok {
				continue
			}
			var definition apiextensionsv1.CustomResourceDefinition
			err := json.Unmarshal(held.json(nil), &definition)
			if err != nil && !yield(definedVersion{}, fmt.Errorf("cannot decode the definition of %s in cluster %s: %w", resource.Resource, cluster, err)) {
				return
			}
			for _, version := range definition.Spec.Versions {
				if version.Name == resource.Version && !yield(version, nil) {
					return
				}
			}
		}
	}
}
