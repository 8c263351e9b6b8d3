package traffic

import (
	"context"
	"errors"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	workers     = 16
	passTimeout = 15 * time.Second
	// recheckInterval is how often a route with a problem is tried again. Not every cause is a watched object.
	recheckInterval = 5 * time.Second
)

// controller applies routes during one activation of the replica.
type controller struct {
	config  Config
	cluster *reconcile.Cluster
	drivers map[string]reconcile.Driver
	table   *table
	store   *store
	reports *reports
	delays  reportDelays
	queue   *workloop.Queue[string]
	// splits maps a route's key to the reconcile.SplitProof of its last pass.
	splits sync.Map
	// done is closed when run has returned.
	done chan struct{}
}

func newController(ctx context.Context, config Config) (c *controller, err error) {
	c = &controller{config: config, drivers: newDrivers(), table: &table{}, reports: newReports(), done: make(chan struct{})}
	c.cluster, err = reconcile.NewCluster(config.RESTConfig, config.Cluster, config.Namespace, func(key string, after time.Duration) {
		c.queue.AddAfter(key, after)
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	c.store = &store{client: c.cluster.Client, namespace: config.Namespace}
	if c.table.routes, err = c.store.load(ctx, config.Log); err != nil {
		return nil, err
	}
	c.queue = workloop.New[string]("routes", workloop.DefaultBackoff)
	return c, nil
}

func (c *controller) run(ctx context.Context) error {
	defer close(c.done)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return c.cluster.Run(ctx) })
	c.cluster.WaitStarted(ctx)
	for _, driver := range c.drivers {
		if runnable, ok := driver.(interface{ Run(context.Context) error }); ok {
			group.Go(func() error { return runnable.Run(ctx) })
		}
	}
	group.Go(func() error { return c.queue.Run(ctx, workers, c.reconcile) })
	current := c.config.HubCurrent()
	c.enqueue(c.table.keys())
	wait.UntilWithContext(ctx, func(context.Context) {
		if now := c.config.HubCurrent(); now != current {
			current = now
			c.enqueue(c.table.keys())
		}
	}, retryInterval)
	return group.Wait()
}

func (c *controller) enqueue(keys []string) {
	for _, key := range keys {
		c.queue.Add(key)
	}
}

func (c *controller) reconcile(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	wanted, stored := c.table.get(key), c.store.get(key).route
	var err error
	if stored != nil && (wanted == nil || wanted.service.ClusterDriver() != stored.service.ClusterDriver()) {
		err = c.remove(ctx, stored)
	}
	if wanted == nil {
		c.reports.forget(key)
		c.delays.forget(key)
		c.splits.Delete(key)
	} else {
		pass := c.cluster.NewPass(wanted.service)
		if err == nil {
			err = c.apply(ctx, wanted, pass)
		}
		c.recordSplit(pass, err)
		if !apierrors.IsConflict(err) && !errors.Is(err, context.Canceled) {
			c.report(wanted, pass.Split.ID, statusOf(pass.Status, err))
		}
	}
	namespace, _, _ := strings.Cut(key, "/")
	c.config.splitChanged(namespace)
	if _, ok := errors.AsType[*reconcile.Problem](err); ok {
		c.queue.AddAfter(key, recheckInterval)
		return nil
	}
	if err != nil && c.queue.NumRequeues(key) == 1 {
		c.config.Log.Warn("cannot update the traffic route of a GlobalService; the agent will retry", "service", key, "error", err)
	}
	return err
}

func (c *controller) report(r *route, splitID string, status v1alpha1.ClusterRoute) {
	if delay := c.delays.observe(r, splitID, status, time.Now()); delay > 0 {
		c.queue.AddAfter(r.key(), delay)
		return
	}
	c.reports.set(r, status)
}

func (c *controller) apply(ctx context.Context, r *route, pass *reconcile.Pass) error {
	if err := c.store.save(ctx, r); err != nil {
		return err
	}
	driver, err := c.driverFor(ctx, r, pass)
	if err != nil {
		return err
	}
	pass.HubCurrent = c.config.HubCurrent()
	return c.callDriver(ctx, driver.Apply, pass)
}

// remove leaves the objects alone if the namespace is not opted in any more.
func (c *controller) remove(ctx context.Context, r *route) error {
	pass := c.cluster.NewPass(r.service)
	driver, err := c.driverFor(ctx, r, pass)
	if _, refused := errors.AsType[*reconcile.Problem](err); err != nil && !refused {
		return err
	}
	if driver != nil {
		if err := c.callDriver(ctx, driver.Remove, pass); err != nil {
			return err
		}
	}
	if stateful, ok := c.drivers[r.service.ClusterDriver()].(interface{ Forget(key string) }); ok {
		stateful.Forget(r.key())
	}
	c.cluster.Forget(r.key())
	return c.store.delete(ctx, r)
}

// callDriver turns a panic into a failure of one route. The route is stored, so the agent would otherwise
// crash again after each restart, and the cluster's primaries would lose their leases.
func (c *controller) callDriver(ctx context.Context, method func(context.Context, *reconcile.Pass) error, pass *reconcile.Pass) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			c.config.Log.Error("the agent panicked while applying a traffic route; report this bug",
				"service", pass.Key, "panic", cause, "stack", string(debug.Stack()))
			err = reconcile.Failed("ApplyFailed",
				"the agent's routing code has panicked: %v. Report this bug with the agent's log", cause)
		}
	}()
	return method(ctx, pass)
}

// driverFor returns the route's driver, if the hub may write to the route's namespace.
func (c *controller) driverFor(ctx context.Context, r *route, pass *reconcile.Pass) (reconcile.Driver, error) {
	inHub, namespace := v1alpha1.HubNamespace{Name: r.service.Namespace, UID: r.NamespaceUID}, &corev1.Namespace{}
	switch err := pass.Get(ctx, "", inHub.Name, namespace); {
	case apierrors.IsNotFound(err):
		return nil, reconcile.Failed("NamespaceMissing",
			"namespace %s does not exist. Deploy to it with a Placement, or create it with the label %s=%s",
			inHub.Name, v1alpha1.LabelHubNamespace, inHub.UID)
	case err != nil:
		return nil, err
	case !inHub.Has(namespace.Labels):
		return nil, reconcile.Failed("NamespaceNotOptedIn", "%s", inHub.Refusal(namespace.Labels))
	}
	if driver := c.drivers[r.service.ClusterDriver()]; driver != nil {
		return driver, nil
	}
	return nil, reconcile.Failed("UnknownDriver", "the agent does not support the traffic drivers %q in the GlobalService's spec.drivers. "+
		"Upgrade the agent", r.service.Spec.Drivers)
}

func statusOf(status v1alpha1.ClusterRoute, err error) v1alpha1.ClusterRoute {
	switch problem, ok := errors.AsType[*reconcile.Problem](err); {
	case err == nil:
		status.State = v1alpha1.RouteProven
	case ok:
		status.State, status.Reason, status.Message = problem.State, problem.Reason, problem.Message
	case apierrors.IsForbidden(err):
		status.State, status.Reason = v1alpha1.RouteFailed, "Forbidden"
		status.Message = err.Error() + ". If the agent lacks a permission, upgrade its manifest and keep the \"traffic\" feature enabled"
	default:
		status.State, status.Reason, status.Message = v1alpha1.RouteFailed, "ApplyFailed", err.Error()
	}
	return status
}
