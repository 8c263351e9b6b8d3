package podupdate

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// watches caches a namespace while it has an update. It is safe for concurrent use.
type watches struct {
	client  kubernetes.Interface
	changed func(namespace string)
	running sync.WaitGroup

	mu         sync.Mutex
	namespaces map[string]*namespaceCache
}

type namespaceCache struct {
	informers map[reflect.Type]cache.SharedInformer
	users     map[Key]bool
	stop      chan struct{}
}

// acquire returns a cache that has synced.
func (w *watches) acquire(ctx context.Context, key Key) (*namespaceCache, error) {
	w.mu.Lock()
	c := w.namespaces[key.Namespace]
	if c == nil {
		c = w.start(key.Namespace)
		w.namespaces[key.Namespace] = c
	}
	c.users[key] = true
	w.mu.Unlock()
	for kind, informer := range c.informers {
		select {
		case <-informer.HasSyncedChecker().Done():
		case <-ctx.Done():
			return nil, fmt.Errorf("cannot list the %ss in namespace %s: %w", kind.Elem().Name(), key.Namespace, ctx.Err())
		}
	}
	return c, nil
}

func (w *watches) start(namespace string) *namespaceCache {
	c := &namespaceCache{informers: map[reflect.Type]cache.SharedInformer{}, users: map[Key]bool{}, stop: make(chan struct{})}
	changed := func(any) { w.changed(namespace) }
	watch := func(group cache.Getter, resource string, example client.Object) {
		informer := cache.NewSharedInformer(cache.NewFilteredListWatchFromClient(group, resource, namespace, func(o *metav1.ListOptions) {
			if o.ResourceVersion == "0" { // The first list must include the writes of the previous agent pod.
				o.ResourceVersion = ""
			}
		}), example, 0)
		_ = informer.SetTransform(dropUnusedFields) // It fails only for a started informer.
		handler := cache.ResourceEventHandlerFuncs{AddFunc: changed, DeleteFunc: changed, UpdateFunc: func(_, object any) { changed(object) }}
		_, _ = informer.AddEventHandler(handler) // It fails only for a stopped informer.
		c.informers[reflect.TypeOf(example)] = informer
		w.running.Go(func() { informer.Run(c.stop) })
	}
	apps, core := w.client.AppsV1().RESTClient(), w.client.CoreV1().RESTClient()
	watch(apps, "deployments", &appsv1.Deployment{})
	watch(apps, "statefulsets", &appsv1.StatefulSet{})
	watch(apps, "replicasets", &appsv1.ReplicaSet{})
	watch(core, "pods", &corev1.Pod{})
	watch(core, "services", &corev1.Service{})
	watch(w.client.DiscoveryV1().RESTClient(), "endpointslices", &discoveryv1.EndpointSlice{})
	return c
}

// dropUnusedFields saves memory in large namespaces.
func dropUnusedFields(object any) (any, error) {
	switch o := object.(type) {
	case *corev1.Pod:
		for i, c := range o.Spec.Containers {
			o.Spec.Containers[i] = corev1.Container{Name: c.Name, Image: c.Image, Ports: c.Ports}
		}
		for i, c := range o.Spec.InitContainers {
			o.Spec.InitContainers[i] = corev1.Container{Ports: c.Ports}
		}
		o.ManagedFields, o.Spec = nil, corev1.PodSpec{Containers: o.Spec.Containers, InitContainers: o.Spec.InitContainers, ReadinessGates: o.Spec.ReadinessGates}
	case *appsv1.ReplicaSet:
		o.ManagedFields = nil
	case *discoveryv1.EndpointSlice:
		o.ManagedFields = nil
	}
	return object, nil
}

func (w *watches) release(key Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c := w.namespaces[key.Namespace]; c != nil {
		if delete(c.users, key); len(c.users) == 0 {
			close(c.stop)
			delete(w.namespaces, key.Namespace)
		}
	}
}

// stop must be called after the last acquire and release.
func (w *watches) stop() {
	for _, c := range w.namespaces {
		close(c.stop)
	}
	w.running.Wait()
}

// includes reports whether the cache has reached a resource version for each type.
func (c *namespaceCache) includes(versions map[reflect.Type]string) bool {
	for kind, version := range versions {
		if older(c.informers[kind].GetStore().LastStoreSyncResourceVersion(), version) {
			return false
		}
	}
	return true
}

func older(a, b string) bool {
	order, err := resourceversion.CompareResourceVersion(a, b)
	return err == nil && order < 0
}

// list returns the matching objects, sorted by name. They must not be modified.
func list[T client.Object](c *namespaceCache, matches func(T) bool) (objects []T) {
	for _, item := range c.informers[reflect.TypeFor[T]()].GetStore().List() {
		if object := item.(T); matches(object) {
			objects = append(objects, object)
		}
	}
	slices.SortFunc(objects, func(a, b T) int { return strings.Compare(a.GetName(), b.GetName()) })
	return objects
}
