// Package capacity predicts the pods that each outage would bring to each cluster, checks them with package packing, and
// publishes the verdicts in Cluster.status.capacity. It reads the clusters through their agents' tunnels and stores nothing
// there. No failover depends on it.
package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/record"
	clientretry "k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/retry"
)

const (
	// The pause after a round is pauseFactor times the round's duration, within these bounds, so large fleets are read less often.
	minPause, maxPause, pauseFactor = 10 * time.Second, 2 * time.Minute, 10
	clusterTimeout                  = time.Minute
	parallelClusters                = 4
)

type controller struct {
	component.Member
	dryRuns *utilcache.LRUExpireCache
	events  record.EventRecorder
}

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "capacity", NewController: newController}

// newController returns a controller that polls the member's cache, so that it does not read the hub's store while it is idle.
func newController(member component.Member) (component.Controller, error) {
	return func(ctx context.Context) error {
		core, err := typedcorev1.NewForConfig(member.RESTConfig)
		if err != nil {
			return err
		}
		events := record.NewBroadcaster(record.WithContext(ctx))
		defer events.Shutdown()
		events.StartRecordingToSink(&typedcorev1.EventSinkImpl{Interface: core.Events("")})
		c := &controller{Member: member, dryRuns: utilcache.NewLRUExpireCache(dryRunCacheSize),
			events: events.NewRecorder(member.Client.Scheme(), corev1.EventSource{Component: "tripod-capacity"})}
		return c.run(ctx)
	}, nil
}

// run begins with a pause, because a new leader may have a failover to perform.
func (c *controller) run(ctx context.Context) error {
	if err := c.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	last := lastRound{ended: time.Now()}
	for {
		if retry.Sleep(ctx, minPause) != nil {
			return nil
		}
		started := time.Now()
		f, err := readFleet(ctx, c.Cache)
		if err == nil && started.Sub(last.ended) >= last.pause(f) {
			err = c.round(ctx, f)
			last = lastRound{ended: time.Now(), duration: time.Since(started), connected: f.connected()}
		}
		if err != nil && ctx.Err() == nil {
			c.Log.Warn("cannot update the clusters' capacity status", "error", err)
		}
	}
}

type lastRound struct {
	ended     time.Time
	duration  time.Duration
	connected []string
}

// pause leaves the tunnels and API servers to a failover in progress. It is short after a cluster has returned, although the
// last round may have waited for that cluster's timeout.
func (r lastRound) pause(f fleet) time.Duration {
	switch {
	case slices.ContainsFunc(f.datasets, isChangingPrimary):
		return maxPause
	case !slices.Equal(r.connected, f.connected()):
		return minPause
	}
	return min(max(minPause, pauseFactor*r.duration), maxPause)
}

func isChangingPrimary(d *v1alpha1.Dataset) bool {
	return d.Status.Phase != v1alpha1.DatasetSteady && d.Status.Phase != v1alpha1.DatasetForming
}

func (f fleet) connected() (names []string) {
	for _, cluster := range f.clusters {
		if meta.IsStatusConditionTrue(cluster.Status.Conditions, v1alpha1.ConditionLeased) {
			names = append(names, cluster.Name)
		}
	}
	return names
}

func (c *controller) round(ctx context.Context, f fleet) error {
	byCluster := f.demands(c.Forecast)
	var group errgroup.Group
	group.SetLimit(parallelClusters)
	for _, cluster := range f.clusters {
		group.Go(func() error { return c.publish(ctx, cluster, statusOf(c.check(ctx, cluster, byCluster[cluster.Name]))) })
	}
	return group.Wait()
}

func readFleet(ctx context.Context, cache client.Reader) (fleet, error) {
	var f fleet
	err := errors.Join(listCached(ctx, cache, &v1alpha1.ClusterList{}, &f.clusters), listCached(ctx, cache, &v1alpha1.PlacementList{}, &f.placements),
		listCached(ctx, cache, &v1alpha1.ApplicationList{}, &f.applications), listCached(ctx, cache, &v1alpha1.DatasetList{}, &f.datasets),
		listCached(ctx, cache, &v1alpha1.RecoveryPlanList{}, &f.plans))
	return f, err
}

