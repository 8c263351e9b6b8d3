package direct

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	genericregistry "k8s.io/apiserver/pkg/registry/generic"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// TestSeldomWatchedKindsHaveNoWatchCache fails when a kind that people watch loses its own.
func TestSeldomWatchedKindsHaveNoWatchCache(t *testing.T) {
	of := func(group, resource string) bool {
		options, err := SeldomWatched{cached{}}.GetRESTOptions(schema.GroupResource{Group: group, Resource: resource}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return options.Decorator != nil
	}
	for _, resource := range []string{"recoveryruns", "datasets"} {
		if !of(v1alpha1.GroupVersion.Group, resource) {
			t.Errorf("%s has a watch cache", resource)
		}
		if of("another.example", resource) {
			t.Errorf("%s of another group has none", resource)
		}
	}
	if of(v1alpha1.GroupVersion.Group, "applications") {
		t.Error("applications have no watch cache")
	}
}

// cached stands for upstream's options; no decorator is its own.
type cached struct{}

func (cached) GetRESTOptions(schema.GroupResource, runtime.Object) (genericregistry.RESTOptions, error) {
	return genericregistry.RESTOptions{}, nil
}
