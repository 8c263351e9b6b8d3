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

// pruner owns a namespace's tombstones, from the removal of an object until every cluster has deleted it.
type pruner struct {
	*scope
	assignment *assignment
	status     *statusWriter
	// tombstones holds the tombstones of the namespace's objects, by object and NAMESPACE/NAME.
	tombstones map[delta.ID]map[string]*v1alpha1.Tombstone
	// staleTombstones are the objects whose tombstones may be ready for deletion.
	staleTombstones sets.Set[delta.ID]
}

// pollInterval is how often a namespace checks what none of its own events reports: whether older members still
// run, and what other namespaces have decided.
const pollInterval = 5 * time.Second

func keyOf(t *v1alpha1.Tombstone) string { return t.Namespace + "/" + t.Name }

func (pr *pruner) remember(t *v1alpha1.Tombstone) {
	id := catalog.IDOf(t.Spec.Object)
	if pr.tombstones[id] == nil {
		pr.tombstones[id] = map[string]*v1alpha1.Tombstone{}
	}
	pr.tombstones[id][keyOf(t)] = t
	pr.staleTombstones.Insert(id)
	pr.subscribeClusterScoped(id)
	pr.observe(catalog.Revision(t))
}

func (pr *pruner) forget(t *v1alpha1.Tombstone) {
	id := catalog.IDOf(t.Spec.Object)
	if delete(pr.tombstones[id], keyOf(t)); len(pr.tombstones[id]) == 0 {
		delete(pr.tombstones, id)
	}
}

// applyTombstoneEvents applies the tombstones' events. A tombstone may name a wanted object, if its leader
// died before the decision and the cause has gone since.
func (pr *pruner) applyTombstoneEvents(events *pendingEvents) {
	for _, e := range events.tombstones {
		t, _ := e.Object.(*v1alpha1.Tombstone)
		if e.Deleted || pr.catalog.Tombstone(keyOf(t)) == nil {
			pr.forget(t)
			continue
		}
		pr.remember(t)
		for _, b := range pr.assignment.placements {
			if id := catalog.IDOf(t.Spec.Object); b.selected[id] != nil {
				b.touch(id)
			}
		}
	}
	maps.Copy(pr.staleTombstones, sets.KeySet(events.reported))
	if events.clusters {
		maps.Copy(pr.staleTombstones, sets.KeySet(pr.tombstones))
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
func (pr *pruner) reconcileTombstones(ctx context.Context) error {
	if slices.ContainsFunc(pr.assignment.placements, func(b *placementState) bool { return b.placed == nil }) {
		return nil // the step is repeated
	}
	var all []progress
	left, older := map[string][]v1alpha1.LeftObject{}, pr.config.OlderMembers()
	for id := range pr.staleTombstones {
		for _, t := range pr.tombstones[id] {
			if namespaceOf(t) != pr.name {
				continue
			}
			p := pr.progressOf(t, older)
			all, left[t.Spec.Placement] = append(all, p), append(left[t.Spec.Placement], p.left...)
		}
	}
	for key, objects := range left {
		if err := pr.status.recordLeftBehind(ctx, key, objects); err != nil {
			return err
		}
	}
	if err := inParallel(ctx, all, pr.advance); err != nil {
		return err
	}
	for _, p := range all {
		if !p.open {
			pr.forget(p.Tombstone)
			pr.wrote = true
		}
	}
	if maps.DeleteFunc(pr.staleTombstones,
		func(id delta.ID, _ sets.Empty) bool { return pr.tombstones[id] == nil || !older && id.Namespace != "" }); len(pr.staleTombstones) > 0 {
		return retryAfter{pollInterval}
	}
	pr.staleTombstones = sets.New[delta.ID]()
	return nil
}

// progressOf does not wait for a cluster that has left the fleet, or that gets the object from a newer
// decision. A tombstone stays open while an older decision names its object, and while an older member may
// still send its last rendering.
func (pr *pruner) progressOf(t *v1alpha1.Tombstone, olderMembers bool) progress {
	p, id := progress{Tombstone: t}, catalog.IDOf(t.Spec.Object)
	for _, cluster := range t.Spec.Clusters {
		decided := pr.assignment.placedAt(id, cluster)
		if decided > t.Spec.Revision || pr.catalog.Cluster(cluster) == nil {
			continue
		}
		switch stayed := pr.reports.of(cluster, id).GetLeft(); {
		case slices.Contains(t.Status.Acknowledged, cluster):
		case placement.Spared(t):
			p.left = append(p.left, v1alpha1.LeftObject{Cluster: cluster, Object: t.Spec.Object, Reason: "holds data"})
		case stayed.GetTombstone() == keyOf(t) && stayed.GetThere():
			p.left = append(p.left, v1alpha1.LeftObject{Cluster: cluster, Object: t.Spec.Object, Reason: stayed.GetReason()})
		case !pr.reports.deleted(cluster, id, keyOf(t)):
			p.open = true
			continue
		}
		p.acknowledged, p.open = append(p.acknowledged, cluster), p.open || decided > 0 || olderMembers
	}
	return p
}

// placedAt returns the revision of the newest committed decision that places an object in a cluster, or 0.
func (as *assignment) placedAt(id delta.ID, cluster string) (revision int64) {
	for _, b := range as.placements {
		if entry, placed := b.placed.get(id); placed {
			if _, has := v1alpha1.ShareOf(b.p.Status.Decisions, cluster); has && !as.catalog.Omits(b.p, entry, cluster) {
				revision = max(revision, min(b.p.Status.RevisionOf(entry, cluster), b.p.Status.Revision))
			}
		}
	}
	for _, e := range as.otherDecisions(id, cluster) {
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
