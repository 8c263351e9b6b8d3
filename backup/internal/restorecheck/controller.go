// Package restorecheck proves continuous archives by restoring them, on the hub's leader.
//
// The policy's status is its only state. A check is committed as Running before its namespace is created, and a namespace is
// deleted as soon as no policy has its check as Running. A new leader therefore continues or cleans up whatever it finds.
package restorecheck

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	workers = 4
	// A policy is reconciled every busyInterval while a check runs, and otherwise every idleInterval.
	busyInterval, idleInterval = time.Second, 20 * time.Second
	// clusterTimeout limits what one reconciliation or sweep asks of a cluster.
	clusterTimeout = 20 * time.Second
	// A sweep is repeated after retryInterval until nothing is left, and then after sweepInterval.
	retryInterval, sweepInterval = 3 * time.Second, 5 * time.Minute
)

// Config configures the controller.
type Config struct {
	// Hub reads without a cache.
	Hub  client.Client
	Feed func(client.Object) (toolscache.ListerWatcher, error)
	// Connect reaches a cluster with its agent's permissions.
	Connect func(cluster string) (restore.Cluster, error)
	Signer  crypto.Signer
	Log     *slog.Logger
}

// Controller is created once, and runs in each term of its member. It is also the collector of its metrics.
type Controller struct {
	config Config
	// policies is nil while this member does not lead.
	policies atomic.Pointer[toolscache.Store]
	sweeps   chan struct{}
}

// New starts nothing.
func New(config Config) *Controller {
	return &Controller{config: config, sweeps: make(chan struct{}, 1)}
}

// Run returns when ctx has ended and its goroutines have.
func (c *Controller) Run(ctx context.Context) error {
	feed, err := c.config.Feed(&v1alpha1.BackupPolicy{})
	if err != nil {
		return fmt.Errorf("cannot watch the backup policies: %w", err)
	}
	queue := workloop.New[toolscache.ObjectName]("restorechecks", backoff.Exponential{Initial: busyInterval, Max: idleInterval})
	policies, informer := toolscache.NewInformerWithOptions(toolscache.InformerOptions{
		ListerWatcher: feed, ObjectType: &v1alpha1.BackupPolicy{}, Handler: workloop.Enqueue(queue)})
	c.policies.Store(&policies)
	defer c.policies.Store(nil)
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { informer.RunWithContext(ctx) })
	work.Go(func() { c.sweepAlways(ctx, policies) })
	return cmp.Or(queue.Run(ctx, workers, func(ctx context.Context, name toolscache.ObjectName) error {
		again, err := c.reconcile(ctx, name.AsNamespacedName())
		if err != nil && ctx.Err() == nil {
			c.config.Log.Warn("cannot reconcile the restore checks of a backup policy", "policy", name.String(), "error", err)
		} else if again > 0 {
			queue.AddAfter(name, again)
		}
		return err
	}), ctx.Err())
}

func (c *Controller) sweepSoon() {
	select {
	case c.sweeps <- struct{}{}:
	default:
	}
}

// sweepAlways sweeps at the start of a term, on request, and periodically if a policy has a check. The periodic sweep finds a
// namespace that a deposed leader has created late.
func (c *Controller) sweepAlways(ctx context.Context, policies toolscache.Store) {
	for due, failures := true, 0; ; {
		delay := sweepInterval
		if due {
			if err := c.sweep(ctx); err == nil {
				due, failures = false, 0
			} else {
				c.config.Log.Debug("the namespaces of finished restore checks are not all deleted", "error", err)
				failures++
				delay = min(time.Duration(failures)*retryInterval, time.Minute)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-c.sweeps:
			due, failures = true, 0
		case <-time.After(delay):
			due = due || slices.ContainsFunc(policies.List(), func(p any) bool { return hasCheck(p.(*v1alpha1.BackupPolicy)) })
		}
	}
}

// sweep deletes the namespaces of checks that no longer run, in all clusters at once.
func (c *Controller) sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	var fleet v1alpha1.ClusterList
	if err := c.config.Hub.List(ctx, &fleet); err != nil {
		return err
	}
	failures := make([]error, len(fleet.Items))
	var work sync.WaitGroup
	for i := range fleet.Items {
		if cluster := &fleet.Items[i]; cluster.HasJoined() {
			work.Go(func() { failures[i] = c.sweepCluster(ctx, cluster.Name) })
		}
	}
	work.Wait()
	return errors.Join(failures...)
}
