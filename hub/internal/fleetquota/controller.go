package fleetquota

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

// Admission never relies on status.used, so the controller can poll.
const (
	resyncInterval      = 30 * time.Second
	reservationInterval = time.Second
)

// Component reports the usage of each FleetQuota in its status and as metrics.
var Component = component.Component{Name: "fleetquotas", NewController: newController}

type controller struct {
	component.Member
	amounts *prometheus.GaugeVec
}

func newController(m component.Member) (component.Controller, error) {
	c := &controller{Member: m, amounts: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "tripod_fleet_quota",
		Help: "Limit and usage of each resource of a FleetQuota, in cores, bytes or objects. The type label is hard or used.",
	}, []string{"namespace", "name", "resource", "type"})}
	return c.run, m.Metrics.Register(c.amounts)
}

func (c *controller) run(ctx context.Context) error {
	feed, err := c.Feed(&v1alpha1.FleetQuota{})
	if err != nil || c.Catalog.WaitSynced(ctx) != nil {
		return err
	}
	defer c.amounts.Reset()
	queue := workloop.New[cache.ObjectName]("fleetquotas", workloop.DefaultBackoff)
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: feed, ObjectType: &v1alpha1.FleetQuota{}, Handler: workloop.Enqueue(queue)})
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { informer.RunWithContext(ctx) })
	return queue.Run(ctx, 2, func(ctx context.Context, name cache.ObjectName) error {
		q, err := c.reconcile(ctx, name)
		switch {
		case apierrors.IsNotFound(err):
			c.amounts.DeletePartialMatch(prometheus.Labels{"namespace": name.Namespace, "name": name.Name})
		case apierrors.IsConflict(err) || ctx.Err() != nil:
		case err != nil:
			c.Log.Warn("cannot update the usage of a FleetQuota", "quota", name.String(), "error", err)
		case len(q.Status.Reservations) > 0:
			queue.AddAfter(name, reservationInterval)
		default:
			queue.AddAfter(name, resyncInterval)
		}
		return client.IgnoreNotFound(err)
	})
}

func (c *controller) reconcile(ctx context.Context, name cache.ObjectName) (*v1alpha1.FleetQuota, error) {
	q := &v1alpha1.FleetQuota{}
	if err := c.Client.Get(ctx, name.AsNamespacedName(), q); err != nil {
		return nil, err
	}
	inv, err := readInventory(ctx, c.Client, c.Catalog.Clusters(), q.Namespace)
	if err != nil {
		return nil, err
	}
	before := q.Status.DeepCopy()
	q.Status.Reservations = inv.pendingReservations(q, time.Now())
	setUsage(q, inv.usage())
	c.export(q, before.Used)
	if equality.Semantic.DeepEqual(before, &q.Status) {
		return q, nil
	}
	return q, c.WriteStatus(ctx, q)
}

func setUsage(q *v1alpha1.FleetQuota, usage corev1.ResourceList) {
	q.Status.Used = corev1.ResourceList{}
	for name, limit := range q.Spec.Hard {
		// A sum has the format of an arbitrary term, which would change the summary at every pass.
		q.Status.Used[name] = *resource.NewDecimalQuantity(*new(usage[name]).AsDec(), limit.Format)
	}
	q.Status.Summary = summarize(q.Status.Used, q.Spec.Hard)
	condition := metav1.Condition{Type: v1alpha1.ConditionWithinQuota, Status: metav1.ConditionTrue, ObservedGeneration: q.Generation,
		Reason: "WithinQuota", Message: "the namespace's usage is within all limits"}
	if over := exceeded(q.Status.Used, q.Spec.Hard); len(over) > 0 {
		condition.Status, condition.Reason = metav1.ConditionFalse, "QuotaExceeded"
		condition.Message = "the namespace uses " + summarize(q.Status.Used, over) +
			". Its workloads keep running, but further increases are refused. Lower the usage or raise spec.hard"
	}
	meta.SetStatusCondition(&q.Status.Conditions, condition)
}

// export sets a quota's metrics, and removes those of the resources that it no longer limits.
func (c *controller) export(q *v1alpha1.FleetQuota, previous corev1.ResourceList) {
	for name := range previous {
		if _, limited := q.Spec.Hard[name]; !limited {
			c.amounts.DeletePartialMatch(prometheus.Labels{"namespace": q.Namespace, "name": q.Name, "resource": string(name)})
		}
	}
	for name, limit := range q.Spec.Hard {
		c.amounts.WithLabelValues(q.Namespace, q.Name, string(name), "hard").Set(limit.AsFloat64Slow())
		c.amounts.WithLabelValues(q.Namespace, q.Name, string(name), "used").Set(new(q.Status.Used[name]).AsFloat64Slow())
	}
}
