package controller

import (
	"context"
	"fmt"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// placementState is the leader's in-memory state of one placement, with which a change of one template costs only
// that template. All of it can be rebuilt from the store.
type placementState struct {
	// p is the placement as last read or written. It is replaced, never modified.
	p *v1alpha1.Placement
	// placed holds the committed templates. It is nil until they are loaded.
	placed *pages
	selection
	// staging is nil unless the placement is staged.
	staging *staging
	// next is the newest decision, committed or not.
	next placement.Decision
	// required says, by evacuated cluster, why a database still needs the objects there.
	required map[string]string
	// counters are by cluster. A missing one is recounted.
	counters map[string]*clusterCounter
	// unmirrored are the templates whose status may be out of date.
	unmirrored sets.Set[delta.ID]
	// releasingSince is when the placement began to release templates that no other placement has taken over.
	releasingSince time.Time

	// These flags mark as stale the selection, the decision, and the rest of the status.
	reselect, undecided, undescribed bool
	// reduction is the condition Reduced of the next decision, or is empty.
	reduction metav1.Condition
	// err is why this step has not committed the placement.
	err error
}

func newPlacementState(p *v1alpha1.Placement) *placementState {
	return &placementState{p: p, selection: newSelection(), unmirrored: sets.New[delta.ID](), reselect: true}
}

func (b *placementState) key() string { return b.p.Namespace + "/" + b.p.Name }

func (b *placementState) deleting() bool { return b.p.DeletionTimestamp != nil }

// due reports whether a decision is needed now.
func (b *placementState) due() bool {
	return b.undecided && b.placed != nil && (b.blocker == nil || b.storedRevisionsOnly())
}

// setPlacement accepts a version of the placement that this term did not write.
func (b *placementState) setPlacement(p *v1alpha1.Placement) {
	known := b.p.Status
	if !equality.Semantic.DeepEqual(known.Images, p.Status.Images) { // The image controller writes this field.
		known.Images, b.counters = p.Status.Images, nil
	}
	if !equality.Semantic.DeepEqual(&p.Status, &known) {
		b.placed = nil
	}
	b.reselect = b.reselect || p.Generation != b.p.Generation || !maps.Equal(p.Annotations, b.p.Annotations) || p.DeletionTimestamp != nil
	b.p = p
}

// load loads the committed templates if necessary, and adds the finalizer.
func (n *namespace) load(ctx context.Context, b *placementState) error {
	n.assignment.switchStaging(b)
	// A successful write of the finalizer proves that nothing was decided, which saves the reads.
	fresh := len(b.p.Finalizers) == 0 && b.p.Status.Revision == 0
	if !b.deleting() && !controllerutil.ContainsFinalizer(b.p, v1alpha1.FinalizerPlaced) {
		p := b.p.DeepCopy()
		controllerutil.AddFinalizer(p, v1alpha1.FinalizerPlaced)
		if err := n.patchFinalizers(ctx, b.p, p); err != nil {
			return fmt.Errorf("cannot add the finalizer to placement %s: %w", b.key(), err)
		}
		b.p = p
	}
	n.observe(max(catalog.Revision(b.p), b.p.Status.Revision))
	if b.placed != nil {
		return nil
	}
	var stored []*v1alpha1.PlacementSlice
	if !fresh {
		err := n.confirmPlacement(ctx, b)
		if err == nil {
			stored, err = n.readSlices(ctx, b.p)
		}
		if err != nil {
			return err
		}
	}
	b.placed, b.selection, b.reselect = newPages(b.p, stored), newSelection(), true
	if b.staging != nil {
		b.staging.stored, b.staging.order = nil, nil // another leader may have pruned the revision, or copied a newer order
	}
	return nil
}

// patchFinalizers fails with a conflict as an update would, but leaves the spec as its author wrote it.
// An update would drop explicit zero values, which GitOps tools then report as drift.
func (n *scope) patchFinalizers(ctx context.Context, before, after *v1alpha1.Placement) error {
	return n.client.Patch(ctx, after, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// confirmPlacement checks against the store that the cached placement is current.
func (n *scope) confirmPlacement(ctx context.Context, b *placementState) error {
	live := &v1alpha1.Placement{}
	if err := n.client.Get(ctx, client.ObjectKeyFromObject(b.p), live); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot read placement %s: %w", b.key(), err)
	}
	if live.ResourceVersion != b.p.ResourceVersion {
		return fmt.Errorf("placement %s: %w", b.key(), errStaleCache)
	}
	return nil
}

// release removes the finalizer of a deleted placement whose objects have tombstones.
func (n *namespace) release(ctx context.Context, b *placementState) error {
	p := b.p.DeepCopy()
	if !controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerPlaced) {
		return nil
	}
	if err := n.patchFinalizers(ctx, b.p, p.DeepCopy()); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot remove the finalizer of placement %s: %w", b.key(), err)
	}
	b.p = p
	return nil
}

// discard cleans up after a deleted placement. It has work only if a user removed the finalizer, in which
// case the objects stay in the clusters.
func (n *namespace) discard(ctx context.Context, b *placementState) error {
	maps.Copy(n.assignment.unassigned, sets.KeySet(b.templates()))
	if err := n.raiseFloors(ctx, &b.p.Status, nil); err != nil || b.placed == nil {
		return err
	}
	for id := range b.placed.entries {
		b.placed.remove(id)
		n.pruner.staleTombstones.Insert(id)
	}
	return n.writeSlices(ctx, b.p.DeepCopy(), b.placed)
}
