// Package ordercontroller runs ReleaseOrders on the hub's leader. It gathers the input of package order, commits the
// result together with its report entries, and then runs the checks and migrations of the committed status.
package ordercontroller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/order"
	"tripod.dev/tripod/placement/internal/release/staged"
	"tripod.dev/tripod/proto/agent/delta"
)

const (
	workers = 8
	// refreshInterval limits the age of what no event announces: measured values, expired approvals, and the start of a
	// freeze window in the status of a waiting order.
	refreshInterval = 5 * time.Second
	// progressInterval limits the status writes that change only the messages and pod counts of a running step.
	progressInterval = 2 * time.Second
)

// Config configures a Controller. All fields are required.
type Config struct {
	// Client reads without a cache.
	Client client.Client
	// Catalog must be synced.
	Catalog     *catalog.Catalog
	WriteStatus func(context.Context, client.Object) error
	// Observe returns what a cluster has reported about a Placement's assignment.
	Observe  func(*v1alpha1.Placement, placement.Cluster) staged.Health
	Analyzer releaseorder.Analyzer
	Journal  releaseorder.Journal
	Events   record.EventRecorder
	Now      func() time.Time
	Log      *slog.Logger
}

// Controller serves one term of a leader.
type Controller struct {
	config Config
	queue  *workloop.Queue[types.NamespacedName]
	// starting lets one order at a time decide that no other order has its Placements.
	starting *semaphore.Weighted
	tasks    sync.WaitGroup

	mu     sync.Mutex
	orders map[types.NamespacedName]*orderState
}

// orderState is the leader's memory of one order. One worker owns it at a time.
type orderState struct {
	// order is the newest known version. It is replaced, never modified.
	order     *v1alpha1.ReleaseOrder
	writtenAt time.Time
	timers    order.Timers
	observer  *observer
	runner    *runner
}

// New returns a Controller. The caller must call Run once.
func New(config Config) *Controller {
	return &Controller{
		config: config, queue: workloop.New[types.NamespacedName]("release-orders", workloop.DefaultBackoff),
		starting: semaphore.NewWeighted(1), orders: map[types.NamespacedName]*orderState{},
	}
}

// Run processes orders until ctx ends, and returns when all of its goroutines have.
func (c *Controller) Run(ctx context.Context) error {
	defer c.tasks.Wait()
	defer c.config.Catalog.Subscribe(c.enqueue)()
	for _, o := range c.config.Catalog.ReleaseOrders() {
		c.queue.Add(client.ObjectKeyFromObject(o))
	}
	for _, a := range c.config.Catalog.Approvals() {
		c.enqueue(catalog.Event{Object: a})
	}
	return c.queue.Run(ctx, workers, func(ctx context.Context, key types.NamespacedName) error {
		err := errors.Join(c.reconcile(ctx, key), c.pruneApprovals(ctx, key))
		if err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) && !errors.Is(err, images.ErrPending) {
			c.config.Log.Warn("cannot reconcile a ReleaseOrder", "order", key.String(), "error", err)
		}
		return err
	})
}

// Reported wakes the orders that may wait for these objects. It does not block.
func (c *Controller) Reported(objects []delta.ID) {
	namespaces := sets.New[string]()
	for _, id := range objects {
		namespaces.Insert(id.Namespace)
	}
	for namespace := range namespaces {
		c.wake(namespace)
	}
}

func (c *Controller) enqueue(e catalog.Event) {
	switch o := e.Object.(type) {
	case *v1alpha1.ReleaseOrder:
		c.queue.Add(client.ObjectKeyFromObject(o))
		if e.Deleted || o.Status.Finished() {
			c.wake(metav1.NamespaceAll)
		}
	case *v1alpha1.Approval:
		if key, ok := releaseorder.ParseResourceName(o.Spec.Run); ok {
			c.queue.Add(key)
		}
	case *v1alpha1.Placement:
		c.wake(o.Namespace)
	case *v1alpha1.Cluster, *v1alpha1.FreezeWindow, *v1alpha1.PlacementSlice:
		c.wake(metav1.NamespaceAll)
	}
}

func (c *Controller) wake(namespace string) {
	for _, o := range c.config.Catalog.UnfinishedOrders(namespace) {
		c.queue.Add(client.ObjectKeyFromObject(o))
	}
}

// load returns an order's state, or nil if the order needs no work. The first read is uncached, so that a new leader
// never starts a Job for an outdated status.
func (c *Controller) load(ctx context.Context, key types.NamespacedName) (*orderState, error) {
	cached := c.config.Catalog.ReleaseOrder(key)
	done := cached == nil || cached.Status.Finished() && cached.Status.Evidence.Recent == ""
	c.mu.Lock()
	s := c.orders[key]
	if s != nil && (done || s.order.UID != cached.UID) {
		s.runner.cancelExcept(nil)
		delete(c.orders, key)
		s = nil
	}
	c.mu.Unlock()
	switch {
	case done:
	case s == nil:
		live, err := get[v1alpha1.ReleaseOrder](ctx, c.config.Client, key)
		if live == nil {
			return nil, err
		}
		s = &orderState{order: live, observer: newObserver(c.config), runner: newRunner(c.config, &c.tasks, func(d time.Duration) { c.queue.AddAfter(key, d) })}
		c.mu.Lock()
		c.orders[key] = s
		c.mu.Unlock()
	case catalog.Revision(cached) > catalog.Revision(s.order):
		s.order = cached
	}
	return s, nil
}

// get returns nil if the object does not exist. A 404 for a kind that is not served yet is an error.
func get[T any, P interface {
	*T
	client.Object
}](ctx context.Context, c client.Reader, key types.NamespacedName) (P, error) {
	object := P(new(T))
	switch err := c.Get(ctx, key, object); {
	case err == nil:
		return object, nil
	case apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err):
		return nil, nil
	default:
		return nil, fmt.Errorf("cannot read %s %s: %w", reflect.TypeFor[T]().Name(), key, err)
	}
}
