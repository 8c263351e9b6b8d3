package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// pollInterval is how often a namespace checks what none of its own events reports: whether older members still
// run, and what other namespaces have decided.
const pollInterval = 5 * time.Second

func keyOf(t *v1alpha1.Tombstone) string { return t.Namespace + "/" + t.Name }

func (n *namespace) remember(t *v1alpha1.Tombstone) {
	id := catalog.IDOf(t.Spec.Object)
	if n.tombstones[id] == nil {
		n.tombstones[id] = map[string]*v1alpha1.Tombstone{}
	}
	n.tombstones[id][keyOf(t)] = t
	n.staleTombstones.Insert(id)
	n.subscribeClusterScoped(id)
	n.observe(catalog.Revision(t))
}

func (n *namespace) forget(t *v1alpha1.Tombstone) {
	id := catalog.IDOf(t.Spec.Object)
	if delete(n.tombstones[id], keyOf(t)); len(n.tombstones[id]) == 0 {
		delete(n.tombstones, id)
	}
}

// applyTombstoneEvents applies the tombstones' events. A tombstone may name a wanted object, if its leader
// died before the decision and the cause has gone since.
func (n *namespace) applyTombstoneEvents(events *pendingEvents) {
	for _, e := range events.tombstones {
		t, _ := e.Object.(*v1alpha1.Tombstone)
		if e.Deleted || n.catalog.Tombstone(keyOf(t)) == nil {
			n.forget(t)
			continue
		}
		n.remember(t)
		for _, b := range n.placements {
			if id := catalog.IDOf(t.Spec.Object); b.selected[id] != nil {
				b.touch(id)
			}
		}
	}
	maps.Copy(n.staleTombstones, sets.KeySet(events.reported))
	if events.clusters {
		maps.Copy(n.staleTombstones, sets.KeySet(n.tombstones))
	}
}

// progress is the state of a tombstone's execution.
type progress struct {
	*v1alpha1.Tombstone
	acknowledged []string
	// left lists the new acknowledgements in which the object was kept.
	left []v1alpha1.LeftObject
	// open is true while a cluster has still to receive the tombstone.
	open bool
}

// reconcileTombstones records which tombstones the clusters have executed, and deletes those that no cluster
// needs any more.
func (n *namespace) reconcileTombstones(ctx context.Context) error {
	if slices.ContainsFunc(n.placements, func(b *placementState) bool { return b.placed == nil }) {
		return nil // the step is repeated
	}
	var all []progress
	left, older := map[string][]v1alpha1.LeftObject{}, n.config.OlderMembers()
	for id := range n.staleTombstones {
		for _, t := range n.tombstones[id] {
			if namespaceOf(t) != n.name {
				continue
			}
			p := n.progressOf(t, older)
			all, left[t.Spec.Placement] = append(all, p), append(left[t.Spec.Placement], p.left...)
		}
	}
	for key, objects := range left {
		if err := n.recordLeftBehind(ctx, key, objects); err != nil {
			return err
		}
	}
	if err := inParallel(ctx, all, n.advance); err != nil {
		return err
	}
	for _, p := range all {
		if !p.open {
			n.forget(p.Tombstone)
			n.wrote = true
		}
	}
	if maps.DeleteFunc(n.staleTombstones,
		func(id delta.ID, _ sets.Empty) bool { return n.tombstones[id] == nil || !older && id.Namespace != "" }); len(n.staleTombstones) > 0 {
		return retryAfter{pollInterval}
	}
	n.staleTombstones = sets.New[delta.ID]()
	return nil
}

// progressOf does not wait for a cluster that has left the fleet, or that gets the object from a newer
// decision. A tombstone stays open while an older decision names its object, and while an older member may
// still send its last rendering.
func (n *namespace) progressOf(t *v1alpha1.Tombstone, olderMembers bool) progress {
	p, id := progress{Tombstone: t}, catalog.IDOf(t.Spec.Object)
	for _, cluster := range t.Spec.Clusters {
		decided := n.placedAt(id, cluster)
		if decided > t.Spec.Revision || n.catalog.Cluster(cluster) == nil {
			continue
		}
		switch stayed := n.reports.of(cluster, id).GetLeft(); {
		case slices.Contains(t.Status.Acknowledged, cluster):
		case placement.Spared(t):
			p.left = append(p.left, v1alpha1.LeftObject{Cluster: cluster, Object: t.Spec.Object, Reason: "holds data"})
		case stayed.GetTombstone() == keyOf(t) && stayed.GetThere():
			p.left = append(p.left, v1alpha1.LeftObject{Cluster: cluster, Object: t.Spec.Object, Reason: stayed.GetReason()})
		case !n.reports.deleted(cluster, id, keyOf(t)):
			p.open = true
			continue
		}
		p.acknowledged, p.open = append(p.acknowledged, cluster), p.open || decided > 0 || olderMembers
	}
	return p
}

// placedAt returns the revision of the newest committed decision that places an object in a cluster, or 0.
func (n *namespace) placedAt(id delta.ID, cluster string) (revision int64) {
	for _, b := range n.placements {
		if entry, placed := b.placed.get(id); placed {
			if _, has := v1alpha1.ShareOf(b.p.Status.Decisions, cluster); has && !n.catalog.Omits(b.p, entry, cluster) {
				revision = max(revision, min(b.p.Status.RevisionOf(entry, cluster), b.p.Status.Revision))
			}
		}
	}
	for _, e := range n.otherDecisions(id, cluster) {
		revision = max(revision, e.Placement.Status.RevisionOf(e.PlacedTemplate, cluster))
	}
	return revision
}

// advance commits a tombstone's progress.
func (t *term) advance(ctx context.Context, p progress) (err error) {
	switch {
	case !p.open:
		for _, cluster := range p.Spec.Clusters {
			if err := t.raiseFloor(ctx, cluster, p.Spec.Revision); err != nil {
				return err
			}
		}
		err = t.client.Delete(ctx, p.Tombstone, client.Preconditions{UID: &p.UID})
	case len(p.acknowledged) > len(p.Status.Acknowledged):
		noted := p.DeepCopy()
		noted.Status.Acknowledged = p.acknowledged
		err = t.config.WriteStatus(ctx, noted)
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot record the completed deletions of Tombstone %s: %w", p.Name, err)
	}
	return nil
}
