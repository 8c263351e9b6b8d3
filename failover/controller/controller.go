package controller

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/hook"
	"tripod.dev/tripod/failover/internal/clientprobe"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/retry"
)

// Namespace is the hub's namespace that holds the evidence.
const Namespace = "tripod-system"

// Controller is described in the package comment. Run must not be called again
// before it has returned.
type Controller struct {
	cfg         Config
	log         *slog.Logger
	client      client.Client
	cache       cache.Cache // nil in tests that read directly
	objects     *objects
	sender      *sender
	recorder    recorder
	archive     *archive
	readiness   *readiness
	keySpaces   *keySpaceReporter
	points      *restorePoints
	pacer       statusPacer
	concurrency *concurrency
	announced   map[string]v1alpha1.RunPhase // the last phase of each run that was published as an Event
	events      chan struct{}                // limits the Events in flight
	hooks       *hook.Runner
	prober      *prober
	clients     clientprobe.Prober
	metrics     *metrics

	started time.Time
	woken   chan struct{}
	// idle is true if the last turn found nothing to do, and idleEnded says that an input may have changed since.
	idle      bool
	idleEnded chan struct{}
	detection failover.Detection
	// next is the uptime of the next turn if nothing wakes the engine: after a tick, or when a lease
	// expires, because a failover waits for that.
	next time.Duration
	// The earliest uptimes of the next turn and of the next full turn, and the next expiry of a lease,
	// which overrides both.
	nextTurn, nextFullTurn, nextExpiry time.Duration
	// nextTransfer is when the leadership may be transferred again.
	nextTransfer    time.Duration
	changingMembers atomic.Bool
	regions         regionAssessor
	// since and afterOutage describe the term: see failover.Fleet.
	since       time.Duration
	afterOutage *bool
}

// Scheme returns a new scheme with every kind that the engine reads or writes.
func Scheme() *runtime.Scheme { return kinds.NewScheme() }

// New returns a controller for the member's own API server, which need not serve yet. It starts nothing:
// see Warm and Run.
func New(cfg Config) (*Controller, error) {
	cfg.defaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Rest == nil || cfg.Feeds == nil {
		return nil, missingField("Config.Rest or Config.Feeds")
	}
	rc := rest.CopyConfig(cfg.Rest)
	rc.QPS = -1 // in-process; a recovery must not queue behind a rate limit
	scheme := Scheme()
	cl, err := client.New(rc, client.Options{Scheme: scheme})
	if err != nil {
		return nil, fmt.Errorf("cannot create the failover controller's API client: %w", err)
	}
	var c *Controller // Warm creates the informers
	ca, err := cache.New(rc, cache.Options{Scheme: scheme,
		NewInformer: func(_ toolscache.ListerWatcher, obj runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
			informer := toolscache.NewSharedIndexInformer(source(cfg.Feeds, obj), obj, resync, indexers)
			c.objects.informed(obj, informer.GetStore())
			return informer
		}})
	if err != nil {
		return nil, fmt.Errorf("cannot create the failover controller's object cache: %w", err)
	}
	c = newController(cfg, cl, ca)
	c.cache, c.objects.feeds = ca, cfg.Feeds
	return c, nil
}

func newController(cfg Config, cl client.Client, cached client.Reader) *Controller {
	cfg.defaults()
	c := &Controller{cfg: cfg, log: cfg.Log, client: cl, objects: newObjects(cached, cl), started: time.Now(),
		concurrency: newConcurrency(), announced: map[string]v1alpha1.RunPhase{},
		woken: make(chan struct{}, 1), idleEnded: make(chan struct{}, 1),
		events: make(chan struct{}, maxConcurrentEvents), metrics: newMetrics()}
	c.sender = newSender(cfg.Directives, c.uptime, c.Wake, c.metrics)
	c.readiness = &readiness{metrics: c.metrics, announce: c.recordAbout, known: map[types.NamespacedName]published{}, plans: map[string]string{}}
	c.keySpaces = newKeySpaceReporter()
	c.keySpaces.announce = c.recordAbout
	c.points = newRestorePoints(c)
	c.hooks = newHooks(cl, cached, cfg)
	c.prober = &prober{hooks: c.hooks, client: cl}
	c.clients.Authorize = cfg.AuthorizeProbe
	c.recorder = recorder{member: cfg.Member, signer: cfg.Signer}
	c.recorder.reset()
	c.archive = &archive{client: cl, statuses: cfg.Statuses, clock: c.uptime, log: c.log, stuck: c.metrics.unarchived, wrote: func(r *v1alpha1.RecoveryRun) {
		c.objects.remember(r, false)
	}}
	return c
}

