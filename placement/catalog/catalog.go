// Package catalog keeps a hub member's warm copy of what placement works with:
// placements, clusters, tombstones, and the templates of every kind that a
// placement names, custom kinds included. Every member runs one, so that a new
// leader decides, and every member renders, without reading first.
package catalog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Config of a Catalog.
type Config struct {
	// RESTConfig reaches the member's own API server.
	RESTConfig *rest.Config
	// Feed lists and watches one of Tripod's kinds below the API server. Optional.
	Feed func(client.Object) (cache.ListerWatcher, error)
	// Retry is how soon a kind that is not served is looked for again. 2 s by
	// default.
	Retry time.Duration
	Log   *slog.Logger
}

// Catalog is safe for concurrent use. What it returns is shared: read only.
type Catalog struct {
	config     Config
	client     dynamic.Interface
	disco      discovery.DiscoveryInterface
	placements cache.SharedIndexInformer
	clusters   cache.SharedIndexInformer
	tombstones cache.SharedIndexInformer
	slices     cache.SharedIndexInformer
	namespaces cache.SharedIndexInformer
	revisions  cache.SharedIndexInformer
	orders     cache.SharedIndexInformer
	freezes    cache.SharedIndexInformer
	images     cache.SharedIndexInformer
	quotas     cache.SharedIndexInformer
	approvals  cache.SharedIndexInformer
	own        []cache.SharedIndexInformer // all of the above
	wake       chan struct{}

	mu       sync.Mutex
	wanted   sets.Set[schema.GroupVersionKind] // named by a placement, and not served yet
	kinds    map[schema.GroupVersionKind]*kind
	handlers map[int]func(Event)
	next     int
}

// New returns a Catalog that is filled by Run.
func New(config Config) (*Catalog, error) {
	if config.RESTConfig == nil {
		return nil, errors.New("internal error: the hub's cache of Placements was started without a connection to the API server (RESTConfig). Report this bug")
	}
	if config.Retry == 0 {
		config.Retry = 2 * time.Second
	}
	if config.Log == nil {
		config.Log = slog.Default()
	}
	api, err := dynamic.NewForConfig(config.RESTConfig)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client of the hub's API: %w", err)
	}
	disco, err := discovery.NewDiscoveryClientForConfig(config.RESTConfig)
	if err != nil {
		return nil, fmt.Errorf("cannot create a discovery client of the hub's API: %w", err)
	}
	c := &Catalog{
		config: config, client: api, disco: disco, wake: make(chan struct{}, 1),
		wanted: sets.New[schema.GroupVersionKind](), kinds: map[schema.GroupVersionKind]*kind{}, handlers: map[int]func(Event){},
	}
	ours := v1alpha1.GroupVersion.WithResource
	c.namespaces = c.informer(corev1.SchemeGroupVersion.WithResource("namespaces"), &corev1.Namespace{})
	c.placements = c.informer(ours("placements"), &v1alpha1.Placement{})
	c.slices = c.informer(ours("placementslices"), &v1alpha1.PlacementSlice{})
	c.clusters = c.informer(ours("clusters"), &v1alpha1.Cluster{})
	c.tombstones = c.informer(ours("tombstones"), &v1alpha1.Tombstone{})
	c.approvals = c.informer(ours("approvals"), &v1alpha1.Approval{})
	c.images = c.informer(ours("imagepolicies"), &v1alpha1.ImagePolicy{})
	c.orders = c.informer(ours("releaseorders"), &v1alpha1.ReleaseOrder{})
	c.freezes = c.informer(ours("freezewindows"), &v1alpha1.FreezeWindow{})
	c.quotas = c.informer(ours("fleetquotas"), &v1alpha1.FleetQuota{})
	c.watchRevisions()
	return c, nil
}

