package reconcile

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// FieldManager writes all objects of routes. It differs from the manager of placed objects.
const FieldManager = "tripod-traffic"

// Cluster caches the kinds that drivers read, and queues a route when an object that it read changes.
// It watches a kind only after the first read, so a cluster without routes pays nothing.
type Cluster struct {
	// Name is the cluster's name in the fleet, and AgentNamespace the namespace of its agent.
	Name, AgentNamespace string
	// Client bypasses the cache.
	Client client.Client

	cache        cache.Cache
	requeue      func(route string, after time.Duration)
	dependencies *dependencies

	mu      sync.Mutex
	watched map[schema.GroupVersionKind]bool
	// written holds each route's last writes. Only that route's current pass uses the inner map.
	written map[string]map[dependency]lastWrite
}

// NewCluster starts nothing. requeue receives the NAMESPACE/NAME of a GlobalService, and must not block.
func NewCluster(config *rest.Config, name, agentNamespace string, requeue func(route string, after time.Duration)) (*Cluster, error) {
	config = rest.CopyConfig(config)
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	direct, err := client.New(config, client.Options{})
	if err != nil {
		return nil, fmt.Errorf("cannot create the Kubernetes client for routes: %w", err)
	}
	ofProxies, err := labels.Parse(v1alpha1.LabelProxy)
	if err != nil {
		return nil, err
	}
	filtered := map[client.Object]cache.ByObject{}
	for _, example := range []client.Object{&corev1.Pod{}, &corev1.ConfigMap{}, &appsv1.Deployment{}, &appsv1.DaemonSet{}} {
		filtered[example] = cache.ByObject{Label: ofProxies}
	}
	cached, err := cache.New(config, cache.Options{Mapper: direct.RESTMapper(), DefaultTransform: trim, ByObject: filtered})
	if err != nil {
		return nil, fmt.Errorf("cannot create the cache for routes: %w", err)
	}
	return &Cluster{
		Name: name, AgentNamespace: agentNamespace, Client: client.WithFieldOwner(direct, FieldManager), cache: cached, requeue: requeue,
		dependencies: newDependencies(), watched: map[schema.GroupVersionKind]bool{}, written: map[string]map[dependency]lastWrite{},
	}, nil
}

// trim drops what no driver reads. Of a Node, it keeps the labels, the addresses and the status of the condition Ready.
func trim(object any) (any, error) {
	node, ok := object.(*corev1.Node)
	if !ok {
		return cache.TransformStripManagedFields()(object)
	}
	trimmed := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: node.Name, Labels: node.Labels, ResourceVersion: node.ResourceVersion},
		Status:     corev1.NodeStatus{Addresses: node.Status.Addresses},
	}
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady {
			trimmed.Status.Conditions = []corev1.NodeCondition{{Type: c.Type, Status: c.Status}}
		}
	}
	return trimmed, nil
}

// Run keeps the cache current until ctx ends.
func (c *Cluster) Run(ctx context.Context) error { return c.cache.Start(ctx) }

// WaitStarted returns true once Run serves reads, and false if ctx ends first.
func (c *Cluster) WaitStarted(ctx context.Context) bool { return c.cache.WaitForCacheSync(ctx) }

// NewPass begins one call of a driver.
func (c *Cluster) NewPass(g *v1alpha1.GlobalService) *Pass {
	key := client.ObjectKeyFromObject(g).String()
	c.dependencies.forget(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.written[key] == nil {
		c.written[key] = map[dependency]lastWrite{}
	}
	last := g.RouteIn(c.Name)
	return &Pass{
		Cluster: c, Service: g, Key: key, written: c.written[key], kept: map[dependency]bool{},
		Status: v1alpha1.ClusterRoute{
			Cluster: c.Name, Epoch: g.Status.Epoch, ObservedGeneration: g.Generation, KeysVersion: g.KeysVersion(), Suspended: g.Status.Suspended,
			Addresses: last.Addresses, BackendReady: last.BackendReady,
		},
	}
}

// Forget drops the state of a route that has been removed.
func (c *Cluster) Forget(route string) {
	c.dependencies.forget(route)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.written, route)
}

// watch starts the informer of an object's kind, once.
func (c *Cluster) watch(ctx context.Context, example client.Object) (schema.GroupVersionKind, error) {
	kind, err := c.Client.GroupVersionKindFor(example)
	if err != nil {
		return kind, err
	}
	c.mu.Lock()
	watched := c.watched[kind]
	c.mu.Unlock()
	if watched {
		return kind, nil
	}
	// An informer retries a refused list, so the pass would time out without learning that a permission is missing.
	if err := c.Client.List(ctx, c.emptyList(kind), client.Limit(1)); err != nil {
		return kind, fmt.Errorf("cannot list the kind %s: %w", kind.GroupKind(), err)
	}
	informer, err := c.cache.GetInformer(ctx, c.empty(kind))
	if err != nil {
		return kind, fmt.Errorf("cannot watch the kind %s: %w", kind.GroupKind(), err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watched[kind] {
		return kind, nil
	}
	if err := c.cache.IndexField(ctx, c.empty(kind), indexName, indexValues); err != nil {
		return kind, err
	}
	changed := func(object any) { c.changed(kind, object) }
	_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc: changed, DeleteFunc: changed, UpdateFunc: func(before, after any) {
			if !onlyListenerStatusChanged(before, after) {
				changed(before)
				changed(after)
			}
		},
	})
	c.watched[kind] = err == nil
	return kind, err
}

// onlyListenerStatusChanged recognizes an update of a Gateway that no driver reads. The status of a Gateway counts
// its routes, so each new route would otherwise cause a pass of all the others.
func onlyListenerStatusChanged(before, after any) bool {
	a, ok := before.(*unstructured.Unstructured)
	if !ok || a.GetKind() != "Gateway" {
		return false
	}
	read := func(gateway *unstructured.Unstructured) []any {
		addresses, _, _ := unstructured.NestedFieldNoCopy(gateway.Object, "status", "addresses")
		return []any{gateway.GetUID(), gateway.GetGeneration(), gateway.GetLabels(), gateway.GetAnnotations(), addresses}
	}
	return reflect.DeepEqual(read(a), read(after.(*unstructured.Unstructured)))
}

func (c *Cluster) changed(kind schema.GroupVersionKind, event any) {
	if deleted, ok := event.(toolscache.DeletedFinalStateUnknown); ok {
		event = deleted.Obj
	}
	object, ok := event.(client.Object)
	if !ok {
		return
	}
	for _, selector := range append(indexValues(object), object.GetName()) {
		for _, namespace := range []string{object.GetNamespace(), metav1.NamespaceAll} {
			for _, route := range c.dependencies.routes(dependency{kind, namespace, selector}) {
				c.requeue(route, 0)
			}
		}
	}
}
