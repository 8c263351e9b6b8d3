package switchboard

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
)

// ServicesAt is Config.Services from an API server, which need not serve yet.
func ServicesAt(api *rest.Config) (cache.ListerWatcher, error) {
	config := rest.CopyConfig(api)
	config.APIPath, config.GroupVersion = "/apis", &v1alpha1.GroupVersion
	config.ContentType, config.AcceptContentTypes = runtime.ContentTypeJSON, runtime.ContentTypeJSON
	config.NegotiatedSerializer = serializer.NewCodecFactory(kinds.Scheme()).WithoutConversion()
	client, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("cannot create the API client for GlobalServices: %w", err)
	}
	return cache.NewListWatchFromClient(client, "globalservices", "", fields.Everything()), nil
}

const byHost = "host"

// services are the GlobalServices as the member saw them last. Nobody may change one.
type services struct{ cache.SharedIndexInformer }

func newServices(source cache.ListerWatcher) services {
	return services{cache.NewSharedIndexInformer(source, &v1alpha1.GlobalService{}, 0, cache.Indexers{
		byHost: func(obj any) ([]string, error) {
			return []string{traffic.CanonicalHost(obj.(*v1alpha1.GlobalService).Spec.Host)}, nil
		},
	})}
}

func keyOf(g *v1alpha1.GlobalService) string { return g.Namespace + "/" + g.Name }

// get is nil for a service that does not exist.
func (s services) get(service string) *v1alpha1.GlobalService {
	obj, _, _ := s.GetStore().GetByKey(service) // a store in memory has no errors
	g, _ := obj.(*v1alpha1.GlobalService)
	return g
}

func (s services) all() []*v1alpha1.GlobalService { return typed(s.GetStore().List()) }

// namesakes are the services with the host of g.
func (s services) namesakes(g *v1alpha1.GlobalService) []*v1alpha1.GlobalService {
	found, _ := s.GetIndexer().ByIndex(byHost, traffic.CanonicalHost(g.Spec.Host)) // the index exists
	return typed(found)
}

func typed(objects []any) []*v1alpha1.GlobalService {
	all := make([]*v1alpha1.GlobalService, len(objects))
	for i, obj := range objects {
		all[i] = obj.(*v1alpha1.GlobalService)
	}
	return all
}

// follow shows seen every service, and then each change as the service before and after, until
// ctx ends. It runs synced when the services of the beginning have been shown.
func (s services) follow(ctx context.Context, seen func(*v1alpha1.GlobalService), synced func()) error {
	show := func(obj any) {
		if gone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
			obj = gone.Obj
		}
		if g, ok := obj.(*v1alpha1.GlobalService); ok {
			seen(g)
		}
	}
	registration, err := s.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: show, DeleteFunc: show, UpdateFunc: func(before, after any) { show(before); show(after) },
	})
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("cannot watch global services: %w", err)
	}
	if cache.WaitForCacheSync(ctx.Done(), registration.HasSynced) {
		synced()
	}
	<-ctx.Done()
	return s.RemoveEventHandler(registration)
}