// source returns the feed of a kind. If there is none, the informer reports an error at each attempt.
func source(feeds Feeds, obj runtime.Object) toolscache.ListerWatcher {
	var from toolscache.ListerWatcher
	err := fmt.Errorf("the failover controller cannot watch a resource because of a bug in Tripod. Please report it (type %T is not a Kubernetes object)", obj)
	if object, ok := obj.(client.Object); ok {
		from, err = feeds.Of(object)
	}
	if err == nil {
		return from
	}
	return &toolscache.ListWatch{
		ListWithContextFunc:  func(context.Context, metav1.ListOptions) (runtime.Object, error) { return nil, err },
		WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) { return nil, err },
	}
}

// Collectors returns the controller's metrics for the member's registry.
func (c *Controller) Collectors() []prometheus.Collector {
	return append(append(c.metrics.all(), c.points.overdue, c.points.pauses), c.keySpaces.collectors()...)
}

// uptime is this process's monotonic clock.
func (c *Controller) uptime() time.Duration { return time.Since(c.started) }

// Warm keeps the caches filled on every member, leader or not, until ctx ends.
func (c *Controller) Warm(ctx context.Context) error {
	for _, obj := range []client.Object{&v1alpha1.Cluster{}, &v1alpha1.Application{}, &v1alpha1.Dataset{}, &v1alpha1.GlobalService{},
		&v1alpha1.RecoveryRun{}, &v1alpha1.RecoveryPlan{}, &v1alpha1.Approval{}, &v1alpha1.Placement{}, &v1alpha1.BackupPolicy{}, &v1alpha1.KeySpace{},
		&v1alpha1.ReleaseOrder{}} {
		if err := c.watch(ctx, obj); err != nil {
			return err
		}
	}
	return c.cache.Start(ctx)
}

// watch registers one informer; it waits for the API server to serve the kind.
func (c *Controller) watch(ctx context.Context, obj client.Object) error {
	for {
		informer, err := c.cache.GetInformer(ctx, obj, cache.BlockUntilSynced(false))
		if err == nil {
			_, err = informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
				AddFunc:    c.objectChanged,
				UpdateFunc: func(_, changed any) { c.objectChanged(changed) },
				DeleteFunc: c.objectChanged,
			})
		}
		if err == nil {
			return nil
		}
		if err := retry.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// Run runs the engine while this member leads. It acts only after it has read the committed state from the
// API server. It returns when ctx ends and nothing is in flight.
func (c *Controller) Run(ctx context.Context) error {
	defer c.sender.running.Wait()
	c.sender.reset()
	c.recorder.reset()
	c.archive.reset()
	clear(c.announced)
	c.prober.reset()
	c.readiness.begin()
	defer c.readiness.begin() // a follower reports no readiness
	defer c.keySpaces.publish(ctx, nil)
	defer c.points.start(ctx, nil, nil)
	c.metrics.begin()
	defer c.metrics.begin()
	c.detection, c.since, c.afterOutage = failover.Detection{}, c.uptime(), nil
	c.pacer, c.regions = statusPacer{}, regionAssessor{}
	c.nextTurn, c.nextFullTurn, c.nextExpiry = 0, 0, 0
	if err := c.prepare(ctx); err != nil {
		return err
	}
	c.sender.running.Go(func() { c.clients.Run(ctx) })
	for {
		if rest := min(c.nextTurn, c.nextExpiry) - c.uptime(); rest > 0 {
			if retry.Sleep(ctx, rest) != nil {
				return nil
			}
		}
		began := c.uptime()
		c.next, c.nextExpiry, c.idle = began+c.cfg.Tick, math.MaxInt64, false
		again, err := c.turn(ctx)
		if err != nil && ctx.Err() == nil {
			c.log.Error("the failover controller could not evaluate the clusters and applications, and will retry", "error", err)
		}
		if again {
			if ctx.Err() != nil {
				return nil
			}
			continue
		}
		if !c.awaitNextTurn(ctx, began) {
			return nil
		}
	}
}

