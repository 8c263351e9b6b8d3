package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// namespace is the unit of work: its placements compete for templates, and hand them over.
// One worker has it at a time, but for news.
type namespace struct {
	*term
	name string
	// news is guarded by term.mu, and nil while there is none.
	news *news

	// books are sorted by age.
	books []*book
	// tombstones are those of the namespace's objects, by object and NAMESPACE/NAME.
	tombstones map[delta.ID]map[string]*v1alpha1.Tombstone
	// untended are the objects whose tombstones may be ready to go.
	untended sets.Set[delta.ID]
	// unassigned are the templates that another book may have to get.
	unassigned sets.Set[delta.ID]

	// fleet are the clusters that this step decides by.
	fleet         []placement.Cluster
	failed, wrote bool
	pausedUntil   time.Time
}

func newNamespace(t *term, name string) *namespace {
	return &namespace{
		term: t, name: name, tombstones: map[delta.ID]map[string]*v1alpha1.Tombstone{},
		untended: sets.New[delta.ID](), unassigned: sets.New[delta.ID](),
	}
}

// step brings the store in line with the news. A placement that fails holds up no other one.
func (n *namespace) step(ctx context.Context, heard *news) {
	n.followPlacements(ctx)
	for _, b := range n.books {
		b.err = n.open(ctx, b)
		n.applyNews(b, heard)
	}
	maps.Copy(n.unassigned, heard.templates)
	for id := range n.unassigned {
		n.assign(id, heard.lastWords)
	}
	n.unassigned = sets.New[delta.ID]()
	n.followTombstones(heard)
	// Heirs commit before the placements that they inherit from.
	var takers, givers []*book
	for _, b := range n.books {
		if b.due() {
			b.err = cmp.Or(b.err, n.schedule(ctx, b))
		}
		if b.due() && len(b.unselected()) > 0 {
			givers = append(givers, b)
		} else {
			takers = append(takers, b)
		}
	}
	for _, b := range append(takers, givers...) {
		if b.err == nil {
			b.err = n.commit(ctx, b)
		}
		if n.settle(ctx, b.err); b.err == nil {
			n.settle(ctx, n.mirror(ctx, b))
		}
	}
	n.settle(ctx, n.tendTombstones(ctx))
}

// again says that a part of a step is to be repeated after a while.
type again struct{ after time.Duration }

func (a again) Error() string { return fmt.Sprintf("to be repeated in %s", a.after) }

// settle has a part of a step that has failed repeated.
func (n *namespace) settle(ctx context.Context, err error) {
	var later again
	switch {
	case err == nil || ctx.Err() != nil:
	case errors.As(err, &later):
		n.queue.AddAfter(n.name, later.after)
	case apierrors.IsConflict(err), errors.Is(err, errChanging):
		n.failed = true
	default:
		n.failed = true
		n.config.Log.Warn("could not carry out a placement step", "namespace", n.name, "error", err)
	}
}

// followPlacements keeps one book for each placement of the catalog.
func (n *namespace) followPlacements(ctx context.Context) {
	now := map[types.UID]*v1alpha1.Placement{}
	for _, p := range n.catalog.PlacementsIn(n.name) {
		now[p.UID] = p
	}
	n.books = slices.DeleteFunc(n.books, func(b *book) bool {
		p := now[b.p.UID]
		if delete(now, b.p.UID); p == nil {
			n.settle(ctx, n.discard(ctx, b))
		} else if catalog.Revision(p) > catalog.Revision(b.p) {
			b.edited(p)
		}
		return p == nil
	})
	for _, p := range now {
		n.books = append(n.books, newBook(p))
	}
	slices.SortFunc(n.books, func(a, b *book) int { return placement.ByAge(a.p, b.p) })
}

// applyNews marks what of a book the news puts out of date.
func (n *namespace) applyNews(b *book, heard *news) {
	if b.reselect || len(heard.kinds) > 0 && heard.kinds.HasAny(b.kinds()...) {
		n.reselect(b)
	}
	if heard.clusters || len(b.required) > 0 || heard.capacity && b.p.Spec.Replicas.By == v1alpha1.DivideByFreeCapacity {
		b.undecided = true
	}
	if heard.clusters || b.tallies == nil { // a cluster that is lost or dropped counts no longer
		maps.Copy(b.unmirrored, sets.KeySet(b.selected))
	}
	if heard.labels || heard.clusters && len(b.p.Spec.Overrides) > 0 {
		b.tallies = nil
	}
	b.undescribed = b.undescribed || heard.firstReport || b.tallies == nil || len(b.p.Status.LeftBehind) > 0
	for id, clusters := range heard.reported {
		if _, placed := b.placed.get(id); !placed {
			continue
		}
		for cluster := range clusters {
			if t := b.tallies[cluster]; t != nil {
				t.stale.Insert(id)
				b.undescribed = true
			}
		}
	}
}

// cluster is the zero value for a name that the fleet has not.
func (n *namespace) cluster(name string) placement.Cluster {
	if i, known := findCluster(n.fleet, name); known {
		return n.fleet[i]
	}
	return placement.Cluster{}
}

func findCluster(sorted []placement.Cluster, name string) (int, bool) {
	return slices.BinarySearchFunc(sorted, name, func(c placement.Cluster, name string) int { return cmp.Compare(c.Name, name) })
}