// listCached sorts the objects, so that an unchanged fleet produces an unchanged status. The objects must not be modified.
func listCached[T client.Object](ctx context.Context, cache client.Reader, all client.ObjectList, into *[]T) error {
	if err := cache.List(ctx, all, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	err := meta.EachListItem(all, func(item runtime.Object) error {
		*into = append(*into, item.(T))
		return nil
	})
	slices.SortFunc(*into, func(a, b T) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return err
}

func (c *controller) check(ctx context.Context, cluster *v1alpha1.Cluster, all demands) []*lossReport {
	if len(all) == 0 {
		return nil
	}
	if !meta.IsStatusConditionTrue(cluster.Status.Conditions, v1alpha1.ConditionLeased) {
		return all.unknown("the cluster is disconnected. See tripodctl clusters")
	}
	reports, err := c.checkConnected(ctx, cluster, all)
	if err != nil {
		c.Log.Warn("cannot check the capacity of a cluster", "cluster", cluster.Name, "error", err)
		return all.unknown("the hub cannot read the cluster's nodes and pods. See the hub's log")
	}
	return reports
}

func (c *controller) checkConnected(ctx context.Context, cluster *v1alpha1.Cluster, all demands) (reports []*lossReport, _ error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	t, err := c.readTarget(ctx, cluster)
	if err != nil {
		return nil, err
	}
	for loss, d := range all {
		arrivals, err := t.arrivals(ctx, d)
		if err != nil {
			return nil, err
		}
		report := evaluate(ctx, t.snapshot, loss, arrivals, func(pod *corev1.Pod) (*corev1.Pod, error) { return t.dryRun(ctx, pod) })
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// arrivals omits namespaces that exist without being opted in. The hub deploys nothing there, and must not reveal their quotas.
func (t *target) arrivals(ctx context.Context, d demand) ([]Arrival, error) {
	arrivals := slices.Clone(d.placed)
	for _, failover := range d.takeovers {
		if err := t.readWorkloads(ctx); err != nil {
			return nil, err
		}
		arrival, err := t.resolve(ctx, failover)
		if err != nil {
			return nil, err
		}
		arrivals = append(arrivals, arrival)
	}
	for i, a := range arrivals {
		if optedIn, exists := t.optedIn[a.namespace]; exists && !optedIn {
			arrivals[i].Objects = nil
			arrivals[i].Unpredictable = fmt.Sprintf("namespace %s is not opted in. Set its label %s in this cluster", a.namespace, v1alpha1.LabelHubNamespace)
		}
	}
	return arrivals, nil
}

func (c *controller) publish(ctx context.Context, cluster *v1alpha1.Cluster, status *v1alpha1.CapacityStatus) error {
	if ctx.Err() != nil || equality.Semantic.DeepEqual(cluster.Status.Capacity, status) {
		return nil
	}
	err := clientretry.RetryOnConflict(clientretry.DefaultRetry, func() error {
		var current v1alpha1.Cluster
		if err := c.Client.Get(ctx, client.ObjectKeyFromObject(cluster), &current); err != nil || current.UID != cluster.UID {
			return err
		}
		current.Status.Capacity = status
		return c.Client.Status().Update(ctx, &current)
	})
	if err != nil || status == nil {
		return client.IgnoreNotFound(err)
	}
	before := cmp.Or(cluster.Status.Capacity, &v1alpha1.CapacityStatus{}).Losses
	for _, now := range status.Losses {
		known := slices.ContainsFunc(before, func(old v1alpha1.LossCapacity) bool { return old.Loss == now.Loss && old.Verdict == now.Verdict })
		if now.Verdict == v1alpha1.CapacityDoesNotFit && !known {
			c.events.Eventf(cluster, corev1.EventTypeWarning, "InsufficientCapacity", "the pods of %s would not fit in this cluster. %s", now.Loss, now.Message)
		}
	}
	return nil
}
