// Package traffic receives the cluster's routes from the hub, has the traffic drivers apply and prove
// them, and reports the results. failover/traffic/DESIGN.md describes the whole flow.
package traffic

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const retryInterval = time.Second

// Config of a Router. All fields except SplitChanged are required.
type Config struct {
	// Cluster is the cluster's name in the fleet, and Namespace the agent's own.
	Cluster, Namespace string
	RESTConfig         *rest.Config
	// HubCurrent reports whether the cluster holds a lease, which shows that it hears from a hub with a quorum.
	HubCurrent func() bool
	// SplitChanged is called when SplitStatus may have changed for a namespace, or for all if it is empty. It must not block.
	SplitChanged func(namespace string)
	Log          *slog.Logger
}

// Router runs a controller while its agent replica is the active one. It is safe for concurrent use.
type Router struct {
	config Config

	mu     sync.Mutex
	active bool
	// stop ends the current activation, and controller is nil until that has loaded the stored routes.
	stop       context.CancelFunc
	controller *controller
	// changed is closed when one of those fields changes.
	changed chan struct{}
}

// New returns an inactive Router.
func New(config Config) *Router {
	return &Router{config: config, stop: func() {}, changed: make(chan struct{})}
}

// SetActive does not block.
func (r *Router) SetActive(active bool) {
	r.update(func() {
		if r.active = active; !active {
			r.stop()
		}
	})
}

// Run works until ctx ends. It only logs failures, because stopping the agent would endanger the cluster's primaries.
func (r *Router) Run(ctx context.Context) error {
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		if !r.await(ctx, func() bool { r.stop = stop; return r.active }) {
			return
		}
		c, err := newController(ctx, r.config)
		if err == nil {
			r.update(func() { r.controller = c })
			r.config.splitChanged("")
			err = c.run(ctx)
			r.update(func() { r.controller = nil })
		}
		if err != nil && ctx.Err() == nil {
			r.config.Log.Warn("the agent cannot update traffic routes, and will retry", "error", err)
		}
	}, retryInterval)
	return nil
}

// Follow exchanges routes and reports with one hub member until ctx ends.
func (r *Router) Follow(ctx context.Context, member agentv1.RoutesClient) {
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		var c *controller
		if r.await(ctx, func() bool { c = r.controller; return c != nil }) {
			r.config.Log.Debug("the connection that delivers traffic routes from the hub has ended", "error", c.follow(ctx, member))
		}
	}, retryInterval)
}

func (r *Router) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	close(r.changed)
	r.changed = make(chan struct{})
}

// await calls done with the lock held, and returns false if ctx ends before done is true.
func (r *Router) await(ctx context.Context, done func() bool) bool {
	for {
		r.mu.Lock()
		ok, changed := done(), r.changed
		r.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		}
	}
}