// prepare retries until the committed state could be read.
func (c *Controller) prepare(ctx context.Context) error {
	if c.cache != nil && !c.cache.WaitForCacheSync(ctx) {
		return nil
	}
	for ctx.Err() == nil {
		var requests errgroup.Group
		requests.Go(func() error { return c.objects.refreshAll(ctx) })
		requests.Go(func() error { return c.ensureNamespace(ctx) })
		// The API server sets up a kind at its first request, which must not be the creation of a failover.
		requests.Go(func() error { return c.client.List(ctx, &v1alpha1.RecoveryRunList{}, client.Limit(1)) })
		err := requests.Wait()
		if err == nil {
			return nil
		}
		c.log.Warn("no failover can start until the hub's API server responds; retrying", "error", err)
		_ = retry.Sleep(ctx, c.cfg.Tick)
	}
	return nil
}

func (c *Controller) ensureNamespace(ctx context.Context) error {
	err := c.client.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: Namespace}})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create namespace %s for the audit records of runs: %w", Namespace, err)
	}
	return nil
}

// turn runs one turn. again is true if it wrote something, so that the commands which the write justifies
// can follow immediately.
func (c *Controller) turn(ctx context.Context) (again bool, err error) {
	begin := time.Now()
	s, err := c.snapshot(ctx)
	if err != nil {
		return false, err
	}
	clusters, err := c.addMaintenanceInputs(ctx, s)
	if err != nil {
		return false, err
	}
	e := failover.Turn(s)
	took := time.Since(begin)
	c.metrics.turns.Observe(took.Seconds())
	c.pace(s.Brief, took)
	c.report(e)
	c.metrics.lost(s.Fleet.Clusters, e.Detection.Losses)
	updates := c.pacer.choose(e, c.uptime())
	c.readiness.publish(ctx, s.Applications, ofKind[*v1alpha1.Application](updates))
	c.readiness.publishPlans(ctx, s.Plans, ofKind[*v1alpha1.RecoveryPlan](updates))
	c.keySpaces.publish(ctx, s.KeySpaces)
	c.points.start(ctx, s.KeySpaces, cellDatasets(s))
	if round, due := c.prober.due(s); due {
		c.sender.running.Go(func() { c.prober.round(ctx, round) })
	}
	if round := c.archive.due(s.Runs); len(round) > 0 {
		c.sender.running.Go(func() { c.archive.round(ctx, round) })
	}
	c.detection, c.idle = e.Detection, isIdle(s, e)
	c.command(ctx, s.Datasets, e.Commands)
	for _, b := range e.Besides {
		c.restoreBeside(ctx, b)
	}
	for _, call := range e.Hooks {
		c.hook(ctx, call)
	}
	c.sender.forget(unfinished(s), s.Uptime)
	again = c.commit(ctx, e, append(updates, c.clusterConditions(clusters, e)...))
	c.changeMembers(ctx, e)
	c.transferLeadership(ctx, e.TransferLeadership)
	c.pacer.written(c.uptime())
	return again, nil
}

// A turn over a thousand applications takes tens of milliseconds of CPU, and in a large fleet something
// wakes the engine constantly. So turns may use one part in turnShare of the time, and full turns a
// smaller share. The other two constants limit the delay that this causes. In a small fleet the pauses are
// below a millisecond.
const (
	turnShare, maxTurnDelay         = 4, 250 * time.Millisecond
	fullTurnShare, maxFullTurnDelay = 16, time.Second
)

// pace sets the earliest time of the next turn from the duration of this one.
func (c *Controller) pace(brief bool, took time.Duration) {
	started := c.uptime() - took
	c.nextTurn = started + min(turnShare*took, maxTurnDelay)
	if !brief {
		c.nextFullTurn = started + min(fullTurnShare*took, maxFullTurnDelay)
	}
}

// report publishes changes of the fleet's classification to logs and metrics.
func (c *Controller) report(e failover.Effects) {
	for name, class := range e.Detection.Classes {
		if old := c.detection.Classes[name]; old != class {
			c.log.Info("the connection state of a cluster has changed", "cluster", name, "class", string(class), "was", string(old), "reason", e.Detection.Reasons[name])
			c.metrics.class(name, old, class)
		}
	}
	if e.Detection.Breaker != c.detection.Breaker {
		if e.Detection.Breaker == "" {
			c.log.Info("automatic failover is enabled again after outages in several data centers (circuit breaker closed)")
		} else {
			c.log.Warn("automatic failover is suspended (circuit breaker open)", "reason", e.Detection.Breaker)
		}
		c.metrics.setBreaker(e.Detection.Breaker != "")
	}
}

func unfinished(s *failover.Snapshot) func(run string) bool {
	open := map[string]bool{}
	for _, r := range s.Runs {
		if !failover.Finished(r.Status.Phase) {
			open[r.Name] = true
		}
	}
	return func(run string) bool { return open[run] }
}
