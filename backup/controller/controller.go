// Package controller carries out BackupPolicies on the hub's leader. For each policy it has the
// clusters do what the committed status says, calls backup.Next, and commits the new status.
// It decides nothing, and remembers nothing that the next leader would need.
package controller

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	workers = 8
	// A policy is looked at every busyEvery while a cluster works for it, else every idleEvery.
	busyEvery, idleEvery = time.Second, 5 * time.Second
	// passWithin bounds one look at a policy, and callWithin what is asked of a cluster for one backup.
	passWithin, callWithin = time.Minute, 10 * time.Second
)

// Config of the controller.
type Config struct {
	// RESTConfig reaches this member's own API server with full rights.
	RESTConfig *rest.Config
	// Feed lists and watches a kind.
	Feed func(client.Object) (toolscache.ListerWatcher, error)
	// ClusterConfig reaches a cluster's API server with its agent's permissions.
	ClusterConfig func(cluster string) *rest.Config
	// Dial opens a stream to a cluster's API server. It is used if ClusterConfig is nil.
	Dial func(ctx context.Context, cluster string) (net.Conn, error)
	Log  *slog.Logger
}

// Controller is made once, and run in each term of its member.
type Controller struct {
	cfg     Config
	metrics *metrics
}

// New connects to nothing.
func New(cfg Config) *Controller { return &Controller{cfg: cfg, metrics: &metrics{}} }

// Collector tells of the policies while this member leads.
func (c *Controller) Collector() prometheus.Collector { return c.metrics }

// term is the controller from the beginning of a leadership to its end.
type term struct {
	Config
	hub      client.Client
	clusters *clusters
	queue    *workloop.Queue[toolscache.ObjectName]
	// sweeps wakes the removal of checks that have ended.
	sweeps chan struct{}
	// targetsCheckedAt maps the name of a policy to the time.Time at which its targets were last checked.
	targetsCheckedAt sync.Map
	// retentionFaults has the result of the last retention round by policy UID; nil before the first.
	retentionFaults atomic.Pointer[map[types.UID]string]
}

// Run works until ctx ends, and returns when all of its goroutines have.
func (c *Controller) Run(ctx context.Context) error {
	hub, err := kinds.NewClient(c.cfg.RESTConfig)
	if err != nil {
		return err
	}
	return c.lead(ctx, hub)
}

func (c *Controller) lead(ctx context.Context, hub client.Client) error {
	feed, err := c.cfg.Feed(&v1alpha1.BackupPolicy{})
	if err != nil {
		return fmt.Errorf("cannot watch the backup policies: %w", err)
	}
	t := &term{Config: c.cfg, hub: hub, clusters: newClusters(c.cfg), sweeps: make(chan struct{}, 1),
		queue: workloop.New[toolscache.ObjectName]("backups", backoff.Exponential{Initial: idleEvery, Max: idleEvery})}
	defer t.clusters.close()
	policies, informer := toolscache.NewInformerWithOptions(toolscache.InformerOptions{
		ListerWatcher: feed, ObjectType: &v1alpha1.BackupPolicy{},
		Handler: workloop.Enqueue(t.queue),
	})
	c.metrics.show(policies)
	defer c.metrics.show(nil)
	var work sync.WaitGroup
	work.Go(func() { informer.RunWithContext(ctx) })
	work.Go(func() { t.sweepAlways(ctx, policies) })
	work.Go(func() { t.enforceRetentionAlways(ctx) })
	defer work.Wait()
	return cmp.Or(t.queue.Run(ctx, workers, t.reconcile), ctx.Err())
}

// reconcile queues a policy again itself, because clusters are polled and not watched.
func (t *term) reconcile(ctx context.Context, name toolscache.ObjectName) error {
	bounded, cancel := context.WithTimeout(ctx, passWithin)
	defer cancel()
	again, err := t.pass(bounded, name.AsNamespacedName())
	if err != nil && ctx.Err() == nil {
		t.Log.Warn("cannot reconcile a backup policy", "policy", name.String(), "error", err)
		return err
	}
	if again > 0 {
		t.queue.AddAfter(name, again)
	}
	return nil
}
