// Package workloop is the one way to run a controller: a named work queue, and the workers of an
// unmanaged controller-runtime controller. There is no manager, because a leader's controllers
// start again in each Raft term. See docs/decisions/0045-one-controller-loop.md.
package workloop

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"tripod.dev/tripod/internal/controller/tickclock"
	"tripod.dev/tripod/internal/retry/backoff"
)

// DefaultBackoff suits a controller that talks to the hub's API.
var DefaultBackoff = backoff.Exponential{Initial: 50 * time.Millisecond, Max: 10 * time.Second}

// ErrRetry asks for a retry of a key whose problem has been reported elsewhere.
var ErrRetry = errors.New("retry later")

// Queue is a work queue whose name labels the metrics workqueue_*. It is safe for concurrent use,
// and accepts keys before Run.
type Queue[K comparable] struct {
	workqueue.TypedRateLimitingInterface[K]
	name string
}

// New returns a first-in, first-out queue. The caller must call Run or ShutDown.
func New[K comparable](name string, retry backoff.Exponential) *Queue[K] {
	return NewOrdered(name, retry, workqueue.DefaultQueue[K]())
}

// NewOrdered is New with another order of the keys.
func NewOrdered[K comparable](name string, retry backoff.Exponential, order workqueue.Queue[K]) *Queue[K] {
	// Each queue updates its metrics twice a second, and a hub leader has dozens of queues.
	ready := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[K]{Name: name, Queue: order, Clock: tickclock.Clock{}})
	delaying := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[K]{Name: name, Queue: ready})
	limiter := workqueue.NewTypedItemExponentialFailureRateLimiter[K](retry.Initial, retry.Max)
	return &Queue[K]{workqueue.NewTypedRateLimitingQueueWithConfig(limiter, workqueue.TypedRateLimitingQueueConfig[K]{DelayingQueue: delaying}), name}
}

// Run calls work for each key until ctx ends, and never for one key twice at a time. After an
// error, which work must log itself, the key is retried with back-off. Run returns when all of its
// workers have, and the queue is then shut down.
func (q *Queue[K]) Run(ctx context.Context, workers int, work func(context.Context, K) error) error {
	defer q.ShutDown()
	c, err := controller.NewTypedUnmanaged(q.name, controller.TypedOptions[K]{
		MaxConcurrentReconciles: workers,
		SkipNameValidation:      new(true), // Each term uses the name again.
		RecoverPanic:            new(false),
		UsePriorityQueue:        new(false),
		LogConstructor:          func(*K) logr.Logger { return logr.Discard() },
		NewQueue:                func(string, workqueue.TypedRateLimiter[K]) workqueue.TypedRateLimitingInterface[K] { return q },
		Reconciler: reconcile.TypedFunc[K](func(ctx context.Context, key K) (reconcile.Result, error) {
			if ctx.Err() != nil { // The workers empty the queue before they return.
				return reconcile.Result{}, nil
			}
			return reconcile.Result{}, work(ctx, key)
		}),
	})
	if err != nil {
		return fmt.Errorf("cannot create the controller %s: %w", q.name, err)
	}
	if err := c.Start(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("cannot run the controller %s: %w", q.name, err)
	}
	return nil
}

// Enqueue returns an informer's handler that queues the name of each object that changes.
func Enqueue(q *Queue[cache.ObjectName]) cache.ResourceEventHandler {
	add := func(object any) {
		if name, err := cache.DeletionHandlingObjectToName(object); err == nil {
			q.Add(name)
		}
	}
	return cache.ResourceEventHandlerFuncs{AddFunc: add, UpdateFunc: func(_, object any) { add(object) }, DeleteFunc: add}
}
