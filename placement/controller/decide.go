package controller

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

func (b *placementState) previous() placement.Previous {
	return placement.Previous{Shares: b.p.Status.Decisions, Left: b.p.Status.Left}
}

// schedule computes the placement's next decision.
func (n *namespace) schedule(ctx context.Context, b *placementState) (err error) {
	previous := n.assignment.inherited(b)
	if b.required, err = n.requiredClusters(ctx, b, previous); err != nil {
		return err
	}
	var scaled []placement.Template
	for _, d := range b.requirements {
		if (d.Replicas != nil || d.Autoscaler != nil) && b.p.Spec.Replicas.Strategy == v1alpha1.StrategyDivide {
			scaled = append(scaled, d.Template)
		}
	}
	b.next = placement.Schedule(placement.Snapshot{
		Placement: b.p, Templates: scaled, Others: len(b.selected) - len(scaled), Clusters: n.fleet, Previous: previous,
		Required: slices.Collect(maps.Keys(b.required)), Observed: n.status.observeAutoscalers(b, previous.Shares),
	})
	if b.storedRevisionsOnly() {
		b.retainClusters()
	}
	if err := n.reduce(ctx, b); err != nil {
		return err
	}
	if b.staging != nil && b.staging.next != nil {
		n.releaser.releaseStep(b, placement.Previous{Shares: b.next.Shares, Left: b.next.Left}).Assign()
	}
	return nil
}

// commit writes the stale parts of one placement.
func (n *namespace) commit(ctx context.Context, b *placementState) (err error) {
	switch {
	case b.pending():
		return nil
	case b.due():
		err = n.decide(ctx, b)
	case b.undescribed:
		err = n.status.writeStatus(ctx, b, b.p.DeepCopy())
	}
	if err == nil && b.deleting() {
		return n.release(ctx, b)
	}
	return err
}

// decide commits the next decision: tombstones, slices, status.
func (n *namespace) decide(ctx context.Context, b *placementState) error {
	left, postponed, err := n.pruner.prune(ctx, b)
	if err == nil {
		err = n.raiseFloors(ctx, &b.p.Status, b.next.Shares)
	}
	if err != nil {
		return err
	}
	p, revision := b.withNextRelease().DeepCopy(), n.nextRevision()
	before, s := &b.p.Status, &p.Status
	s.Decisions, s.Rejected, s.Left = b.next.Shares, b.next.Rejected, b.next.Left
	s.Basis, s.Digest, s.LeftBehind = basisOf(p, before.Release, revision), b.versions.String(), addLeft(s.LeftBehind, left)
	reshared := b.reshared()
	for id := range b.changed.Difference(postponed).Union(reshared) {
		n.updateEntry(b, p, id, revision, reshared.Has(id))
		n.pruner.staleTombstones.Insert(id)
		for _, t := range b.counters {
			t.stale.Insert(id)
		}
		n.status.tryRender(b, p, id)
	}
	rebased := !equality.Semantic.DeepEqual(before.Basis, s.Basis)
	if rebased || b.placed.changed() || before.Digest != s.Digest {
		s.Revision = revision
	}
	if rebased {
		maps.Copy(n.pruner.staleTombstones, sets.KeySet(n.pruner.tombstones))
	}
	s.Templates, s.Needs = int32(len(b.placed.entries)), needs(s.Decisions, maps.Values(b.requirements))
	n.setScheduled(p, b.next.Reason, n.scheduledMessage(p, b.next))
	n.status.describeMaintenance(b, p)
	n.status.describeReduction(b, p)
	n.status.describeRelease(b, p)
	b.changed, b.undecided, b.releasingSince = postponed, len(postponed) > 0, time.Time{}
	if err = n.writeSlices(ctx, p, b.placed); err == nil {
		err = n.status.writeStatus(ctx, b, p)
	}
	if err != nil {
		b.placed = nil // only the store knows how much was written
	}
	return err
}

// basisOf keeps the revisions of the clusters whose objects render as before.
func basisOf(p *v1alpha1.Placement, before *v1alpha1.ReleaseStatus, revision int64) *v1alpha1.DecisionBasis {
	basis := &v1alpha1.DecisionBasis{Generation: p.Generation, Policy: render.Policy(&p.Spec), Since: map[string]int64{}}
	var kept map[string]int64
	if had := p.Status.Basis; had != nil && had.Policy == basis.Policy {
		kept = had.Since
	}
	for _, share := range p.Status.Decisions {
		basis.Since[share.Cluster] = cmp.Or(kept[share.Cluster], revision)
		if !sameAssignment(before, p.Status.Release, share.Cluster) {
			basis.Since[share.Cluster] = revision
		}
	}
	return basis
}

