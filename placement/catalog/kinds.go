package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// KindState is what the catalog knows of a kind of template.
type KindState int

// States of a kind. Only with KindServed does an absent template mean that
// there is none.
const (
	// KindPending: being looked for, or being read for the first time.
	KindPending KindState = iota
	// KindServed: its templates are all in the catalog.
	KindServed
	// KindUnknown: the hub does not serve it.
	KindUnknown
	// KindNotPlaceable: its objects mean something in the hub alone, or cannot be watched.
	KindNotPlaceable
)

type kind struct {
	state    KindState
	resource placement.Resource
	informer cache.SharedIndexInformer
	synced   atomic.Bool
	cancel   context.CancelFunc
}

// Kind is what the catalog knows of a kind.
func (c *Catalog) Kind(gvk schema.GroupVersionKind) KindState {
	_, state := c.served(gvk)
	return state
}

// Named is the template that a selector names, in the placement's namespace or in none.
func (c *Catalog) Named(p *v1alpha1.Placement, s v1alpha1.ResourceSelector) v1alpha1.TemplateReference {
	ref := v1alpha1.TemplateReference{APIVersion: s.APIVersion, Kind: s.Kind, Namespace: p.Namespace, Name: s.Name}
	if c.ClusterWide(ref.GroupVersionKind()) {
		ref.Namespace = ""
	}
	return ref
}

// ClusterWide is true for a kind that is known to have no namespace.
func (c *Catalog) ClusterWide(gvk schema.GroupVersionKind) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.kinds[gvk] != nil && c.kinds[gvk].resource.ClusterWide
}

func (c *Catalog) served(gvk schema.GroupVersionKind) (cache.SharedIndexInformer, KindState) {
	c.mu.Lock()
	k := c.kinds[gvk]
	c.mu.Unlock()
	if k == nil || k.state == KindServed && !k.synced.Load() {
		return nil, KindPending
	}
	return k.informer, k.state
}

// Templates of a kind in a namespace, "" for a kind that is in none. Unless the kind is
// KindServed the list says nothing about what exists.
func (c *Catalog) Templates(gvk schema.GroupVersionKind, namespace string) []*unstructured.Unstructured {
	if informer, state := c.served(gvk); state == KindServed {
		return indexed[*unstructured.Unstructured](informer, cache.NamespaceIndex, namespace)
	}
	return nil
}

// Template by name, or nil, which says nothing unless the kind is KindServed.
func (c *Catalog) Template(ref v1alpha1.TemplateReference) *unstructured.Unstructured {
	if informer, state := c.served(ref.GroupVersionKind()); state == KindServed {
		return named[*unstructured.Unstructured](informer, cache.NewObjectName(ref.Namespace, ref.Name).String())
	}
	return nil
}

// Exists asks the store, linearizably, whether a template is there. It is what
// a tombstone for a template that went is checked with.
func (c *Catalog) Exists(ctx context.Context, ref v1alpha1.TemplateReference) (*unstructured.Unstructured, error) {
	resource, served, err := c.Resource(ref.GroupVersionKind())
	if err != nil {
		return nil, err
	}
	if !served {
		return nil, fmt.Errorf("cannot look up %s %s, because the hub does not currently serve that kind in %s. Check its CRD on the hub",
			ref.Kind, ref.Name, ref.APIVersion)
	}
	obj, err := c.client.Resource(resource.GroupVersionResource).Namespace(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err) { // which is that of a kind that has gone
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s %s/%s: %w", ref.Kind, ref.Namespace, ref.Name, err)
	}
	return obj, nil
}

// Resource is the name under which the hub serves a kind that can be placed; false for any
// other kind.
func (c *Catalog) Resource(gvk schema.GroupVersionKind) (placement.Resource, bool, error) {
	c.mu.Lock()
	k := c.kinds[gvk]
	c.mu.Unlock()
	if k != nil && k.state == KindServed {
		return k.resource, true, nil
	}
	resource, state, err := c.discover(gvk)
	return resource, state == KindServed, err
}

// want has serveKinds watch a kind from now on.
func (c *Catalog) want(gvk schema.GroupVersionKind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.kinds[gvk]; c.wanted.Has(gvk) || k != nil && k.state == KindServed {
		return
	}
	c.wanted.Insert(gvk)
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *Catalog) serveKinds(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	retry := time.NewTicker(c.config.Retry)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-retry.C:
		}
		c.mu.Lock()
		wanted := c.wanted.UnsortedList()
		c.mu.Unlock()
		for _, gvk := range wanted {
			c.serveKind(ctx, &running, gvk)
		}
	}
}

func (c *Catalog) serveKind(ctx context.Context, running *sync.WaitGroup, gvk schema.GroupVersionKind) {
	resource, state, err := c.discover(gvk)
	if err != nil {
		c.config.Log.Warn("API discovery failed for a kind that a Placement selects", "kind", gvk.String(), "error", err)
		return
	}
	k := &kind{state: state, resource: resource}
	if state == KindServed {
		k.informer = dynamicinformer.NewFilteredDynamicInformer(c.client, resource.GroupVersionResource, "", 0,
			cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}, nil).Informer()
		kindCtx, cancel := context.WithCancel(ctx)
		k.cancel = cancel
		_ = k.informer.SetWatchErrorHandlerWithContext(func(ctx context.Context, r *cache.Reflector, err error) {
			if apierrors.IsNotFound(err) {
				c.unserved(gvk, k)
				return
			}
			cache.DefaultWatchErrorHandler(ctx, r, err)
		})
		c.notify(k.informer)
		running.Go(func() { k.informer.RunWithContext(kindCtx) })
		running.Go(func() {
			if cache.WaitForCacheSync(kindCtx.Done(), k.informer.HasSynced) {
				k.synced.Store(true)
				c.emit(Event{Object: gvk})
			}
		})
	}
	c.mu.Lock()
	had := c.kinds[gvk]
	c.kinds[gvk] = k
	if state != KindUnknown {
		c.wanted.Delete(gvk)
	}
	c.mu.Unlock()
	if had == nil || had.state != state {
		c.emit(Event{Object: gvk})
	}
}

// unserved forgets a kind whose API went away: its templates are unknown from
// then on, not absent.
func (c *Catalog) unserved(gvk schema.GroupVersionKind, k *kind) {
	c.mu.Lock()
	current := c.kinds[gvk] == k
	if current {
		c.kinds[gvk] = &kind{state: KindUnknown}
		c.wanted.Insert(gvk)
	}
	c.mu.Unlock()
	k.cancel()
	if current {
		c.emit(Event{Object: gvk})
	}
}

func (c *Catalog) discover(gvk schema.GroupVersionKind) (placement.Resource, KindState, error) {
	resources, err := c.disco.ServerResourcesForGroupVersion(gvk.GroupVersion().String())
	if apierrors.IsNotFound(err) {
		return placement.Resource{}, KindUnknown, nil
	}
	if err != nil {
		return placement.Resource{}, KindPending, fmt.Errorf("cannot discover %s: %w", gvk.GroupVersion(), err)
	}
	for _, r := range resources.APIResources {
		if r.Kind != gvk.Kind || strings.Contains(r.Name, "/") {
			continue
		}
		if v1alpha1.NeverPlaced(gvk.GroupKind()) || !slices.Contains(r.Verbs, "watch") {
			return placement.Resource{}, KindNotPlaceable, nil
		}
		return placement.Resource{GroupVersionResource: gvk.GroupVersion().WithResource(r.Name), ClusterWide: !r.Namespaced}, KindServed, nil
	}
	return placement.Resource{}, KindUnknown, nil
}
