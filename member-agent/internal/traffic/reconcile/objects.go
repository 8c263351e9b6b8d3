package reconcile

import (
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Empty returns an object that has only its kind.
func Empty(kind schema.GroupVersionKind) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	return object
}

// NewObject returns a manifest for Apply.
func NewObject(kind schema.GroupVersionKind, name string, spec map[string]any) *unstructured.Unstructured {
	object := Empty(kind)
	object.SetName(name)
	object.Object["spec"] = spec
	return object
}

// Decode fills a struct that has some of an object's fields, under their names in any letter case.
func Decode(object *unstructured.Unstructured, into any) error {
	data, err := json.Marshal(object.Object)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("cannot decode %s %s: %w", object.GetKind(), object.GetName(), err)
	}
	return nil
}
