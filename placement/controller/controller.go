// Package controller writes placement decisions to the hub's store. It runs on the leader, keeps the state
// of each placement in memory, and looks only at the objects that events name. A step commits tombstones,
// then slices, then the status. If a leader dies in between, the next leader repeats the step with the
// same effect.
package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/imagecontroller"
	"tripod.dev/tripod/placement/internal/release/ordercontroller"
	"tripod.dev/tripod/proto/agent/delta"
)

// Config configures a Controller.
type Config struct {
	// RESTConfig reaches the member's own API server.
	RESTConfig *rest.Config
	// Catalog is the member's catalog, which also runs on followers.
	Catalog *catalog.Catalog
	// Reports holds the clusters' reports at this member.
	Reports *Reports
	// WriteStatus writes a status without passing the API's handlers. Optional.
	WriteStatus func(context.Context, client.Object) error
	// OlderMembers reports whether a member that does not know PlacementSlices may be running. Optional.
	OlderMembers func() bool
	// CanStage reports whether every member renders staged placements from their revisions. The default is true.
	CanStage func() bool
	// CanRetain reports whether every member keeps the objects of status.release.retained. The default is true.
	CanRetain func() bool
	// Analyzer and Journal serve ReleaseOrders, which are not processed unless both are set.
	Analyzer releaseorder.Analyzer
	Journal  releaseorder.Journal
	// ClusterConfig reaches a cluster's agent. Without it, no image is checked or approved.
	ClusterConfig func(cluster string) *rest.Config
	// HandOver is how long running objects wait for another placement when their own releases them while
	// the template still exists. The default is 5 s.
	HandOver time.Duration
	// Now returns the wall time for conditions. The default is time.Now.
	Now func() time.Time
	Log *slog.Logger
	// Deprecated: the controller reacts to every change, so it ignores this interval.
	Resync time.Duration
}

// Validate returns an error that names a missing field.
func (c Config) Validate() error {
	switch {
	case c.RESTConfig == nil:
		return errors.New("internal error: the placement controller was started without a connection to the API server (RESTConfig). Report this bug")
	case c.Catalog == nil:
		return errors.New("internal error: the placement controller was started without its object cache (Catalog). Report this bug")
	case c.Reports == nil:
		return errors.New("internal error: the placement controller was started without a source of cluster status reports (Reports). Report this bug")
	}
	return nil
}

func (c Config) withDefaults() Config {
	if c.OlderMembers == nil {
		c.OlderMembers = func() bool { return false }
	}
	if c.CanRetain == nil {
		c.CanRetain = func() bool { return true }
	}
	if c.CanStage == nil {
		c.CanStage = func() bool { return true }
	}
	if c.HandOver == 0 {
		c.HandOver = 5 * time.Second
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	return c
}

// Controller decides placements while its member leads.
type Controller struct {
	config  Config
	client  client.Client
	core    typedcorev1.EventsGetter
	catalog *catalog.Catalog
	reports *Reports
}

// New returns a Controller; Run does its work.
func New(config Config) (*Controller, error) {
	config = config.withDefaults()
	if err := config.Validate(); err != nil {
		return nil, err
	}
	restConfig := rest.CopyConfig(config.RESTConfig)
	restConfig.WarningHandler = rest.NoWarnings{}
	restConfig.QPS = -1 // the workers bound the load
	c, err := kinds.NewClient(restConfig)
	if err != nil {
		return nil, fmt.Errorf("cannot create a client of the hub's API: %w", err)
	}
	if config.WriteStatus == nil {
		config.WriteStatus = func(ctx context.Context, object client.Object) error { return c.Status().Update(ctx, object) }
	}
	core, err := typedcorev1.NewForConfig(restConfig)
	return &Controller{config: config, client: c, core: core, catalog: config.Catalog, reports: config.Reports}, err
}

// Run decides until ctx ends, which is when the term does. It may be called
// again in a later term.
func (c *Controller) Run(ctx context.Context) error {
	if err := c.catalog.WaitSynced(ctx); err != nil {
		return nil // the term ended before there was anything to decide
	}
	events := record.NewBroadcaster(record.WithContext(ctx))
	defer events.Shutdown()
	events.StartRecordingToSink(&typedcorev1.EventSinkImpl{Interface: c.core.Events("")})
	t := newTerm(c, events.NewRecorder(c.client.Scheme(), corev1.EventSource{Component: "tripod-placement"}))
	defer c.catalog.Subscribe(t.enqueue)()
	group, ctx := errgroup.WithContext(ctx)
	onReport, runOrders := t.enqueueReport, func() error { return nil }
	if c.config.Analyzer != nil && c.config.Journal != nil {
		orders := ordercontroller.New(ordercontroller.Config{
			Client: c.client, Catalog: c.catalog, WriteStatus: c.config.WriteStatus, Observe: c.observeForOrder,
			Analyzer: c.config.Analyzer, Journal: c.config.Journal, Events: t.events, Now: c.config.Now, Log: c.config.Log,
		})
		runOrders = func() error { return orders.Run(ctx) }
		onReport = func(cluster string, changed []delta.ID, first bool) {
			t.enqueueReport(cluster, changed, first)
			orders.Reported(changed)
		}
	}
	defer c.reports.subscribe(onReport)()
	t.enqueueAll()
	group.Go(runOrders)
	if c.config.ClusterConfig != nil {
		group.Go(func() error {
			return imagecontroller.Run(ctx, imagecontroller.Config{
				Client: c.client, Catalog: c.catalog, ClusterConfig: c.config.ClusterConfig, WriteStatus: c.config.WriteStatus,
				Events: t.events, Now: c.config.Now, Log: c.config.Log,
			})
		})
	}
	group.Go(func() error { return t.queue.Run(ctx, workers, t.reconcile) })
	return group.Wait()
}

// create creates an object in the hub's own namespace, and the namespace if it is missing.
func (c *Controller) create(ctx context.Context, object client.Object) error {
	err := c.client.Create(ctx, object)
	if !apierrors.IsNotFound(err) {
		return err
	}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: object.GetNamespace()}}
	if err := c.client.Create(ctx, namespace); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("cannot create namespace %s: %w", namespace.Name, err)
	}
	return c.client.Create(ctx, object)
}
