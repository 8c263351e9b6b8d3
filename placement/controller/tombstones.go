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

// poll is how often a namespace looks at what no event of its own tells: whether older members
// still run, and what other namespaces have decided.
const poll = 5 * time.Second

func keyOf(t *v1alpha1.Tombstone) string { return t.Namespace + "/" + t.Name }

func (n *namespace) remember(t *v1alpha1.Tombstone) {
	id := catalog.IDOf(t.Spec.Object)
	if n.tombstones[id] == nil {
		n.tombstones[id] = map[string]*v1alpha1.Tombstone{}
	}
	n.tombstones[id][keyOf(t)] = t
	n.untended.Insert(id)
	n.reach(id)
	n.observe(catalog.Revision(t))
}

func (n *namespace) forget(t *v1alpha1.Tombstone) {
	id := catalog.IDOf(t.Spec.Object)
	if delete(n.tombstones[id], keyOf(t)); len(n.tombstones[id]) == 0 {
		delete(n.tombstones, id)
	}
}

// followTombstones takes the news of tombstones in. A tombstone may name an object that is wanted:
// the leader that made it has died before its decision, and the cause has gone since.
func (n *namespace) followTombstones(heard *news) {
	for _, e := range heard.tombstones {
		t, _ := e.Object.(*v1alpha1.Tombstone)
		if e.Deleted || n.catalog.Tombstone(keyOf(t)) == nil {
			n.forget(t)
			continue
		}
		n.remember(t)
		for _, b := range n.books {
			if id := catalog.IDOf(t.Spec.Object); b.selected[id] != nil {
				b.touch(id)
			}
		}
	}
	maps.Copy(n.untended, sets.KeySet(heard.reported))
	if heard.clusters {
		maps.Copy(n.untended, sets.KeySet(n.tombstones))
	}
}

// progress is how far a tombstone has come.
type progress struct {
	*v1alpha1.Tombstone
	acknowledged []string
	// left says where the object has stayed, of the acknowledgements that are new.
	left []v1alpha1.LeftObject
	// open is true while a cluster is still to be told.
	open bool
}

// tendTombstones notes which tombstones the clusters have carried out, and removes those that no
// cluster is to be told any more.
func (n *namespace) tendTombstones(ctx context.Context) error {
	if slices.ContainsFunc(n.books, func(b *book) bool { return b.placed == nil }) {
		return nil // the step is repeated
	}
	var all []progress
	left, older := map[string][]v1alpha1.LeftObject{}, n.config.OlderMembers()
	for id := range n.untended {
		for _, t := range n.tombstones[id] {
			if homeOf(t) != n.name {
				continue
			}
			p := n.progressOf(t, older)
			all, left[t.Spec.Placement] = append(all, p), append(left[t.Spec.Placement], p.left...)
		}
	}
	for key, objects := range left {
		if err := n.stayed(ctx, key, objects); err != nil {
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
	if maps.DeleteFunc(n.untended, func(id delta.ID, _ sets.Empty) bool { return n.tombstones[id] == nil || !older && id.Namespace != "" }); len(n.untended) > 0 {
		return again{poll}
	}
	n.untended = sets.New[delta.ID]()
	return nil
}

// progressOf owes nothing to a cluster that has left the fleet, or that a newer decision gives the
// object. A tombstone stays open while an older decision names its object, and while an older member
// may go on telling its last rendering.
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

// placedAt is the revision of the newest committed decision that puts an object into a cluster, or 0.
func (n *namespace) placedAt(id delta.ID, cluster string) (revision int64) {
	for _, b := range n.books {
		if entry, placed := b.placed.get(id); placed {
			if _, has := v1alpha1.ShareOf(b.p.Status.Decisions, cluster); has {
				revision = max(revision, min(b.p.Status.RevisionOf(entry, cluster), b.p.Status.Revision))
			}
		}
	}
	for _, e := range n.elsewhere(id, cluster) {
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
		return fmt.Errorf("note that tombstone %s is carried out: %w", p.Name, err)
	}
	return nil
}
