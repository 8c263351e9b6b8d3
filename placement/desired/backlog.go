package desired

import (
	"cmp"
	"context"
	"maps"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
	"tripod.dev/tripod/syncer/fair"
)

// backlog are the objects whose order for one cluster may have changed. The catalog fills it, and
// one goroutine empties it.
type backlog struct {
	orders *orders
	// whole is true when objects carry the revision of their whole placement.
	whole bool
	// wake has a token when something was added.
	wake chan struct{}

	mu    sync.Mutex
	queue *fair.Queue[delta.ID]
	// everything is true until the cluster itself was read again.
	everything bool
	// decided are the namespaces with a new decision, which may end doubts.
	decided sets.Set[string]

	// doubts are the objects whose order is not sure, by their namespace.
	doubts map[string]sets.Set[delta.ID]
}

// follow returns a backlog of all objects, and what ends it.
func (r *Renderer) follow(cluster string, whole bool) (*backlog, func()) {
	b := &backlog{
		orders: r.ordersOf(cluster), wake: make(chan struct{}, 1), queue: fair.New(func(id delta.ID) string { return id.Namespace }),
		whole: whole, everything: true, decided: sets.New[string](), doubts: map[string]sets.Set[delta.ID]{},
	}
	return b, r.catalog.Subscribe(b.hear)
}

func (b *backlog) hear(e catalog.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.orders.note(e.Object)
	b.pushLocked(e.Touched)
	switch now := e.Object.(type) {
	case *v1alpha1.Placement:
		b.decided.Insert(now.Namespace)
		before, _ := e.Before.(*v1alpha1.Placement)
		if before == nil || b.termsOf(before) != b.termsOf(now) || !images.SameApprovals(before.Status.Images, now.Status.Images) {
			b.pushLocked(b.orders.objectsOf(now))
			b.pushLocked(b.orders.objectsOf(cmp.Or(before, now)))
		}
	case *catalog.AdmittedRecord:
		for _, p := range b.orders.catalog.OwnersOf(now) {
			b.pushLocked(b.orders.objectsOf(p))
		}
	case *catalog.StoredRevision:
		b.decided.Insert(now.Namespace)
	case *v1alpha1.ReleaseOrder, *v1alpha1.FreezeWindow, *v1alpha1.Approval, *v1alpha1.FleetQuota:
		return
	case *v1alpha1.ImagePolicy:
		b.everything = true
	case *corev1.Namespace:
		for _, p := range b.orders.catalog.PlacementsIn(now.Name) {
			b.pushLocked(b.orders.objectsOf(p))
		}
	case *v1alpha1.Cluster:
		if now.Name != b.orders.name {
			return
		}
		before, _ := e.Before.(*v1alpha1.Cluster)
		b.everything = b.everything || before == nil || before.Generation != now.Generation || !maps.Equal(before.Labels, now.Labels)
	case schema.GroupVersionKind:
		b.decided.Insert(metav1.NamespaceAll)
	}
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// terms are what all objects of a placement in one cluster depend on.
type terms struct {
	uid           types.UID
	share, judged bool
	revision      int64
}

func (b *backlog) termsOf(p *v1alpha1.Placement) terms {
	_, share := v1alpha1.ShareOf(p.Status.Decisions, b.orders.name)
	if b.whole {
		return terms{p.UID, share, p.Judged(), p.Status.Revision}
	}
	return terms{p.UID, share, p.Judged(), p.Status.RevisionOf(v1alpha1.PlacedTemplate{}, b.orders.name)}
}

func (b *backlog) pushLocked(ids []delta.ID) {
	for _, id := range ids {
		b.queue.Push(id)
	}
}

// next is false when nothing waits.
func (b *backlog) next() (delta.ID, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.everything {
		b.everything = false
		b.orders.look()
		b.pushLocked(b.orders.all().UnsortedList())
	}
	for namespace, ids := range b.doubts {
		if b.decided.HasAny(namespace, metav1.NamespaceAll) || namespace == "" && len(b.decided) > 0 {
			b.pushLocked(ids.UnsortedList())
		}
	}
	clear(b.decided)
	if b.queue.Len() == 0 {
		return delta.ID{}, false
	}
	return b.queue.Pop(), true
}

// orderOf is orders.of, and keeps the doubts.
func (b *backlog) orderOf(id delta.ID) (delta.Order, bool) {
	order, sure := b.orders.of(id)
	switch home := id.Namespace; {
	case !sure && b.doubts[home] == nil:
		b.doubts[home] = sets.New(id)
	case !sure:
		b.doubts[home].Insert(id)
	case b.doubts[home].Delete(id).Len() == 0:
		delete(b.doubts, home)
	}
	return order, sure
}

// await is false when ctx has ended.
func (b *backlog) await(ctx context.Context) bool {
	select {
	case <-ctx.Done():
	case <-b.wake:
	}
	return ctx.Err() == nil
}
