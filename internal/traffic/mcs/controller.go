// Package mcs implements the Kubernetes Multi-Cluster Services API on the hub's leader. It watches the
// ServiceExports of the member clusters, and writes their ServiceImports. See DESIGN.md.
package mcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/cache"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/traffic/mcs/plan"
)

// labelParticipation with the value "enabled" adds a Cluster to the cluster set. The CRDs alone are no consent,
// because another MCS implementation may have installed them.
const labelParticipation = "tripod.dev/multicluster-services"

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "multicluster-services", NewController: newController}

type controller struct {
	member component.Member
	writes *prometheus.CounterVec
	synced *prometheus.GaugeVec
}

func newController(member component.Member) (component.Controller, error) {
	c := &controller{
		member: member,
		writes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "tripod_mcs_writes_total", Help: "Number of API writes that the hub made in a cluster to sync multi-cluster Services, by result: ok, " +
				"conflict or error.",
		}, []string{"cluster", "result"}),
		synced: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tripod_mcs_cluster_synced", Help: "Whether the hub leader has loaded a cluster's ServiceExports (1) or not yet (0). " +
				"Reported for connected clusters that have the Multi-Cluster Services CRDs.",
		}, []string{"cluster"}),
	}
	if err := errors.Join(member.Metrics.Register(c.writes), member.Metrics.Register(c.synced)); err != nil {
		return nil, fmt.Errorf("cannot register the metrics of multi-cluster Services: %w", err)
	}
	return c.run, nil
}

// run keeps one clusterSyncer running for each cluster that can be read.
func (c *controller) run(ctx context.Context) error {
	if err := c.member.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	feed, err := c.member.Feed(&v1alpha1.Cluster{})
	if err != nil {
		return fmt.Errorf("cannot watch the clusters: %w", err)
	}
	queue := workloop.New[cache.ObjectName]("mcs-clusters", workloop.DefaultBackoff)
	defer queue.ShutDown()
	clusters, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: feed, ObjectType: &v1alpha1.Cluster{}, Handler: workloop.Enqueue(queue),
	})
	defer start(ctx, informer.RunWithContext)()
	if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		return ctx.Err()
	}
	// Every cluster needs a state before the first syncer starts, which would delete the imports from an unknown cluster.
	exports := newRegistry()
	for _, name := range clusters.ListKeys() {
		exports.setState(name, stateOf(clusters, name), nil)
	}
	stops := map[string]func(){}
	err = queue.Run(ctx, 1, func(_ context.Context, key cache.ObjectName) error {
		state := stateOf(clusters, key.Name)
		if stop := stops[key.Name]; stop != nil {
			if state == plan.Syncing {
				return nil
			}
			stop()
			delete(stops, key.Name)
		}
		exports.setState(key.Name, state, nil)
		if state == plan.Syncing {
			stops[key.Name] = start(ctx, func(ctx context.Context) { c.syncCluster(ctx, key.Name, exports) })
		}
		return nil
	})
	for _, stop := range stops {
		stop()
	}
	return cmp.Or(err, ctx.Err())
}

func (c *controller) syncCluster(ctx context.Context, cluster string, exports *registry) {
	defer c.synced.DeleteLabelValues(cluster)
	s := &clusterSyncer{
		cluster: cluster, catalog: c.member.Catalog, registry: exports, log: c.member.Log.With("cluster", cluster), synced: c.synced.WithLabelValues(cluster),
		verifyLeader: c.member.VerifyLeader,
	}
	api, err := newClient(c.member.Clusters.RESTConfig(cluster))
	if err == nil {
		s.writer = writer{api, c.writes.MustCurryWith(prometheus.Labels{"cluster": cluster})}
		s.cache = newClusterCache(api)
		err = s.run(ctx)
	}
	if ctx.Err() == nil {
		s.log.Error("cannot sync multi-cluster Services", "error", err)
	}
}

// stateOf returns Syncing for every cluster that can be read. Only its syncer makes it Synced.
func stateOf(clusters cache.Store, name string) plan.State {
	cluster := get[v1alpha1.Cluster](clusters, "", name)
	serves := func(kind string) bool {
		return cluster.Status.Kubernetes != nil && slices.Contains(cluster.Status.Kubernetes.CustomKinds, kind+"."+mcsv1.GroupName)
	}
	switch {
	case cluster == nil || !strings.EqualFold(cluster.Labels[labelParticipation], "enabled"):
		return plan.Absent
	case meta.IsStatusConditionFalse(cluster.Status.Conditions, v1alpha1.ConditionLeased):
		return plan.Lost
	case meta.IsStatusConditionFalse(cluster.Status.Conditions, v1alpha1.ConditionObservable),
		!serves(mcsv1.ServiceExportKindName), !serves(mcsv1.ServiceImportKindName): // A failed API discovery also looks like this.
		return plan.Unreadable
	}
	return plan.Syncing
}

// start runs a function in a goroutine. stop cancels it and waits for it.
func start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		run(ctx)
	}()
	return func() {
		cancel()
		<-done
	}
}
