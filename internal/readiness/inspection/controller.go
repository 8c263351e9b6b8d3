// Package inspection schedules network probes on the hub's leader. It runs prober pods in the member clusters, asks them
// for each round of probes, and stores the results. See DESIGN.md.
package inspection

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

const (
	// workers is large because a round mostly waits for the network.
	workers = 64
	// concurrentClusters limits the clusters that one round inspects at a time.
	concurrentClusters = 32
	// clusterTimeout limits one round in one cluster.
	clusterTimeout = 15 * time.Second
	pruneInterval  = time.Minute
)

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "inspection", NewController: newController}

// policyKey is the queue's key for the probes on nodes. Every other key names an Application.
var policyKey = cache.ObjectName{Name: v1alpha1.InspectionPolicyName}

// controller is the state of one leader term.
type controller struct {
	component.Member
	queue *workloop.Queue[cache.ObjectName]
	keys  keyStore

	policies, applications, datasets, services, placements, clusters cache.Indexer
	// watchTargets fills the last four caches on its first call, so that a hub without inspection does not pay for them.
	// It returns false if the term has ended before that.
	watchTargets func() bool
	// rotations is keyed by cluster. Only the worker of policyKey uses it.
	rotations map[string]*rotation
}

func newController(member component.Member) (component.Controller, error) {
	metrics := &collector{}
	if err := member.Metrics.Register(metrics); err != nil {
		return nil, fmt.Errorf("cannot register the inspection metrics: %w", err)
	}
	return func(ctx context.Context) error {
		c := &controller{Member: member, keys: keyStore{hub: member.Client}, queue: workloop.New[cache.ObjectName]("inspection", workloop.DefaultBackoff)}
		defer c.queue.ShutDown()
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if err := c.watch(ctx, &running); err != nil {
			return err
		}
		metrics.leader.Store(c)
		defer metrics.leader.Store(nil)
		running.Go(func() { wait.UntilWithContext(ctx, c.prune, pruneInterval) })
		return cmp.Or(c.queue.Run(ctx, workers, c.reconcile), ctx.Err())
	}, nil
}

// watch returns when the caches of Applications and policies are filled.
func (c *controller) watch(ctx context.Context, running *sync.WaitGroup) error {
	informers := map[*cache.Indexer]cache.Controller{}
	for _, kind := range []struct {
		object  client.Object
		store   *cache.Indexer
		handler cache.ResourceEventHandlerFuncs
	}{
		{object: &v1alpha1.Cluster{}, store: &c.clusters},
		{object: &v1alpha1.Dataset{}, store: &c.datasets},
		{object: &v1alpha1.GlobalService{}, store: &c.services},
		{object: &v1alpha1.Placement{}, store: &c.placements},
		{&v1alpha1.Application{}, &c.applications, onSpecChange(c.enqueueApplication)},
		{&v1alpha1.InspectionPolicy{}, &c.policies, onSpecChange(c.enqueueAll)},
	} {
		feed, err := c.Feed(kind.object)
		if err != nil {
			return fmt.Errorf("cannot watch %T: %w", kind.object, err)
		}
		store, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: feed, ObjectType: kind.object, Handler: kind.handler,
			Indexers: cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}})
		*kind.store, informers[kind.store] = store.(cache.Indexer), informer
	}
	fill := func(stores ...*cache.Indexer) bool {
		var synced []cache.InformerSynced
		for _, store := range stores {
			synced = append(synced, informers[store].HasSynced)
			running.Go(func() { informers[store].RunWithContext(ctx) })
		}
		return cache.WaitForCacheSync(ctx.Done(), synced...)
	}
	c.watchTargets = sync.OnceValue(func() bool { return fill(&c.datasets, &c.services, &c.placements, &c.clusters) })
	if !fill(&c.policies, &c.applications) {
		return ctx.Err()
	}
	return c.Catalog.WaitSynced(ctx)
}

// onSpecChange ignores status updates, so that storing a round does not start the next one.
func onSpecChange(handle func(any)) cache.ResourceEventHandlerFuncs {
	return cache.ResourceEventHandlerFuncs{AddFunc: handle, DeleteFunc: handle, UpdateFunc: func(before, after any) {
		if a, b := before.(client.Object), after.(client.Object); a.GetGeneration() != b.GetGeneration() || a.GetUID() != b.GetUID() {
			handle(after)
		}
	}}
}

func (c *controller) enqueueApplication(object any) {
	if app, ok := object.(*v1alpha1.Application); ok && (app.Spec.Inspection != nil || app.Status.Inspection != nil) {
		c.queue.Add(cache.MetaObjectToName(app))
	}
}

func (c *controller) enqueueAll(any) {
	c.queue.Add(policyKey)
	for _, app := range c.applications.List() {
		c.enqueueApplication(app)
	}
}

// reconcile runs one round, and schedules the next. A round that cannot be stored is not repeated early, because that
// would probe the dependencies more often than the policy says.
func (c *controller) reconcile(ctx context.Context, key cache.ObjectName) (err error) {
	if !c.watchTargets() {
		return nil
	}
	policy, interval := c.policy(), refreshInterval
	if policy != nil {
		interval = time.Duration(policy.Spec.IntervalSeconds) * time.Second
	}
	switch app := get[v1alpha1.Application](c.applications, key.Namespace, key.Name); {
	case key == policyKey && policy != nil:
		err = c.store(ctx, policy, newStatus(policy.Spec, c.inspectNodes(ctx, policy.Spec), interval))
	case app != nil && app.Spec.Inspection != nil:
		err = c.store(ctx, app, newStatus(app.Spec.Inspection, c.inspectApplication(ctx, policy, app), interval))
	case app != nil && app.Status.Inspection != nil:
		err = c.store(ctx, app, nil)
	default:
		return nil
	}
	if err != nil && ctx.Err() == nil {
		c.Log.Warn("cannot store the results of an inspection", "object", key.String(), "error", err)
	}
	c.queue.AddAfter(key, wait.Jitter(interval, jitter))
	return nil
}

func (c *controller) policy() *v1alpha1.InspectionPolicy {
	return get[v1alpha1.InspectionPolicy](c.policies, "", v1alpha1.InspectionPolicyName)
}

// get returns a cached object, which must not be changed, or nil.
func get[T any](store cache.Store, namespace, name string) *T {
	item, _, _ := store.GetByKey(cache.NewObjectName(namespace, name).String()) // An informer's store returns no errors.
	object, _ := item.(*T)
	return object
}
