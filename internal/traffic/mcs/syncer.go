package mcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/traffic/mcs/plan"
)

// writersPerCluster is the number of idle connections that clustercache keeps.
const writersPerCluster = 8

// clusterSyncer publishes the exports of one cluster, and writes to that cluster only.
type clusterSyncer struct {
	cluster  string
	catalog  component.Catalog
	registry *registry
	cache    clusterCache
	writer   writer
	synced   prometheus.Gauge
	log      *slog.Logger

	verifyLeader func(context.Context) error
	// Publishing has its own queue, so that slow writes to this cluster delay no other cluster.
	toPublish, toReconcile *workloop.Queue[cache.ObjectName]
}

func (s *clusterSyncer) run(ctx context.Context) error {
	var synced []cache.InformerSynced
	for _, informer := range s.cache.informers() {
		if err := errors.Join(informer.SetTransform(trim), informer.SetWatchErrorHandlerWithContext(s.watchFailed)); err != nil {
			return err
		}
		defer start(ctx, informer.RunWithContext)()
		synced = append(synced, informer.HasSynced)
	}
	if !cache.WaitForCacheSync(ctx.Done(), synced...) {
		return ctx.Err()
	}
	s.toPublish = workloop.New[cache.ObjectName]("mcs-exports", workloop.DefaultBackoff)
	defer s.toPublish.ShutDown()
	s.toReconcile = workloop.New[cache.ObjectName]("mcs-imports", workloop.DefaultBackoff)
	defer s.toReconcile.ShutDown()
	if err := s.addEventHandlers(); err != nil {
		return err
	}
	defer s.registry.subscribe(s)()

	exports := map[cache.ObjectName]*plan.Export{}
	for _, export := range s.cache.exports.GetStore().List() {
		service := cache.MetaObjectToName(export.(client.Object))
		exports[service] = s.read(service).Export()
	}
	s.registry.setState(s.cluster, plan.Synced, exports)
	s.synced.Set(1)

	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.toPublish.Run(ctx, 1, s.publish) })
	group.Go(func() error { return s.toReconcile.Run(ctx, writersPerCluster, s.reconcile) })
	return group.Wait()
}

func (s *clusterSyncer) watchFailed(ctx context.Context, reflector *cache.Reflector, err error) {
	if ctx.Err() == nil {
		s.log.Warn("cannot watch a cluster for multi-cluster Services", "kind", reflector.TypeDescription(), "error", err)
	}
}

func (s *clusterSyncer) read(service cache.ObjectName) plan.Local {
	local := s.cache.read(service)
	local.Cluster, local.Excluded = s.cluster, s.exclusion(service.Namespace)
	return local
}

// exclusion says why a namespace does not take part, or is empty.
func (s *clusterSyncer) exclusion(name string) string {
	hub := v1alpha1.HubNamespace{Name: name}
	if inHub := s.catalog.Namespace(name); inHub != nil {
		hub.UID = inHub.UID
	}
	switch namespace := get[corev1.Namespace](s.cache.namespaces.GetStore(), "", name); {
	case v1alpha1.ReservedNamespace(name):
		return fmt.Sprintf("namespace %s is a system namespace, which cannot export or import Services", name)
	case namespace == nil || namespace.DeletionTimestamp != nil:
		return fmt.Sprintf("namespace %s does not exist or is being deleted", name)
	case !hub.Has(namespace.Labels):
		return hub.Refusal(namespace.Labels)
	}
	return ""
}

func (s *clusterSyncer) publish(_ context.Context, service cache.ObjectName) error {
	s.registry.publish(s.cluster, service, s.read(service).Export())
	return nil
}

func (s *clusterSyncer) reconcile(ctx context.Context, service cache.ObjectName) error {
	// A leader that resumes after a stall replays old watch events, and would remove endpoints that are ready again.
	if err := s.verifyLeader(ctx); err != nil {
		return err
	}
	p := plan.New(s.read(service), s.registry.fleet(service))
	return errors.Join(s.apply(ctx, service, p.ImportWrites, p.ImportStatus), s.apply(ctx, service, p.ExportWrites, p.ExportStatus))
}

// apply makes the writes of one half of a plan, and reports their outcome in that half's status.
func (s *clusterSyncer) apply(
	ctx context.Context, service cache.ObjectName, objects func() ([]plan.Write, error), status func(error, time.Time) []plan.Write,
) error {
	writes, collision := objects()
	err := cmp.Or(s.writer.apply(ctx, writes), collision)
	if !errors.Is(err, errStaleCache) {
		err = cmp.Or(err, s.writer.apply(ctx, status(err, time.Now())))
	}
	if err != nil && !errors.Is(err, errStaleCache) && ctx.Err() == nil {
		s.log.Warn("cannot update a multi-cluster Service", "service", service.String(), "error", err)
	}
	return err
}
