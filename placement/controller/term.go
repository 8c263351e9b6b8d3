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

	"tripod.dev/tripod/internal/workloop"
	"tripod.dev/tripod/placement"
)

const (
	// workers is how many namespaces take a step at once, and requests how many requests one step
	// has under way.
	workers  = 16
	requests = 4
	// gather is how long a namespace at rest waits for more events.
	gather = 10 * time.Millisecond
	// After a step that has written, a namespace pauses four times as long as the step took, within
	// these bounds: a burst is decided in few steps.
	leastPause, mostPause = 100 * time.Millisecond, 500 * time.Millisecond
)

// errChanging: what was read does not fit together yet; it will in a moment.
var errChanging = errors.New("the catalog is behind the store")

// term is the controller's memory while its member leads.
type term struct {
	*Controller
	events record.EventRecorder
	queue  *workloop.Queue[string]

	mu         sync.Mutex
	namespaces map[string]*namespace
	// reaching are the namespaces that hear of objects without a namespace.
	reaching sets.Set[string]
	// clusters are as of their last event. The list is replaced, never changed.
	clusters []placement.Cluster
	// clock is the highest revision of the store that was seen.
	clock int64

	floorsMu sync.Mutex
	// floors are the buriedRevisions that this term has written, by the cluster's UID.
	floors map[types.UID]int64
}

func newTerm(c *Controller, events record.EventRecorder) *term {
	return &term{
		Controller: c, events: events, reaching: sets.New[string](), namespaces: map[string]*namespace{}, floors: map[types.UID]int64{},
		queue: workloop.New[string]("placement", workloop.DefaultBackoff),
	}
}

// observe sets the clock forward.
func (t *term) observe(revision int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clock = max(t.clock, revision)
}

// nextRevision is newer than all that was observed, and not newer than the next commit. So of a
// tombstone and a decision, the one that was committed later has the higher revision.
func (t *term) nextRevision() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clock + 1
}

// reconcile takes one namespace a step further.
func (t *term) reconcile(ctx context.Context, name string) error {
	n, heard := t.take(name)
	switch {
	case n == nil:
		return nil
	case heard == nil: // It pauses, which does not reset its back-off.
		return n.retry()
	}
	begun := time.Now()
	n.failed, n.wrote = false, false
	n.step(ctx, heard)
	if n.wrote {
		n.pausedUntil = time.Now().Add(min(max(4*time.Since(begun), leastPause), mostPause))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(n.books)+len(n.tombstones) == 0 && n.news == nil {
		delete(t.namespaces, name)
		t.reaching.Delete(name)
	}
	return n.retry()
}

func (n *namespace) retry() error {
	if n.failed {
		return workloop.ErrRetry
	}
	return nil
}

// take returns a namespace, or nil if it has nothing placed, and its events, or nil while it pauses.
func (t *term) take(name string) (*namespace, *news) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.namespaces[name]
	if n == nil {
		return nil, nil
	}
	if rest := time.Until(n.pausedUntil); rest > 0 {
		t.queue.AddAfter(name, rest)
		return n, nil
	}
	heard := cmp.Or(n.news, &news{})
	n.news, n.fleet = nil, t.clusters
	return n, heard
}

// raiseFloor has a cluster keep a revision that a tombstone or a share is about to take away with
// it, so that the cluster's next state is not an older one. One write serves all revisions so far.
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
		return fmt.Errorf("note the burials of cluster %s: %w", name, err)
	}
	t.floors[cluster.UID] = revision
	return nil
}

// inParallel does a request for each item, and ends at the first error.
func inParallel[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(requests)
	for _, item := range items {
		group.Go(func() error { return do(ctx, item) })
	}
	return group.Wait()
}
