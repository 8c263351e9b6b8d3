// Package isolation is the hub's part of pod and node isolation. It copies policies and users' requests to the clusters,
// and copies the agents' decisions into Isolation objects. The agents decide: see member-agent/internal/isolation.
package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/isolation/record"
)

const (
	// pollInterval applies to a cluster that has a policy or a record.
	pollInterval = 2 * time.Second
	syncTimeout  = 10 * time.Second
	workers      = 8
	byCluster    = "cluster"
)

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "isolation", NewController: func(member component.Member) (component.Controller, error) {
	metrics := newMetrics()
	run := func(ctx context.Context) error { return (&controller{Member: member, metrics: metrics}).run(ctx) }
	return run, member.Metrics.Register(metrics)
}}

// controller lives for one leader term. Its queue holds the names of clusters.
type controller struct {
	component.Member
	metrics                            *metrics
	queue                              *workloop.Queue[string]
	clusters, applications, isolations cache.Indexer
	// delivered maps a cluster's name to its latest delivery of policies.
	delivered sync.Map
}

func (c *controller) run(ctx context.Context) error {
	if err := c.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	var informers sync.WaitGroup
	defer informers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.queue = workloop.New[string]("isolation", workloop.DefaultBackoff)
	defer c.queue.ShutDown()
	for kind, indexer := range map[client.Object]*cache.Indexer{
		&v1alpha1.Cluster{}: &c.clusters, &v1alpha1.Application{}: &c.applications, &v1alpha1.Isolation{}: &c.isolations,
	} {
		feed, err := c.Feed(kind)
		if err != nil {
			return fmt.Errorf("cannot watch %T: %w", kind, err)
		}
		store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
			ListerWatcher: feed, ObjectType: kind, Handler: cache.ResourceEventHandlerFuncs{AddFunc: c.enqueue, UpdateFunc: c.enqueueUpdate},
			Indexers: cache.Indexers{byCluster: func(object any) ([]string, error) { return clustersOf(object), nil }},
		})
		*indexer = store.(cache.Indexer)
		informers.Go(func() { informer.RunWithContext(ctx) })
		if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
			return ctx.Err()
		}
	}
	c.metrics.isolations.Store(&c.isolations)
	defer c.metrics.isolations.Store(nil)
	return cmp.Or(c.queue.Run(ctx, workers, c.reconcile), ctx.Err())
}

// enqueue need not see deletions, because a cluster with a policy or a record is polled.
func (c *controller) enqueue(object any) {
	for _, cluster := range clustersOf(object) {
		c.queue.Add(cluster)
	}
}

func (c *controller) enqueueUpdate(before, after any) {
	if before.(client.Object).GetGeneration() != after.(client.Object).GetGeneration() || !slices.Equal(clustersOf(before), clustersOf(after)) {
		c.enqueue(after)
	}
}

// clustersOf returns the clusters that an object affects. A Cluster counts only if its agent supports isolation.
func clustersOf(object any) []string {
	switch o := object.(type) {
	case *v1alpha1.Cluster:
		if record.Supported(o) {
			return []string{o.Name}
		}
	case *v1alpha1.Application:
		if o.Spec.Isolation != nil {
			return o.Spec.Isolation.Clusters
		}
	case *v1alpha1.Isolation:
		return []string{o.Spec.Cluster}
	}
	return nil
}

func inCluster[T any](indexer cache.Indexer, cluster string) (all []*T) {
	objects, _ := indexer.ByIndex(byCluster, cluster) // The index exists.
	for _, object := range objects {
		all = append(all, object.(*T))
	}
	return all
}

func (c *controller) reconcile(ctx context.Context, cluster string) error {
	limited, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	err := errors.Join(c.syncCluster(limited, cluster), c.prune(ctx, cluster))
	if err != nil && c.queue.NumRequeues(cluster)%30 == 10 && c.usesIsolation(cluster) { // Conflicts and reconnections pass sooner.
		c.Log.Warn("cannot sync isolation policies and records with a cluster; retrying", "cluster", cluster, "error", err)
	}
	return err
}

// usesIsolation reports whether the hub has a policy or an Isolation for a cluster.
func (c *controller) usesIsolation(name string) bool {
	cluster := c.Catalog.Cluster(name)
	return cluster != nil && cluster.Spec.NodeIsolation != nil ||
		len(inCluster[v1alpha1.Application](c.applications, name)) > 0 || len(inCluster[v1alpha1.Isolation](c.isolations, name)) > 0
}

func (c *controller) syncCluster(ctx context.Context, name string) error {
	clusters := inCluster[v1alpha1.Cluster](c.clusters, name)
	if len(clusters) == 0 {
		c.delivered.Delete(name)
		return c.finishUnsupported(ctx, name)
	}
	clientset, err := c.Clusters.Clientset(name)
	if err != nil {
		return err
	}
	s := clusterSync{controller: c, cluster: clusters[0], configMaps: clientset.CoreV1().ConfigMaps(v1alpha1.NamespaceSystem)}
	hasPolicies, policyErr := s.syncPolicies(ctx)
	hasRecords, recordErr := s.syncRecords(ctx)
	if hasPolicies || hasRecords {
		c.queue.AddAfter(name, pollInterval)
	}
	return errors.Join(policyErr, recordErr)
}
