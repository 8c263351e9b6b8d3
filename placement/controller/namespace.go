package controller

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// namespace is the unit of work, because its placements compete for templates and hand them over. One
// worker owns it at a time, except for the pending events. It orders the work of its parts, and makes the decisions.
type namespace struct {
	*scope
	// pending is guarded by term.mu, and is nil while there are no events.
	pending     *pendingEvents
	pausedUntil time.Time

	assignment *assignment
	revisions  *revisionStore
	releaser   *releaser
	pruner     *pruner
	status     *statusWriter
	templates  *templateMirror
}

func newNamespace(t *term, name string) *namespace {
	s := &scope{term: t, name: name}
	n := &namespace{scope: s, assignment: &assignment{scope: s, unassigned: sets.New[delta.ID]()}, templates: &templateMirror{s}}
	n.revisions = &revisionStore{scope: s, assignment: n.assignment}
	n.releaser = &releaser{scope: s, assignment: n.assignment, revisions: n.revisions}
	n.status = &statusWriter{scope: s, assignment: n.assignment}
	n.pruner = &pruner{scope: s, assignment: n.assignment, status: n.status,
		tombstones: map[delta.ID]map[string]*v1alpha1.Tombstone{}, staleTombstones: sets.New[delta.ID]()}
	return n
}

// step reconciles the store with the pending events. A failing placement delays no other.
func (n *namespace) step(ctx context.Context, events *pendingEvents) {
	n.syncPlacements(ctx)
	for _, b := range n.assignment.placements {
		b.err = n.load(ctx, b)
		n.applyEvents(b, events)
	}
	maps.Copy(n.assignment.unassigned, events.templates)
	for id := range n.assignment.unassigned {
		n.assignment.assign(id, events.lastRetention)
	}
	n.assignment.unassigned = sets.New[delta.ID]()
	n.pruner.applyTombstoneEvents(events)
	// Successors commit before the placements that they take over from.
	var successors, predecessors []*placementState
	for _, b := range n.assignment.placements {
		if b.err = cmp.Or(b.err, n.releaser.stage(ctx, b)); b.due() {
			b.err = cmp.Or(b.err, n.schedule(ctx, b))
		}
		if b.due() && len(b.unselected()) > 0 {
			predecessors = append(predecessors, b)
		} else {
			successors = append(successors, b)
		}
	}
	for _, b := range append(successors, predecessors...) {
		if b.err == nil {
			b.err = n.commit(ctx, b)
		}
		if n.scheduleRetry(ctx, b.err); b.err == nil {
			n.scheduleRetry(ctx, n.templates.mirror(ctx, b))
			n.scheduleRetry(ctx, n.revisions.pruneRevisions(ctx, b))
		}
	}
	n.scheduleRetry(ctx, n.pruner.reconcileTombstones(ctx))
}

// syncPlacements keeps one state for each placement in the catalog.
func (n *namespace) syncPlacements(ctx context.Context) {
	now := map[types.UID]*v1alpha1.Placement{}
	for _, p := range n.catalog.PlacementsIn(n.name) {
		now[p.UID] = p
	}
	n.assignment.placements = slices.DeleteFunc(n.assignment.placements, func(b *placementState) bool {
		p := now[b.p.UID]
		if delete(now, b.p.UID); p == nil {
			n.scheduleRetry(ctx, n.discard(ctx, b))
		} else if catalog.Revision(p) > catalog.Revision(b.p) {
			b.setPlacement(p)
		}
		return p == nil
	})
	for _, p := range now {
		n.assignment.placements = append(n.assignment.placements, newPlacementState(p))
	}
	slices.SortFunc(n.assignment.placements, func(a, b *placementState) int { return placement.ByAge(a.p, b.p) })
}

// applyEvents marks the parts of a placement's state that the events make stale.
func (n *namespace) applyEvents(b *placementState, events *pendingEvents) {
	if b.reselect || len(events.kinds) > 0 && events.kinds.HasAny(b.kinds()...) {
		n.assignment.reselect(b)
	}
	if events.clusters || len(b.required) > 0 || events.capacity && b.p.Spec.Replicas.By == v1alpha1.DivideByFreeCapacity {
		b.undecided = true
	}
	if events.clusters || b.counters == nil { // a lost or dropped cluster no longer counts
		maps.Copy(b.unmirrored, sets.KeySet(b.selected))
	}
	if events.labels || events.clusters && len(b.p.Spec.Overrides) > 0 {
		b.counters = nil
	}
	b.undescribed = b.undescribed || events.firstReport || b.counters == nil || len(b.p.Status.LeftBehind) > 0
	for id, clusters := range events.reported {
		if _, placed := b.placed.get(id); !placed {
			continue
		}
		b.undecided = b.undecided || id.Kind != "HorizontalPodAutoscaler" && b.isAutoscaled(id)
		for cluster := range clusters {
			if t := b.counters[cluster]; t != nil {
				t.stale.Insert(id)
				b.undescribed = true
			}
		}
	}
}
