package datasettls

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

const (
	// resyncInterval bounds how long a deleted CA stays unnoticed, because the controller does not watch Secrets.
	resyncInterval  = 10 * time.Minute
	runPollInterval = 5 * time.Second
)

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "dataset-tls", NewController: func(member component.Member) (component.Controller, error) {
	metrics := newMetrics()
	run := func(ctx context.Context) error { return (&controller{Member: member, metrics: metrics}).run(ctx) }
	return run, member.Metrics.Register(metrics)
}}

// controller lives for one leader term.
type controller struct {
	component.Member
	metrics                          *metrics
	queue                            *workloop.Queue[cache.ObjectName]
	datasets, applications, services cache.Indexer
}

func (c *controller) run(ctx context.Context) error {
	var informers sync.WaitGroup
	defer informers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.queue = workloop.New[cache.ObjectName]("dataset-tls", workloop.DefaultBackoff)
	defer c.queue.ShutDown()
	// The handlers of the other kinds read c.datasets.
	for _, watched := range []struct {
		kind    client.Object
		indexer *cache.Indexer
	}{{&v1alpha1.Dataset{}, &c.datasets}, {&v1alpha1.Application{}, &c.applications}, {&v1alpha1.GlobalService{}, &c.services}} {
		feed, err := c.Feed(watched.kind)
		if err != nil {
			return fmt.Errorf("cannot watch %T: %w", watched.kind, err)
		}
		store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
			ListerWatcher: feed, ObjectType: watched.kind, Indexers: cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc},
			Handler: cache.ResourceEventHandlerFuncs{AddFunc: c.enqueue, UpdateFunc: c.enqueueUpdate, DeleteFunc: c.enqueue},
		})
		*watched.indexer = store.(cache.Indexer)
		informers.Go(func() { informer.RunWithContext(ctx) })
		if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
			return ctx.Err()
		}
	}
	if err := c.enqueueStoredCAs(ctx); err != nil {
		return err
	}
	c.metrics.datasets.Store(&c.datasets)
	defer c.metrics.datasets.Store(nil)
	return cmp.Or(c.queue.Run(ctx, 2, func(ctx context.Context, name cache.ObjectName) error {
		err := c.reconcile(ctx, name)
		if err != nil && ctx.Err() == nil && c.queue.NumRequeues(name)%30 == 10 { // Conflicts pass sooner.
			c.Log.Warn("cannot update the certificates of a dataset; retrying", "dataset", name.String(), "error", err)
		}
		return err
	}), ctx.Err())
}

// enqueueStoredCAs finds the CAs of Datasets that were deleted while no controller ran.
func (c *controller) enqueueStoredCAs(ctx context.Context) error {
	var secrets corev1.SecretList
	if err := c.Client.List(ctx, &secrets, client.InNamespace(v1alpha1.NamespaceSystem), client.HasLabels{labelDatasetUID}); err != nil {
		return fmt.Errorf("cannot list the CAs of the datasets: %w", err)
	}
	for _, secret := range secrets.Items {
		if name, err := cache.ParseObjectName(secret.Annotations[annotationDataset]); err == nil && name.Name != "" {
			c.queue.Add(name)
		}
	}
	return nil
}

func (c *controller) enqueue(object any) {
	if deleted, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = deleted.Obj
	}
	switch o := object.(type) {
	case *v1alpha1.Dataset:
		if o.TLSPhase() != "" {
			c.queue.Add(cache.MetaObjectToName(o))
		}
	case client.Object:
		for _, d := range inNamespace[v1alpha1.Dataset](c.datasets, o.GetNamespace()) {
			c.enqueue(d)
		}
	}
}

func (c *controller) enqueueUpdate(before, after any) {
	old, updated := before.(client.Object), after.(client.Object)
	changed := old.GetUID() != updated.GetUID() || old.GetGeneration() != updated.GetGeneration()
	if d, ok := after.(*v1alpha1.Dataset); ok && !changed {
		changed = !equality.Semantic.DeepEqual(relevantStatus(before.(*v1alpha1.Dataset)), relevantStatus(d))
	}
	if changed {
		c.enqueue(after)
	}
}

// relevantStatus returns the part of the status that affects certificates. A failover does not change it.
func relevantStatus(d *v1alpha1.Dataset) []any {
	relevant := []any{d.Status.TLS}
	for _, m := range d.Status.Members {
		relevant = append(relevant, m.Cluster, m.Certificate, needsUpgrade(m))
	}
	return relevant
}

func inNamespace[T any](indexer cache.Indexer, namespace string) (all []*T) {
	objects, _ := indexer.ByIndex(cache.NamespaceIndex, namespace) // The index exists.
	for _, object := range objects {
		all = append(all, object.(*T))
	}
	return all
}

func (c *controller) reconcile(ctx context.Context, name cache.ObjectName) error {
	object, exists, _ := c.datasets.GetByKey(name.String()) // An indexer returns no errors.
	if !exists {
		return c.deleteOrphanedCA(ctx, name)
	}
	cached := object.(*v1alpha1.Dataset)
	if cached.TLSPhase() == "" {
		return nil
	}
	if cached.Status.Run != "" { // A write during a change of primary could make the failover engine repeat a commit.
		c.queue.AddAfter(name, runPollInterval)
		return nil
	}
	c.queue.AddAfter(name, resyncInterval)
	now := time.Now()
	ca, err := ensureCA(ctx, c.Client, cached, now)
	if err != nil {
		return err
	}
	d := cached.DeepCopy()
	applications, services := inNamespace[v1alpha1.Application](c.applications, d.Namespace), inNamespace[v1alpha1.GlobalService](c.services, d.Namespace)
	advance(d, inputs{ca: ca, names: certificateNames(d, applications, services), now: now})
	if equality.Semantic.DeepEqual(d.Status, cached.Status) {
		return nil
	}
	if err := c.WriteStatus(ctx, d); err != nil {
		return client.IgnoreNotFound(err)
	}
	if event, due := transition(cached, d); due {
		if err := c.Client.Create(ctx, component.NewEvent("tripod-dataset-tls", "Dataset", d, event)); err != nil {
			c.Log.Debug("cannot record an Event", "dataset", name.String(), "error", err)
		}
	}
	return nil
}

// transition returns the Event for a new reason of the condition PeersVerified. Distributing certificates is routine, and has none.
func transition(before, after *v1alpha1.Dataset) (_ corev1.Event, due bool) {
	was := meta.FindStatusCondition(before.Status.Conditions, v1alpha1.ConditionPeersVerified)
	is := meta.FindStatusCondition(after.Status.Conditions, v1alpha1.ConditionPeersVerified)
	event := corev1.Event{Type: corev1.EventTypeWarning, Reason: is.Reason, Message: is.Message}
	if is.Reason == reasonVerified {
		event.Type = corev1.EventTypeNormal
	}
	return event, is.Reason != reasonDistributing && (was == nil || was.Reason != is.Reason)
}

// deleteOrphanedCA asks the API server first, because the cache of a new leader may lack a Dataset.
func (c *controller) deleteOrphanedCA(ctx context.Context, name cache.ObjectName) error {
	if err := c.Client.Get(ctx, name.AsNamespacedName(), &v1alpha1.Dataset{}); !apierrors.IsNotFound(err) {
		return err
	}
	return deleteCA(ctx, c.Client, name)
}
