package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

var namespaces = corev1.SchemeGroupVersion.WithResource("namespaces")

// tripod names one of Tripod's own resources.
var tripod = v1alpha1.GroupVersion.WithResource

// decode converts a custom resource to its type. It returns nil for no object.
func decode[T any](object runtime.Object) (*T, error) {
	content, ok := object.(*unstructured.Unstructured)
	if !ok {
		return nil, nil
	}
	out := new(T)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(content.Object, out); err != nil {
		return nil, fmt.Errorf("cannot read %s %s: %w", content.GetKind(), content.GetName(), err)
	}
	return out, nil
}

// get reads the current object from the hub. It returns nil if the object does not exist or the name is
// invalid.
func get[T any](ctx context.Context, r *Rules, resource schema.GroupVersionResource, namespace, name string) (*T, error) {
	if name == "" || len(rest.IsValidPathSegmentName(name))+len(rest.IsValidPathSegmentName(namespace)) > 0 {
		return nil, nil
	}
	object, err := r.cfg.Client.Resource(resource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s %s: %w", resource.Resource, name, err)
	}
	return decode[T](object)
}

// list reads the current objects of all namespaces.
func list[T any](ctx context.Context, r *Rules, resource schema.GroupVersionResource) ([]*T, error) {
	return listIn[T](ctx, r, resource, metav1.NamespaceAll)
}

func listIn[T any](ctx context.Context, r *Rules, resource schema.GroupVersionResource, namespace string) ([]*T, error) {
	objects, err := r.cfg.Client.Resource(resource).Namespace(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list %s: %w", resource.Resource, err)
	}
	out := make([]*T, len(objects.Items))
	for i := range objects.Items {
		if out[i], err = decode[T](&objects.Items[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// namespace reads a namespace of the hub, which may be too new for the catalog.
func (r *Rules) namespace(ctx context.Context, name string) (*corev1.Namespace, error) {
	if known := r.cfg.Catalog.Namespace(name); known != nil {
		return known, nil
	}
	found, err := get[corev1.Namespace](ctx, r, namespaces, "", name)
	return cmp.Or(found, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}), err
}

// allNamespaces prefers the catalog to a request.
func (r *Rules) allNamespaces(ctx context.Context) ([]*corev1.Namespace, error) {
	if r.cfg.Namespaces == nil {
		return list[corev1.Namespace](ctx, r, namespaces)
	}
	if err := r.cfg.Catalog.WaitSynced(ctx); err != nil {
		return nil, err
	}
	return r.cfg.Namespaces(), nil
}

// present returns the non-nil states of an object.
func present[T any](states ...*T) []*T {
	return slices.DeleteFunc(states, func(state *T) bool { return state == nil })
}

// resourceOf guesses the resource of a kind that the hub does not serve yet.
func (r *Rules) resourceOf(kind schema.GroupVersionKind) (resource placement.Resource, served bool, err error) {
	if kind.Version != "" {
		resource, served, err = r.cfg.Catalog.Resource(kind)
	}
	if !served {
		resource.GroupVersionResource, _ = meta.UnsafeGuessKindToResource(kind)
	}
	return resource, served, err
}
