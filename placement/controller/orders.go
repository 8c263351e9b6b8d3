package controller

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/internal/release/staged"
)

// enqueueOrderLocked wakes the Placements of an order when something has changed that they copy.
func (t *term) enqueueOrderLocked(o *v1alpha1.ReleaseOrder, e catalog.Event) {
	before, _ := e.Before.(*v1alpha1.ReleaseOrder)
	urgent := before == nil || before.Status.Phase != o.Status.Phase || before.Status.RejectedBy != o.Status.RejectedBy ||
		!slices.EqualFunc(before.Status.Applications, o.Status.Applications, sameAssignments)
	if !urgent && before.Status.Message == o.Status.Message {
		return
	}
	for _, app := range o.Spec.Applications {
		name := releaseorder.PlacementOf(o, app).Namespace
		if events := t.pendingLocked(name); urgent {
			events.urgent = true
			t.queue.Add(name)
		}
	}
}

func sameAssignments(a, b v1alpha1.ReleaseApplicationStatus) bool {
	return a.MinRevision == b.MinRevision && slices.EqualFunc(a.Clusters, b.Clusters, func(x, y v1alpha1.ReleaseClusterStatus) bool {
		return reflect.DeepEqual(x.ClusterRevision, y.ClusterRevision)
	})
}

// readOrder updates staging.order. The first read of an order is uncached, because an earlier leader may have copied a
// newer version than the catalog has. Only an uncached read can show that the order is gone.
func (rl *releaser) readOrder(ctx context.Context, b *placementState) error {
	s, ref := b.staging, rl.orderFor(b.p)
	if ref == nil {
		s.order = nil
		return nil
	}
	key := types.NamespacedName{Namespace: ref.Namespace, Name: ref.Name}
	if cached := rl.catalog.ReleaseOrder(key); cached != nil && cached.UID == ref.UID && s.order != nil && s.order.UID == ref.UID {
		if catalog.Revision(cached) > catalog.Revision(s.order) {
			s.order = cached
		}
		return nil
	}
	live := &v1alpha1.ReleaseOrder{}
	// An API server that does not serve the kind yet also answers 404.
	if err := rl.client.Get(ctx, key, live); client.IgnoreNotFound(err) != nil || apierrors.IsUnexpectedServerError(err) {
		return fmt.Errorf("cannot read ReleaseOrder %s: %w", key, err)
	}
	if s.order = nil; live.UID == ref.UID {
		s.order = live
	}
	return nil
}

// orderFor returns the order that has reserved a placement or may reserve it, or nil.
func (rl *releaser) orderFor(p *v1alpha1.Placement) *v1alpha1.ReleaseOrderReference {
	if status := p.Status.Release; status != nil && status.Order != nil {
		return status.Order
	}
	for _, o := range rl.catalog.UnfinishedOrders(rl.name) {
		if release.MayReserve(o, p) {
			return &v1alpha1.ReleaseOrderReference{Namespace: o.Namespace, Name: o.Name, UID: o.UID}
		}
	}
	return nil
}

// orderedRevisions returns the revisions that unfinished orders may assign.
func (rs *revisionStore) orderedRevisions(b *placementState) (numbers []int64) {
	orders := rs.catalog.UnfinishedOrders(rs.name)
	if b.staging.order != nil {
		orders = append(orders, b.staging.order)
	}
	for _, o := range orders {
		app, planned := release.ApplicationOf(o, b.p)
		if app != nil {
			numbers = append(numbers, app.Revision)
		}
		if planned != nil {
			initial := v1alpha1.ReleaseStatus{StableRevision: planned.StableRevision, Clusters: planned.Initial}
			numbers = append(numbers, initial.RevisionsInUse()...)
		}
	}
	return numbers
}

// observeForOrder returns a cluster's health from the catalog and the reports alone. It is safe for concurrent use.
func (c *Controller) observeForOrder(p *v1alpha1.Placement, cluster placement.Cluster) staged.Health {
	entries := c.catalog.Placed(p)
	health := c.stagedHealth(p, entries, cluster, nil)
	if len(entries) != int(p.Status.Templates) {
		health.Unhealthy = "The hub is still loading the list of the Placement's objects"
	}
	return health
}
