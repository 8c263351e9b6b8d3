// Package cronjobs starts each schedule of a gated CronJob in at most one cluster. It runs on the hub's leader,
// and is the shell of package plan: it reads the clusters, commits a CronJobHistory, and then resumes or deletes Jobs.
package cronjobs

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

const workers = 8

// Component starts the Jobs of gated CronJobs.
var Component = component.Component{Name: "cronjobs", NewController: newController}

// key identifies a CronJob in the fleet. Two applications with different clusters may use one name.
type key struct{ namespace, cronJob, application string }

func (k key) String() string { return k.namespace + "/" + k.historyName() }

// historyName is CRONJOB or CRONJOB.APPLICATION, unless that would be ambiguous or too long.
func (k key) historyName() string {
	const maxLength = 200
	switch both := k.cronJob + "/" + k.application; {
	case strings.Contains(both, ".") || len(both) > maxLength:
		return fmt.Sprintf("%s.%.8x", k.cronJob, sha256.Sum256([]byte(both)))
	case k.application == "":
		return k.cronJob
	}
	return k.cronJob + "." + k.application
}

type controller struct {
	component.Member
	waiting, lastMissed *prometheus.GaugeVec
}

func newController(m component.Member) (component.Controller, error) {
	c := &controller{
		Member: m,
		waiting: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tripod_cronjob_waiting",
			Help: "1 while the next Job of a CronJob cannot start, with the reason. The name label is that of the CronJobHistory.",
		}, []string{"namespace", "name", "reason"}),
		lastMissed: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tripod_cronjob_last_miss_timestamp_seconds",
			Help: "Time at which the hub last reported a missed schedule of a CronJob. The name label is that of the CronJobHistory.",
		}, []string{"namespace", "name"}),
	}
	return c.run, errors.Join(m.Metrics.Register(c.waiting), m.Metrics.Register(c.lastMissed))
}

// term is one call of run.
type term struct {
	*controller
	queue   *workloop.Queue[key]
	watches *clusterWatches
}

func (c *controller) run(ctx context.Context) error {
	histories, noHistories := c.Feed(&v1alpha1.CronJobHistory{})
	applications, noApplications := c.Feed(&v1alpha1.Application{})
	if err := errors.Join(noHistories, noApplications, c.Catalog.WaitSynced(ctx)); err != nil {
		return err
	}
	defer c.waiting.Reset()
	defer c.lastMissed.Reset()
	t := &term{controller: c, queue: workloop.New[key]("cronjobs", workloop.DefaultBackoff)}
	t.watches = newClusterWatches(c.Member, t.queue.Add)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() { t.watches.run(ctx) })
	for _, options := range []cache.InformerOptions{
		{ListerWatcher: histories, ObjectType: &v1alpha1.CronJobHistory{}, Handler: t.historyHandler()},
		{ListerWatcher: applications, ObjectType: &v1alpha1.Application{}, Handler: t.applicationHandler()},
	} {
		_, informer := cache.NewInformerWithOptions(options)
		running.Go(func() { informer.RunWithContext(ctx) })
	}
	return t.queue.Run(ctx, workers, func(ctx context.Context, k key) error {
		err := t.reconcile(ctx, k)
		if err != nil && !apierrors.IsConflict(err) && ctx.Err() == nil {
			c.Log.Warn("cannot reconcile the Jobs of a CronJob", "cronJobHistory", k.String(), "error", err)
		}
		return err
	})
}

func (t *term) historyHandler() cache.ResourceEventHandler {
	enqueue := func(object any) {
		if h, ok := lastState(object).(*v1alpha1.CronJobHistory); ok {
			t.queue.Add(key{h.Namespace, h.Spec.CronJob, h.Spec.Application})
		}
	}
	return cache.ResourceEventHandlerFuncs{AddFunc: enqueue, DeleteFunc: enqueue}
}

// applicationHandler removes the gates of an application promptly, because its clusters may leave the hub next.
func (t *term) applicationHandler() cache.ResourceEventHandler {
	enqueue := func(object any) {
		if app, ok := lastState(object).(*v1alpha1.Application); ok && app.Spec.Standby != nil {
			for _, k := range t.watches.keysOf(app.Namespace, app.Name) {
				t.queue.Add(k)
			}
		}
	}
	return cache.ResourceEventHandlerFuncs{DeleteFunc: enqueue, UpdateFunc: func(before, after any) {
		if before.(client.Object).GetGeneration() != after.(client.Object).GetGeneration() {
			enqueue(before)
		}
	}}
}

func lastState(object any) any {
	if deleted, ok := object.(cache.DeletedFinalStateUnknown); ok {
		return deleted.Obj
	}
	return object
}
