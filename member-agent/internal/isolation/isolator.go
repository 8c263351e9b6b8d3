// Package isolation takes faulty pods and nodes out of service. It needs only the cluster's own API server.
// See member-agent/DESIGN.md.
package isolation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/internal/isolation/record"
)

const (
	passInterval = 250 * time.Millisecond
	passTimeout  = 30 * time.Second
)

// Config configures Run. Every field is required.
type Config struct {
	RESTConfig *rest.Config
	// Namespace holds the policies and records.
	Namespace string
	// Active is true while no other replica of the agent can act.
	Active func() bool
	Log    *slog.Logger
}

// isolator is owned by the goroutine of Run. A single loop decides, so that each decision sees all earlier ones.
type isolator struct {
	Config
	client     kubernetes.Interface
	configMaps corev1client.ConfigMapInterface
	// spawn runs a function until it is stopped or Run ends.
	spawn func(func(context.Context)) (stop func())
	// stale is set when policies and records must be read again.
	stale    atomic.Bool
	policies []*record.Policy
	records  []*record.Record

	wasActive, writeFailed bool

	cluster    *clusterCache // nil while there is nothing to do
	namespaces map[string]*namespaceCache
	observers  map[observerKey]*observer
	nodes      map[types.UID]*nodeMonitor
	progress   map[string]*progress // by record ID
}

// Run returns when ctx has ended and its goroutines have.
func Run(ctx context.Context, config Config) error {
	restConfig := rest.CopyConfig(config.RESTConfig)
	restConfig.QPS, restConfig.Burst, restConfig.Timeout = 100, 300, 0
	client, err := kubernetes.NewForConfig(restConfig)
	if err != nil {
		return fmt.Errorf("cannot create the Kubernetes client for isolation: %w", err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	i := &isolator{Config: config, client: client, configMaps: client.CoreV1().ConfigMaps(config.Namespace),
		namespaces: map[string]*namespaceCache{}, observers: map[observerKey]*observer{}, progress: map[string]*progress{}}
	i.spawn = func(run func(context.Context)) func() {
		ctx, cancel := context.WithCancel(ctx)
		running.Go(func() { defer cancel(); run(ctx) })
		return cancel
	}
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(config.Namespace),
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = record.LabelType }))
	woken := make(chan struct{}, 1)
	changed := func(any) {
		i.stale.Store(true)
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	informer := factory.Core().V1().ConfigMaps().Informer()
	handler := cache.ResourceEventHandlerFuncs{AddFunc: changed, UpdateFunc: func(_, o any) { changed(o) }, DeleteFunc: changed}
	if _, err := informer.AddEventHandler(handler); err != nil {
		return fmt.Errorf("cannot watch the isolation policies: %w", err)
	}
	i.spawn(informer.RunWithContext)

	var loggedAt time.Time
	for {
		next := time.After(passInterval)
		err := i.pass(ctx)
		if err != nil && ctx.Err() == nil && time.Since(loggedAt) > time.Minute {
			loggedAt = time.Now()
			i.Log.Warn("cannot complete the isolation of pods and nodes; retrying", "error", err)
		}
		if err == nil && i.cluster == nil { // There is no policy and no open record.
			select {
			case <-ctx.Done():
			case <-woken:
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-next:
		}
	}
}

func (i *isolator) pass(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	active := i.Active()
	if active && !i.wasActive { // The watch may not have delivered the other replica's last records yet.
		i.stale.Store(true)
		clear(i.progress) // The time on standby must not count as time without a fault.
	}
	i.wasActive = active
	if err := i.load(ctx); err != nil {
		return err
	}
	if !i.updateCaches(active) {
		i.stopUnusedObservers(time.Now())
		return nil
	}
	// Both replicas monitor the nodes, because the active one may run on the node that fails.
	now := time.Now()
	groups := append(i.podGroups(now), i.nodeGroup(now))
	i.stopUnusedObservers(now)
	if !active {
		return nil
	}
	var err error
	for _, g := range groups {
		err = errors.Join(err, i.decide(ctx, g, now))
	}
	for _, r := range i.records {
		err = errors.Join(err, i.advance(ctx, r, groups))
	}
	return err
}

// load does not use the informer's cache, which may lack this agent's own writes.
func (i *isolator) load(ctx context.Context) error {
	if !i.stale.Swap(false) && !i.writeFailed {
		return nil
	}
	policies, policyErr := record.List[record.Policy](ctx, i.configMaps)
	records, recordErr := record.List[record.Record](ctx, i.configMaps)
	if err := errors.Join(policyErr, recordErr); err != nil {
		i.stale.Store(true)
		return err
	}
	slices.SortFunc(policies, func(a, b *record.Policy) int { return strings.Compare(a.Application, b.Application) })
	i.policies, i.records, i.writeFailed = policies, records, false
	return nil
}

// save refuses after a failed write, whose outcome is unknown until the records have been read again.
func (i *isolator) save(ctx context.Context, r *record.Record) error {
	if i.writeFailed || !i.Active() {
		i.writeFailed = true
		return errors.New("the isolation records must be read again")
	}
	err := record.Save(ctx, i.configMaps, r)
	i.writeFailed = err != nil
	return err
}

func (i *isolator) countRecords(match func(*record.Record) bool) (n int) {
	for _, r := range i.records {
		if match(r) {
			n++
		}
	}
	return n
}
