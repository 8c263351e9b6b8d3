package templates

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/registry/generic"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/printers"
	printersinternal "k8s.io/kubernetes/pkg/printers/internalversion"
	printerstorage "k8s.io/kubernetes/pkg/printers/storage"
	"k8s.io/kubernetes/pkg/registry/core/service"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// serviceStorage keeps Services with upstream's strategy but without its
// allocators: the hub has no service network, a template may ask for an address
// of its member's network, and two templates for two members may ask for the
// same node port. A placed Service gets v1alpha1.DummyClusterIP, because tools wait for an address.
type serviceStorage struct{ *genericregistry.Store }

var (
	_ rest.ShortNamesProvider = serviceStorage{}
	_ rest.CategoriesProvider = serviceStorage{}
)

func newServiceStorage(options generic.RESTOptionsGetter) (serviceStorage, error) {
	store := &genericregistry.Store{
		NewFunc:                   func() runtime.Object { return &api.Service{} },
		NewListFunc:               func() runtime.Object { return &api.ServiceList{} },
		PredicateFunc:             service.Matcher,
		DefaultQualifiedResource:  api.Resource("services"),
		SingularQualifiedResource: api.Resource("service"),
		ReturnDeletedObject:       true,

		CreateStrategy:      serviceStrategy{service.Strategy},
		UpdateStrategy:      serviceStrategy{service.Strategy},
		DeleteStrategy:      service.Strategy,
		ResetFieldsStrategy: service.Strategy,

		BeginCreate: func(_ context.Context, obj runtime.Object, _ *metav1.CreateOptions) (genericregistry.FinishFunc, error) {
			pairClusterIPs(obj.(*api.Service), &api.Service{})
			return finished, nil
		},
		BeginUpdate: func(_ context.Context, obj, old runtime.Object, _ *metav1.UpdateOptions) (genericregistry.FinishFunc, error) {
			pairClusterIPs(obj.(*api.Service), old.(*api.Service))
			setDummy(obj.(*api.Service), old.(*api.Service).Spec.ClusterIP == v1alpha1.DummyClusterIP)
			return finished, nil
		},
		TableConvertor: printerstorage.TableConvertor{TableGenerator: printers.NewTableGenerator().With(printersinternal.AddHandlers)},
	}
	err := store.CompleteWithOptions(&generic.StoreOptions{RESTOptions: options, AttrFunc: service.GetAttrs})
	return serviceStorage{store}, err
}

// serviceStrategy is upstream's, but does not insist on the one port that
// upstream's allocator would have filled in before it validates.
type serviceStrategy struct{ rest.RESTCreateUpdateStrategy }

func (s serviceStrategy) Validate(ctx context.Context, obj runtime.Object) field.ErrorList {
	return s.RESTCreateUpdateStrategy.Validate(ctx, toValidate(obj))
}

func (s serviceStrategy) ValidateUpdate(ctx context.Context, obj, old runtime.Object) field.ErrorList {
	next, before := toValidate(obj), toValidate(old)
	if next.Spec.ClusterIP == "" { // each cluster keeps the address that it has
		before.Spec.ClusterIP, before.Spec.ClusterIPs = "", nil
	}
	return s.RESTCreateUpdateStrategy.ValidateUpdate(ctx, next, before)
}

// toValidate returns obj without the dummy address, and with a health check node port if a service
// of its kind must have one.
func toValidate(obj runtime.Object) *api.Service {
	s := obj.(*api.Service).DeepCopy()
	setDummy(s, false)
	if s.Spec.Type == api.ServiceTypeLoadBalancer && s.Spec.ExternalTrafficPolicy == api.ServiceExternalTrafficPolicyLocal {
		s.Spec.HealthCheckNodePort = cmp.Or(s.Spec.HealthCheckNodePort, 32767)
	}
	return s
}

// setDummy leaves an address alone that a person has written.
func setDummy(s *api.Service, placed bool) {
	if s.Spec.ClusterIP == v1alpha1.DummyClusterIP {
		s.Spec.ClusterIP, s.Spec.ClusterIPs = "", nil
	}
	if placed && s.Spec.ClusterIP == "" && s.Spec.Type != api.ServiceTypeExternalName {
		s.Spec.ClusterIP, s.Spec.ClusterIPs = v1alpha1.DummyClusterIP, []string{v1alpha1.DummyClusterIP}
	}
}

// serviceStatus is the subresource: a store of which only get, update and patch are served.
type serviceStatus struct {
	rest.Patcher
	rest.ResetFieldsStrategy
}

// Destroy leaves the store to the resource itself.
func (serviceStatus) Destroy() {}

func (s serviceStorage) status() serviceStatus {
	store := *s.Store
	store.UpdateStrategy, store.ResetFieldsStrategy, store.BeginUpdate = serviceStatusStrategy{service.StatusStrategy}, service.StatusStrategy, nil
	return serviceStatus{&store, &store}
}

// Update makes no object, also not for server-side apply.
func (s serviceStatus) Update(ctx context.Context, name string, object rest.UpdatedObjectInfo, validateNew rest.ValidateObjectFunc,
	validate rest.ValidateObjectUpdateFunc, _ bool, options *metav1.UpdateOptions) (runtime.Object, bool, error) {
	return s.Patcher.Update(ctx, name, object, validateNew, validate, false, options)
}

type serviceStatusStrategy struct{ rest.RESTUpdateStrategy }

func (serviceStatusStrategy) AllowCreateOnUpdate() bool { return false }

func (s serviceStatusStrategy) PrepareForUpdate(ctx context.Context, obj, old runtime.Object) {
	s.RESTUpdateStrategy.PrepareForUpdate(ctx, obj, old)
	setDummy(obj.(*api.Service), true)
}

func finished(context.Context, bool) {}

// ShortNames are kubectl's.
func (serviceStorage) ShortNames() []string { return []string{"svc"} }

// Categories are kubectl's.
func (serviceStorage) Categories() []string { return []string{"all"} }

// pairClusterIPs keeps clusterIP and clusterIPs, of which clients may set
// either, in step, as upstream's allocator does on its way.
func pairClusterIPs(s, old *api.Service) {
	if s.Spec.ClusterIP == "" && s.Spec.Type != api.ServiceTypeExternalName && old.Spec.ClusterIP == api.ClusterIPNone {
		s.Spec.ClusterIP = api.ClusterIPNone // as in a cluster, a headless Service stays one
	}
	singular, plural := s.Spec.ClusterIP, s.Spec.ClusterIPs
	singularChanged := singular != old.Spec.ClusterIP
	pluralChanged := !slices.Equal(plural, old.Spec.ClusterIPs)
	switch {
	case singular == "" && singularChanged && !pluralChanged:
		s.Spec.ClusterIPs = nil
	case singular != "" && singularChanged && !pluralChanged, singular != "" && len(plural) == 0:
		s.Spec.ClusterIPs = []string{singular}
	case singular == "" && len(plural) > 0 && pluralChanged:
		s.Spec.ClusterIP = plural[0]
	}
}
