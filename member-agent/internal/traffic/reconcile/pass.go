package reconcile

import (
	"context"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Pass is one call of a driver for one GlobalService. Except for Requeue, it is not safe for concurrent use.
// Kubernetes' own kinds are read as their Go types, and all other kinds as Unstructured.
type Pass struct {
	Cluster *Cluster
	// Service must not be modified. Key is its NAMESPACE/NAME.
	Service *v1alpha1.GlobalService
	Key     string
	// HubCurrent is false while this cluster has no lease from the hub, so that Service may be outdated.
	HubCurrent bool
	// Status is reported to the hub. Addresses and BackendReady start with their last values, so that a
	// pass that fails early does not make other clusters drop this one.
	Status v1alpha1.ClusterRoute
	// Split is reported to pod updates.
	Split SplitProof

	written map[dependency]lastWrite
	kept    map[dependency]bool
}

// Requeue asks for another pass. It may be called from any goroutine, also after this pass has ended.
func (p *Pass) Requeue(after time.Duration) { p.Cluster.requeue(p.Key, after) }

// Get reads an object from the cache. A change of that object, or its creation, causes another pass.
// Of Pods, ConfigMaps, Deployments and DaemonSets, the cache holds only those of proxies. It holds all objects of
// other kinds, so read Secrets with Cluster.Client instead.
func (p *Pass) Get(ctx context.Context, namespace, name string, into client.Object) error {
	kind, err := p.Cluster.watch(ctx, into)
	if err != nil {
		return err
	}
	p.Cluster.dependencies.add(p.Key, dependency{kind, namespace, name})
	return p.Cluster.cache.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into)
}

// List reads the selected objects of example's kind from the cache, sorted by name. An empty namespace
// means all. A change of the result causes another pass.
func List[T client.Object](ctx context.Context, p *Pass, example T, namespace string, selector Selector) ([]T, error) {
	kind, err := p.Cluster.watch(ctx, example)
	if err != nil {
		return nil, err
	}
	p.Cluster.dependencies.add(p.Key, dependency{kind, namespace, string(selector)})
	list := p.Cluster.emptyList(kind)
	if err := p.Cluster.cache.List(ctx, list, client.InNamespace(namespace), client.MatchingFields{indexName: string(selector)}); err != nil {
		return nil, err
	}
	var items []T
	err = meta.EachListItem(list, func(item runtime.Object) error {
		items = append(items, item.(T))
		return nil
	})
	slices.SortFunc(items, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
	return items, err
}

func (c *Cluster) empty(kind schema.GroupVersionKind) client.Object {
	if typed, err := c.Client.Scheme().New(kind); err == nil {
		return typed.(client.Object)
	}
	return Empty(kind)
}

func (c *Cluster) emptyList(kind schema.GroupVersionKind) client.ObjectList {
	kind.Kind += "List"
	if typed, err := c.Client.Scheme().New(kind); err == nil {
		return typed.(client.ObjectList)
	}
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(kind)
	return list
}
