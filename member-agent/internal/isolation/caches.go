package isolation

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	coordinationlisters "k8s.io/client-go/listers/coordination/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// watches is a set of running informers.
type watches struct {
	informers []cache.SharedIndexInformer
	stops     []func()
}

func (w watches) synced() bool {
	return !slices.ContainsFunc(w.informers, func(informer cache.SharedIndexInformer) bool { return !informer.HasSynced() })
}

func (w watches) stop() {
	for _, stop := range w.stops {
		stop()
	}
}

type clusterCache struct {
	watches
	namespaces corelisters.NamespaceLister
	nodes      corelisters.NodeLister
	leases     coordinationlisters.LeaseNamespaceLister
}

// checkOptIn says why the hub's namespace may not act in the cluster's namespace of that name, or is empty.
func (c *clusterCache) checkOptIn(name string, uid types.UID) string {
	namespace, err := c.namespaces.Get(name)
	if err != nil {
		return err.Error()
	}
	if inHub := (v1alpha1.HubNamespace{Name: name, UID: uid}); !inHub.Has(namespace.Labels) {
		return inHub.Refusal(namespace.Labels)
	}
	return ""
}

type namespaceCache struct {
	watches
	pods     corelisters.PodLister
	services corelisters.ServiceLister
	// grouped is true once the groups of a pass include this namespace.
	grouped bool
}

// updateCaches runs only the informers that policies and requests need. It reports whether the cluster's cache is usable.
func (i *isolator) updateCaches(active bool) bool {
	needed, namespaces := len(i.policies) > 0, map[string]bool{}
	for _, p := range i.policies {
		if active && p.Pods != nil {
			namespaces[p.Namespace] = true
		}
	}
	for _, r := range i.records {
		needed = needed || r.Status.EndedAt == nil
		if active && r.Spec.Kind == v1alpha1.IsolatePod && r.Status.Phase == "" {
			namespaces[r.Namespace] = true
		}
	}
	for name, c := range i.namespaces {
		if !namespaces[name] {
			c.stop()
			delete(i.namespaces, name)
		}
	}
	for name := range namespaces {
		if i.namespaces[name] == nil {
			core := i.newFactory(name).Core().V1()
			i.namespaces[name] = &namespaceCache{watches: i.watch(core.Pods().Informer(), core.Services().Informer()),
				pods: core.Pods().Lister(), services: core.Services().Lister()}
		}
	}
	switch {
	case needed && i.cluster == nil:
		factory := i.newFactory(corev1.NamespaceNodeLease)
		core, leases := factory.Core().V1(), factory.Coordination().V1().Leases()
		i.cluster = &clusterCache{i.watch(core.Namespaces().Informer(), core.Nodes().Informer(), leases.Informer()),
			core.Namespaces().Lister(), core.Nodes().Lister(), leases.Lister().Leases(corev1.NamespaceNodeLease)}
	case !needed && i.cluster != nil:
		i.cluster.stop()
		i.cluster, i.nodes = nil, nil
	}
	return needed && i.cluster.synced()
}

func (i *isolator) newFactory(namespace string) informers.SharedInformerFactory {
	return informers.NewSharedInformerFactoryWithOptions(i.client, 0, informers.WithNamespace(namespace), informers.WithTransform(func(object any) (any, error) {
		if o, ok := object.(metav1.Object); ok {
			o.SetManagedFields(nil)
		}
		return object, nil
	}))
}

func (i *isolator) watch(all ...cache.SharedIndexInformer) watches {
	w := watches{informers: all}
	for _, informer := range all {
		w.stops = append(w.stops, i.spawn(informer.RunWithContext))
	}
	return w
}
