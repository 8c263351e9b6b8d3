// Package archiving carries out the BackupPolicies that have spec.continuous. It tells the agents which Datasets need the
// archiver sidecar, delivers each sidecar's configuration, and turns the sidecars' reports into the policy's status.
// See docs/decisions/0073-continuous-archiving.md.
package archiving

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	// pollInterval is how often a policy's status is computed from memory, and an invalid Secret is read again.
	pollInterval = 5 * time.Second
	// deliveryInterval bounds how long a changed Secret or manifest stays unnoticed, because the controller watches neither.
	deliveryInterval = time.Minute
	deliveryWorkers  = 8
)

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "archiving", NewController: func(member component.Member) (component.Controller, error) {
	metrics := &metrics{}
	run := func(ctx context.Context) error {
		return (&controller{Member: member, metrics: metrics, started: time.Now()}).run(ctx)
	}
	return run, member.Metrics.Register(metrics)
}}

// controller lives for one leader term.
type controller struct {
	component.Member
	metrics *metrics
	started time.Time
	// The queues are separate, so that an unreachable cluster does not delay any status.
	datasetQueue, policyQueue        *workloop.Queue[cache.ObjectName]
	policies, datasets, applications cache.Indexer

	// settings maps the name of a policy to its *settings, and statusWrittenAt maps it to a time.Time.
	settings, statusWrittenAt sync.Map
	// deliveries maps the name of a Dataset to a map[string]delivery by cluster.
	deliveries sync.Map
	// releaseWarnings maps the name of a Dataset to the time.Time at which a pending release next causes an Event.
	releaseWarnings sync.Map
}

func (c *controller) run(ctx context.Context) error {
	var informers sync.WaitGroup
	defer informers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.datasetQueue = workloop.New[cache.ObjectName]("archiving-datasets", backoff.Exponential{Initial: 250 * time.Millisecond, Max: deliveryInterval / 2})
	defer c.datasetQueue.ShutDown()
	c.policyQueue = workloop.New[cache.ObjectName]("archiving-policies", backoff.Exponential{Initial: time.Second, Max: pollInterval})
	defer c.policyQueue.ShutDown()
	// The handlers of the other kinds read c.datasets.
	for _, watched := range []struct {
		kind    client.Object
		indexer *cache.Indexer
	}{{&v1alpha1.Dataset{}, &c.datasets}, {&v1alpha1.Application{}, &c.applications}, {&v1alpha1.BackupPolicy{}, &c.policies}} {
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
	defer c.metrics.reports.Clear()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return c.datasetQueue.Run(ctx, deliveryWorkers, c.logged(c.datasetQueue, c.reconcileDataset))
	})
	group.Go(func() error { return c.policyQueue.Run(ctx, 2, c.logged(c.policyQueue, c.reconcilePolicy)) })
	return cmp.Or(group.Wait(), ctx.Err())
}

type reconciler = func(context.Context, cache.ObjectName) error

func (c *controller) logged(queue *workloop.Queue[cache.ObjectName], reconcile reconciler) reconciler {
	return func(ctx context.Context, name cache.ObjectName) error {
		err := reconcile(ctx, name)
		if err != nil && ctx.Err() == nil && queue.NumRequeues(name)%30 == 10 { // Conflicts pass sooner.
			c.Log.Warn("cannot reconcile continuous archiving; retrying", "object", name.String(), "error", err)
		}
		return err
	}
}

func (c *controller) enqueue(object any) {
	if deleted, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = deleted.Obj
	}
	switch o := object.(type) {
	case *v1alpha1.Dataset:
		if o.SupportsArchiving() {
			c.datasetQueue.Add(cache.MetaObjectToName(o))
		}
	case *v1alpha1.Application:
		c.enqueueDatasets(o.Namespace, o.Spec.Datasets)
	case *v1alpha1.BackupPolicy:
		if o.IsContinuous() {
			c.policyQueue.Add(cache.MetaObjectToName(o))
			for _, d := range inNamespace[v1alpha1.Dataset](c.datasets, o.Namespace) {
				c.enqueue(d)
			}
		}
	}
}

func (c *controller) enqueueDatasets(namespace string, names []string) {
	for _, name := range names {
		c.datasetQueue.Add(cache.NewObjectName(namespace, name))
	}
}

func (c *controller) enqueueUpdate(before, after any) {
	if triggerOf(before.(client.Object)) != triggerOf(after.(client.Object)) {
		c.enqueue(before)
		c.enqueue(after)
	}
}

// trigger holds the parts of an object whose change requires a reconciliation.
type trigger struct {
	uid                     types.UID
	generation, requestedAt int64
	request                 string
	releasing               bool
}

func triggerOf(object client.Object) (parts trigger) {
	parts.uid, parts.generation = object.GetUID(), object.GetGeneration()
	if policy, ok := object.(*v1alpha1.BackupPolicy); ok {
		parts.request, parts.requestedAt = policy.Annotations[v1alpha1.AnnotationBackupRequest], requestedAt(policy).Unix()
	}
	if d, ok := object.(*v1alpha1.Dataset); ok {
		parts.releasing = d.Status.Archiver != nil && d.Status.Archiver.Policy == ""
	}
	return parts
}

func inNamespace[T any](indexer cache.Indexer, namespace string) (all []*T) {
	objects, _ := indexer.ByIndex(cache.NamespaceIndex, namespace) // The index exists.
	for _, object := range objects {
		all = append(all, object.(*T))
	}
	return all
}

// named returns a cached object, or nil.
func named[T any](indexer cache.Indexer, name cache.ObjectName) *T {
	object, _, _ := indexer.GetByKey(name.String()) // An indexer returns no errors.
	typed, _ := object.(*T)
	return typed
}

// datasetsOf returns the Datasets of a policy's application that can be archived.
func (c *controller) datasetsOf(policy *v1alpha1.BackupPolicy) (datasets []*v1alpha1.Dataset) {
	app := named[v1alpha1.Application](c.applications, cache.NewObjectName(policy.Namespace, policy.Spec.Application))
	if app == nil {
		return nil
	}
	for _, name := range app.Spec.Datasets {
		if d := named[v1alpha1.Dataset](c.datasets, cache.NewObjectName(policy.Namespace, name)); d != nil && d.SupportsArchiving() {
			datasets = append(datasets, d)
		}
	}
	return datasets
}

// policyOf returns the oldest continuous policy that covers a Dataset, or nil. A policy keeps its Dataset while the
// Application is missing, so that re-creating the Application causes no gap.
func (c *controller) policyOf(d *v1alpha1.Dataset) *v1alpha1.BackupPolicy {
	policies := slices.DeleteFunc(inNamespace[v1alpha1.BackupPolicy](c.policies, d.Namespace), func(p *v1alpha1.BackupPolicy) bool {
		covers := d.Status.Archiver != nil && d.Status.Archiver.Policy == p.Name
		if app := named[v1alpha1.Application](c.applications, cache.NewObjectName(p.Namespace, p.Spec.Application)); app != nil {
			covers = slices.Contains(app.Spec.Datasets, d.Name)
		}
		return !covers || !p.IsContinuous() || !d.SupportsArchiving()
	})
	if len(policies) == 0 {
		return nil
	}
	return slices.MinFunc(policies, func(a, b *v1alpha1.BackupPolicy) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
}

func (c *controller) recordEvent(ctx context.Context, kind string, about client.Object, event corev1.Event) {
	if err := c.Client.Create(ctx, component.NewEvent("tripod-archiving", kind, about, event)); err != nil {
		c.Log.Debug("cannot record an Event", "object", cache.MetaObjectToName(about).String(), "error", err)
	}
}