// informer watches a kind and keeps it typed.
func (c *Catalog) informer(resource schema.GroupVersionResource, example client.Object) cache.SharedIndexInformer {
	indexers := cache.Indexers{cache.NamespaceIndex: indexByReach, byObject: indexByObject, byPlacement: indexByPlacement}
	informer := dynamicinformer.NewFilteredDynamicInformer(c.client, resource, "", 0, indexers, nil).Informer()
	if c.config.Feed != nil && resource.Group == v1alpha1.GroupVersion.Group {
		informer = cache.NewSharedIndexInformer(newLateFeed(func() (cache.ListerWatcher, error) { return c.config.Feed(example) }), example, 0, indexers)
	}
	_ = informer.SetTransform(func(in any) (any, error) {
		u, ok := in.(*unstructured.Unstructured)
		if !ok {
			return in, nil
		}
		out := example.DeepCopyObject()
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, out); err != nil {
			return nil, fmt.Errorf("cannot read %s %s/%s: %w", resource.Resource, u.GetNamespace(), u.GetName(), err)
		}
		return out, nil
	})
	c.notify(informer)
	c.own = append(c.own, informer)
	return informer
}

// Run keeps the catalog until ctx ends.
func (c *Catalog) Run(ctx context.Context) error {
	var running sync.WaitGroup
	for _, informer := range c.own {
		running.Go(func() { informer.RunWithContext(ctx) })
	}
	running.Go(func() { c.serveKinds(ctx) })
	running.Wait()
	return nil
}

// Fleet is the id of this fleet, which every member and every restored hub knows it by:
// the uid of the hub's namespace kube-system. Empty until it was read.
func (c *Catalog) Fleet() string {
	if system := c.Namespace(metav1.NamespaceSystem); system != nil {
		return string(system.UID)
	}
	return ""
}

// WaitSynced waits for the first complete read of our own kinds.
func (c *Catalog) WaitSynced(ctx context.Context) error {
	synced := func() bool {
		return !slices.ContainsFunc(c.own, func(i cache.SharedIndexInformer) bool { return !i.HasSynced() })
	}
	if !synced() && !cache.WaitForCacheSync(ctx.Done(), synced) {
		return fmt.Errorf("the hub's caches of Placements, Clusters and Tombstones did not finish syncing: %w", ctx.Err())
	}
	return nil
}

// Placements of all namespaces, in no order.
func (c *Catalog) Placements() []*v1alpha1.Placement {
	return list[*v1alpha1.Placement](c.placements)
}

// Clusters of the fleet, in no order.
func (c *Catalog) Clusters() []*v1alpha1.Cluster { return list[*v1alpha1.Cluster](c.clusters) }

// Cluster by name, or nil.
func (c *Catalog) Cluster(name string) *v1alpha1.Cluster {
	return named[*v1alpha1.Cluster](c.clusters, name)
}

// Namespaces returns the hub's namespaces, in no order.
func (c *Catalog) Namespaces() []*corev1.Namespace { return list[*corev1.Namespace](c.namespaces) }

// Namespace of the hub by name, or nil.
func (c *Catalog) Namespace(name string) *corev1.Namespace {
	return named[*corev1.Namespace](c.namespaces, name)
}

// PlacementsIn one namespace, in no order. Those of no namespace are the placements that may select
// objects without one.
func (c *Catalog) PlacementsIn(namespace string) []*v1alpha1.Placement {
	return indexed[*v1alpha1.Placement](c.placements, cache.NamespaceIndex, namespace)
}

// MayHaveFleetQuota is false if the cache has synced and holds no FleetQuota of the namespace.
func (c *Catalog) MayHaveFleetQuota(namespace string) bool {
	return !c.quotas.HasSynced() || len(indexed[*v1alpha1.FleetQuota](c.quotas, cache.NamespaceIndex, namespace)) > 0
}

// Tombstones not carried out yet, in no order.
func (c *Catalog) Tombstones() []*v1alpha1.Tombstone {
	return list[*v1alpha1.Tombstone](c.tombstones)
}

func named[T any](informer cache.SharedIndexInformer, key string) T {
	obj, _, _ := informer.GetStore().GetByKey(key) // a store in memory never fails
	found, _ := obj.(T)
	return found
}

func list[T any](informer cache.SharedIndexInformer) []T { return typed[T](informer.GetStore().List()) }

func typed[T any](objects []any) []T {
	var out []T
	for _, obj := range objects {
		if one, ok := obj.(T); ok {
			out = append(out, one)
		}
	}
	return out
}
