package direct

import (
	"context"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	genericregistry "k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"
	"k8s.io/apiserver/pkg/storage/storagebackend"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/client-go/tools/cache"
)

// PromptLists answers consistent lists without delay. A watch cache asks the store ten times a
// second how far it is, so a client that writes and lists in turn, as the admission of
// placements does, would get ten answers a second.
type PromptLists struct {
	genericregistry.RESTOptionsGetter
}

// GetRESTOptions implements genericregistry.RESTOptionsGetter.
func (g PromptLists) GetRESTOptions(resource schema.GroupResource, example runtime.Object) (genericregistry.RESTOptions, error) {
	options, err := g.RESTOptionsGetter.GetRESTOptions(resource, example)
	open := options.Decorator
	options.Decorator = func(config *storagebackend.ConfigForResource, prefix string, key func(runtime.Object) (string, error), one, many func() runtime.Object,
		attributes storage.AttrFunc, triggers storage.IndexerFuncs, indexers *cache.Indexers) (storage.Interface, factory.DestroyFunc, error) {
		opened, destroy, err := open(config, prefix, key, one, many, attributes, triggers, indexers)
		if _, cached := opened.(*cacher.CacheDelegator); cached {
			opened = promptCache{opened}
		}
		return opened, destroy, err
	}
	return options, err
}

type promptCache struct{ storage.Interface }

// GetList takes the steps of upstream's consistent list, and asks for the progress between them.
// If the cache fails, upstream answers in its own way, which can fall back to the store.
func (c promptCache) GetList(ctx context.Context, key string, options storage.ListOptions, into runtime.Object) error {
	if options.ResourceVersion != "" || options.Predicate.Continue != "" || options.Predicate.Limit > 0 {
		return c.Interface.GetList(ctx, key, options, into)
	}
	revision, err := c.GetCurrentResourceVersion(ctx)
	if err != nil {
		return err
	}
	since := options
	since.ResourceVersion, since.ResourceVersionMatch = strconv.FormatUint(revision, 10), metav1.ResourceVersionMatchNotOlderThan
	if c.RequestWatchProgress(ctx) == nil && c.Interface.GetList(ctx, key, since, into) == nil {
		return nil
	}
	return c.Interface.GetList(ctx, key, options, into)
}