// sameAssignment includes the candidate, the pod update policy and the retained revisions, because the hash of a desired object does not cover them.
func sameAssignment(a, b *v1alpha1.ReleaseStatus, cluster string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.AssignedTo(cluster) == b.AssignedTo(cluster) && reflect.DeepEqual(a.CandidateIn(cluster), b.CandidateIn(cluster)) &&
		reflect.DeepEqual(a.Pods, b.Pods) && slices.Equal(a.Workloads, b.Workloads) && slices.Equal(a.RetainedIn(cluster), b.RetainedIn(cluster))
}

// reshared returns the templates whose replica count, bounds or suspension in some cluster change with the next decision.
func (b *placementState) reshared() sets.Set[delta.ID] {
	ids := sets.New[delta.ID]()
	for _, next := range b.next.Shares {
		had, held := v1alpha1.ShareOf(b.p.Status.Decisions, next.Cluster)
		if !held || reflect.DeepEqual(had, next) {
			continue
		}
		if !ptr.Equal(had.ReducedToPercent, next.ReducedToPercent) {
			return sets.KeySet(b.selected) // An override or an earlier revision can give any template a replica count.
		}
		for id, d := range b.requirements {
			if d.Replicas != nil && !ptr.Equal(placement.ReplicasFor(had, d.Ref), placement.ReplicasFor(next, d.Ref)) ||
				!ptr.Equal(placement.BoundsFor(had, d.Ref), placement.BoundsFor(next, d.Ref)) {
				ids.Insert(id)
			}
		}
	}
	return ids
}

// updateEntry updates a template's entry for the next status. The entry gets the decision's revision only if its
// objects render differently, or must outrank a tombstone.
func (n *namespace) updateEntry(b *placementState, p *v1alpha1.Placement, id delta.ID, revision int64, reshared bool) {
	template, next := b.selected[id], &p.Status
	if template == nil {
		b.placed.remove(id)
		return
	}
	had, _ := b.placed.get(id)
	entry := had
	entry.TemplateReference, entry.UID, entry.Replicas = placement.ReferenceOf(template), template.GetUID(), placement.DividedReplicas(b.p, template)
	entry.StagedVersion, entry.Scaled, entry.ReplicasDefaulted, entry.Bounds = 0, false, false, v1alpha1.ReplicaBounds{}
	if b.isStaged(id) {
		entry.StagedVersion, entry.Bounds = n.revisions.stagedVersion(had, entry.TemplateReference, revision), b.currentBounds(id)
		entry.Replicas, entry.Scaled, entry.ReplicasDefaulted = b.currentReplicas(id)
		if had.StagedVersion != 0 { // a higher version alone does not change the rendered objects
			had.StagedVersion = entry.StagedVersion
		}
	}
	if had.UID != "" && (had.UID != entry.UID || b.isStaged(id) && b.staging.replaced.Has(id)) {
		entry.Replaces = placement.FateOf(b.p.Spec.WhenRemoved, had.TemplateReference, had.WhenRemoved).Stays == ""
	}
	pruned := false
	for _, t := range n.pruner.tombstones[id] {
		for _, cluster := range t.Spec.Clusters {
			_, wanted := v1alpha1.ShareOf(next.Decisions, cluster)
			wanted = wanted && !n.catalog.Omits(p, entry, cluster)
			entry.Replaces = entry.Replaces || wanted || had.UID != entry.UID
			pruned = pruned || wanted && t.Spec.Revision >= next.RevisionOf(had, cluster)
		}
	}
	if halfWritten := had.Since > b.p.Status.Revision; entry != had || reshared || pruned || halfWritten {
		entry.Since = revision
	}
	if live := b.templates()[id]; live != nil || had.UID == "" { // a removed template keeps its last annotation
		entry.WhenRemoved = retentionAnnotation(cmp.Or(live, template))
	}
	b.placed.put(entry)
}

// raiseFloors raises the revision floor of the clusters that are about to lose their share.
func (t *term) raiseFloors(ctx context.Context, s *v1alpha1.PlacementStatus, next []v1alpha1.PlacementDecision) error {
	for _, share := range s.Decisions {
		if _, stays := v1alpha1.ShareOf(next, share.Cluster); stays {
			continue
		}
		if err := t.raiseFloor(ctx, share.Cluster, s.Revision); err != nil {
			return err
		}
	}
	return nil
}
