package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/placement"
)

const (
	// workers is the number of namespaces that are reconciled concurrently, and requests is the number of
	// concurrent requests in one step.
	workers  = 16
	requests = 4
	// debounce is how long an idle namespace waits for more events.
	debounce = 10 * time.Millisecond
	// After a step that has written, a namespace pauses four times as long as the step took, within these
	// limits, so a burst takes few steps.
	minPause, maxPause = 100 * time.Millisecond, 500 * time.Millisecond
)

// errStaleCache means that the cache and the store disagree for a moment.
var errStaleCache = errors.New("the hub's cache is out of date; the controller will retry")

// term is the controller's state while its member leads.
type term struct {
	*Controller
	events record.EventRecorder
	queue  *workloop.Queue[string]

	mu         sync.Mutex
	namespaces map[string]*namespace
	// clusterScoped are the namespaces that are notified of cluster-scoped objects.
	clusterScoped sets.Set[string]
	// clusters reflects the last cluster events. The slice is replaced, never modified.
	clusters []placement.Cluster
	// clock is the highest revision of the store that was seen.
	clock int64

	floorsMu sync.Mutex
	// floors are the buriedRevisions that this term has written, by the cluster's UID.
	floors map[types.UID]int64
}

func newTerm(c *Controller, events record.EventRecorder) *term {
	return &term{
		Controller: c, events: events, clusterScoped: sets.New[string](), namespaces: map[string]*namespace{}, floors: map[types.UID]int64{},
		queue: workloop.New[string]("placement", workloop.DefaultBackoff),
	}
}

// observe advances the clock.
func (t *term) observe(revision int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clock = max(t.clock, revision)
}

// nextRevision is newer than every observed revision, and not newer than the next commit. So of a
// tombstone and a decision, the one that was committed later has the higher revision.
func (t *term) nextRevision() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clock + 1
}

// reconcile runs one step of a namespace.
func (t *term) reconcile(ctx context.Context, name string) error {
	n, events := t.take(name)
	switch {
	case n == nil:
		return nil
	case events == nil: // It pauses, which does not reset its back-off.
		return n.retry()
	}
	begun := time.Now()
	n.failed, n.wrote = false, false
	n.step(ctx, events)
	if n.wrote {
		n.pausedUntil = time.Now().Add(min(max(4*time.Since(begun), minPause), maxPause))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(n.assignment.placements)+len(n.pruner.tombstones) == 0 && n.pending == nil {
		delete(t.namespaces, name)
		t.clusterScoped.Delete(name)
	}
	return n.retry()
}

// take returns a namespace, or nil if it has nothing placed, and its events, which are nil while it
// pauses.
func (t *term) take(name string) (*namespace, *pendingEvents) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.namespaces[name]
	if n == nil {
		return nil, nil
	}
	events := cmp.Or(n.pending, &pendingEvents{})
	if rest := time.Until(n.pausedUntil); rest > 0 && !events.urgent {
		t.queue.AddAfter(name, rest)
		return n, nil
	}
	n.pending, n.fleet = nil, t.clusters
	return n, events
}

// raiseFloor stores in a Cluster a revision that would disappear with a tombstone or a share, so that the
// cluster's next desired state is not older. One write covers all revisions so far.
func (t *term) raiseFloor(ctx context.Context, name string, revision int64) error {
	t.floorsMu.Lock()
	defer t.floorsMu.Unlock()
	cluster := t.catalog.Cluster(name)
	if cluster == nil || max(cluster.Status.BuriedRevision, t.floors[cluster.UID]) >= revision {
		return nil
	}
	revision = max(revision, t.nextRevision())
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status":{"buriedRevision":%d}}`, revision))
	if err := t.client.Status().Patch(ctx, cluster.DeepCopy(), patch); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot record the deletions of cluster %s: %w", name, err)
	}
	t.floors[cluster.UID] = revision
	return nil
}

// inParallel calls do for each item, and stops at the first error.
func inParallel[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(requests)
	for _, item := range items {
		group.Go(func() error { return do(ctx, item) })
	}
	return group.Wait()
}
