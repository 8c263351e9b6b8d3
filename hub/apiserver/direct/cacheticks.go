package direct

import (
	"sync"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	genericregistry "k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"
	"k8s.io/apiserver/pkg/storage/storagebackend"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/internal/controller/tickclock"
)

// AlignedCaches gives every resource a watch cache whose timers share the process's ticks. Each cache has a bookmark timer of about
// a second with jitter, so an idle hub member would otherwise wake some fifty times per second for them.
type AlignedCaches struct {
	genericregistry.RESTOptionsGetter
}

// GetRESTOptions implements genericregistry.RESTOptionsGetter.
func (g AlignedCaches) GetRESTOptions(resource schema.GroupResource, example runtime.Object) (genericregistry.RESTOptions, error) {
	options, err := g.RESTOptionsGetter.GetRESTOptions(resource, example)
	options.Decorator = openCached
	return options, err
}

// openCached opens a resource's storage behind a watch cache. It differs from registry.StorageWithCacher only in the cache's clock.
func openCached(config *storagebackend.ConfigForResource, prefix string, key func(runtime.Object) (string, error), one, many func() runtime.Object,
	attributes storage.AttrFunc, triggers storage.IndexerFuncs, indexers *cache.Indexers) (storage.Interface, factory.DestroyFunc, error) {
	raw, closeRaw, err := genericregistry.NewRawStorage(config, one, many, prefix)
	if err != nil {
		return nil, nil, err
	}
	watchCache, err := cacher.NewCacherFromConfig(cacher.Config{
		Clock: tickclock.Clock{}, Storage: raw, Versioner: storage.APIObjectVersioner{},
		GroupResource: config.GroupResource, Codec: config.Codec, EventsHistoryWindow: config.EventsHistoryWindow,
		ResourcePrefix: prefix, KeyFunc: key, NewFunc: one, NewListFunc: many, GetAttrsFunc: attributes, IndexerFuncs: triggers, Indexers: indexers,
	})
	if err != nil {
		closeRaw()
		return nil, nil, err
	}
	cached := cacher.NewCacheDelegator(watchCache, raw)
	return cached, sync.OnceFunc(func() {
		cached.Stop()
		watchCache.Stop()
		closeRaw()
	}), nil
}
