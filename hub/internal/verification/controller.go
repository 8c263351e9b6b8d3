// Package verification runs on the hub's leader and compares the replicas of Datasets with their
// primaries, on request or on schedule. It records the results in status.verification, and the
// failover engine acts on them. A new leader restarts a verification that was interrupted.
package verification

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	pollInterval = time.Second
	// Scheduled verifications have slots of their own, so that they do not delay a request.
	requestedSlots, scheduledSlots = 8, 4
)

// Config of the controller.
type Config struct {
	// Hub reaches the hub's API with full permissions.
	Hub client.Client
	// Feed lists and watches a kind.
	Feed func(client.Object) (toolscache.ListerWatcher, error)
	// Direct sends a directive to a cluster's agent and waits for the result.
	Direct func(ctx context.Context, cluster string, d *agentv1.Directive) (*agentv1.DirectiveResult, error)
	// Incarnation and Term are the hub's current ones.
	Incarnation, Term func() uint64
	Log               *slog.Logger
}

// controller is the state of one leadership term. One goroutine owns running.
type controller struct {
	Config
	requested, scheduled chan struct{}
	running              map[types.UID]*job
	jobs                 sync.WaitGroup
}

// Run works until ctx ends, and returns when all of its goroutines have.
func (c Config) Run(ctx context.Context) error {
	feed, err := c.Feed(&v1alpha1.Dataset{})
	if err != nil {
		return fmt.Errorf("cannot watch the datasets: %w", err)
	}
	datasets, informer := toolscache.NewInformerWithOptions(toolscache.InformerOptions{
		ListerWatcher: feed, ObjectType: &v1alpha1.Dataset{}, Handler: toolscache.ResourceEventHandlerFuncs{}})
	term := newController(c)
	defer term.jobs.Wait()
	term.jobs.Go(func() { informer.RunWithContext(ctx) })
	for {
		select {
		case now := <-retry.NextTick(pollInterval):
			term.reconcile(ctx, datasets.List(), now)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func newController(c Config) *controller {
	return &controller{Config: c, running: map[types.UID]*job{},
		requested: make(chan struct{}, requestedSlots), scheduled: make(chan struct{}, scheduledSlots)}
}

// reconcile starts the verifications that are due, and cancels those that must end.
func (c *controller) reconcile(ctx context.Context, datasets []any, now time.Time) {
	present := make(map[types.UID]*v1alpha1.Dataset, len(datasets))
	for _, object := range datasets {
		d := object.(*v1alpha1.Dataset)
		if present[d.UID] = d; c.running[d.UID] == nil && due(d, now) {
			c.start(ctx, d)
		}
	}
	for uid, j := range c.running {
		switch d := present[uid]; {
		case j.finished.Load():
			delete(c.running, uid)
		case d == nil, newRequest(d) && requestOf(d) != j.request && strings.HasPrefix(requestOf(d), v1alpha1.VerifyCancelPrefix):
			j.cancel(errCancelled)
		}
	}
}

func (c *controller) start(ctx context.Context, d *v1alpha1.Dataset) {
	work, cancel := context.WithCancelCause(ctx)
	j := &job{Config: c.Config, name: client.ObjectKeyFromObject(d), uid: d.UID, request: requestOf(d), cancel: cancel}
	slots := c.scheduled
	if newRequest(d) {
		slots = c.requested
	}
	c.running[d.UID] = j
	c.jobs.Go(func() {
		defer j.finished.Store(true)
		defer cancel(nil)
		if err := j.run(ctx, work, slots); err != nil && ctx.Err() == nil {
			c.Log.Warn("cannot compare a dataset's replicas with its primary", "dataset", j.name.String(), "error", err)
		}
	})
}
