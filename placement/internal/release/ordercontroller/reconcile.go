package ordercontroller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/internal/release/order"
)

const reasonStepChanged = "ReleaseStepChanged"

func (c *Controller) reconcile(ctx context.Context, key types.NamespacedName) error {
	s, err := c.load(ctx, key)
	if s == nil {
		return err
	}
	if !s.order.Status.Finished() {
		if err := c.advance(ctx, s); err != nil {
			return err
		}
	}
	archived := s.order.DeepCopy()
	if changed, err := c.config.Journal.Archive(ctx, archived); err != nil || !changed {
		return err
	}
	return c.commit(ctx, s, archived)
}

func (c *Controller) advance(ctx context.Context, s *orderState) error {
	key := client.ObjectKeyFromObject(s.order)
	apps, err := s.observer.observe(ctx, s.order)
	if err != nil {
		return err
	}
	in := order.Input{Applications: apps, Approvals: c.approvalsOf(key), Results: s.runner.uncommitted()}
	if s.order.Status.StartedAt == nil {
		if err := c.starting.Acquire(ctx, 1); err != nil {
			return err
		}
		defer c.starting.Release(1)
		if in.Queued, err = c.whyQueued(ctx, s.order); err != nil {
			return err
		}
	}
	in.Now = c.config.Now()
	in.Frozen = c.activeFreeze(s.order, in.Now)
	next := s.order.DeepCopy()
	outcome := order.Advance(next, in, &s.timers)
	c.queue.AddAfter(key, min(cmp.Or(outcome.RequeueAfter, refreshInterval), refreshInterval))
	if len(outcome.Entries) > 0 {
		if err := c.config.Journal.Append(next, in.Now, outcome.Entries...); err != nil {
			return fmt.Errorf("cannot extend the order's report: %w", err)
		}
	}
	if interval, age := writeInterval(s.order, next), in.Now.Sub(s.writtenAt); interval > 0 && age < interval {
		c.queue.AddAfter(key, interval-age)
	} else {
		if err := c.commit(ctx, s, next); err != nil {
			return err
		}
		s.runner.committed(len(in.Results))
		c.recordEvents(next, outcome.Entries)
	}
	s.runner.run(ctx, s.order, order.Tasks(s.order, apps))
	return nil
}

func (c *Controller) commit(ctx context.Context, s *orderState, next *v1alpha1.ReleaseOrder) error {
	if equality.Semantic.DeepEqual(&s.order.Status, &next.Status) {
		return nil
	}
	if err := c.config.WriteStatus(ctx, next); err != nil {
		return fmt.Errorf("cannot write the order's status: %w", err)
	}
	s.order, s.writtenAt = next, c.config.Now()
	return nil
}

// whyQueued confirms with an uncached list that no other order comes first.
func (c *Controller) whyQueued(ctx context.Context, o *v1alpha1.ReleaseOrder) (string, error) {
	if why := order.WhyQueued(o, c.config.Catalog.UnfinishedOrders(metav1.NamespaceAll)); why != "" {
		return why, nil
	}
	var list v1alpha1.ReleaseOrderList
	if err := c.config.Client.List(ctx, &list); err != nil {
		return "", fmt.Errorf("cannot list the ReleaseOrders: %w", err)
	}
	others := make([]*v1alpha1.ReleaseOrder, len(list.Items))
	for i := range others {
		others[i] = &list.Items[i]
	}
	return order.WhyQueued(o, others), nil
}

// activeFreeze describes a freeze of one of the order's Placements, and queues the order for the end of that freeze.
func (c *Controller) activeFreeze(o *v1alpha1.ReleaseOrder, now time.Time) string {
	for _, app := range o.Spec.Applications {
		if description, until := c.config.Catalog.ActiveFreeze(releaseorder.PlacementOf(o, app).Namespace, now); description != "" {
			if !until.IsZero() {
				c.queue.AddAfter(client.ObjectKeyFromObject(o), until.Sub(now))
			}
			return description
		}
	}
	return ""
}

func (c *Controller) recordEvents(o *v1alpha1.ReleaseOrder, entries []releaseorder.Entry) {
	expected := []string{"", v1alpha1.ReasonApprovalRequired, v1alpha1.ReasonPausedAfterStage, v1alpha1.ReasonPausedByUser}
	for _, entry := range entries {
		switch {
		case entry.Kind == releaseorder.EntryStep:
			c.config.Events.Eventf(o, corev1.EventTypeNormal, reasonStepChanged, "step %s has the phase %.700s", entry.Subject, entry.Text)
		case entry.Kind != releaseorder.EntryPhase:
		case slices.Contains(expected, o.Status.Reason):
			c.config.Events.Event(o, corev1.EventTypeNormal, cmp.Or(o.Status.Reason, entry.Subject), o.Status.Message)
		default:
			c.config.Events.Event(o, corev1.EventTypeWarning, o.Status.Reason, o.Status.Message)
		}
	}
}

// approvalsOf returns the Approvals for all orders that have had a name, sorted.
func (c *Controller) approvalsOf(key types.NamespacedName) []*v1alpha1.Approval {
	name := releaseorder.ResourceName(&v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}})
	approvals := slices.DeleteFunc(c.config.Catalog.Approvals(), func(a *v1alpha1.Approval) bool { return a.Spec.Run != name })
	slices.SortFunc(approvals, func(a, b *v1alpha1.Approval) int { return cmp.Compare(a.Name, b.Name) })
	return approvals
}

// pruneApprovals deletes the Approvals of deleted orders. They are cluster-scoped, so an order cannot own them.
func (c *Controller) pruneApprovals(ctx context.Context, key types.NamespacedName) error {
	for _, a := range c.approvalsOf(key) {
		if cached := c.config.Catalog.ReleaseOrder(key); cached != nil && cached.UID == a.Spec.RunUID {
			continue
		}
		live, err := get[v1alpha1.ReleaseOrder](ctx, c.config.Client, key)
		if err != nil {
			return err
		}
		if live != nil && live.UID == a.Spec.RunUID {
			continue
		}
		if err := c.config.Client.Delete(ctx, a.DeepCopy(), client.Preconditions{UID: &a.UID}); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot delete Approval %s: %w", a.Name, err)
		}
	}
	return nil
}
