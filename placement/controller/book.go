package controller

import (
	"context"
	"fmt"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// book is what the leader keeps of one placement, so that a change of one template costs that
// template alone. All of it can be made again from the store.
type book struct {
	// p is as it was last read or written. It is replaced, never changed.
	p *v1alpha1.Placement
	// placed is as committed; nil while the book is not open.
	placed *pages
	selection
	// next is the newest decision, committed or not.
	next placement.Decision
	// required says, by evacuated cluster, why a database still needs the objects there.
	required map[string]string
	// tallies are by cluster; a missing one is counted anew.
	tallies map[string]*tally
	// unmirrored are the templates whose status may be out of date.
	unmirrored sets.Set[delta.ID]
	// lettingGo is since when templates go that no other placement has taken over.
	lettingGo time.Time

	// Out of date are: the selection, the decision, the rest of the status.
	reselect, undecided, undescribed bool
	// err is why this step has not committed the book.
	err error
}

func newBook(p *v1alpha1.Placement) *book {
	return &book{p: p, selection: newSelection(), unmirrored: sets.New[delta.ID](), reselect: true}
}

func (b *book) key() string { return b.p.Namespace + "/" + b.p.Name }

func (b *book) ends() bool { return b.p.DeletionTimestamp != nil }

// due is true when a decision is to be made now.
func (b *book) due() bool { return b.undecided && b.placed != nil && b.hindrance == nil }

// edited takes a version of the placement that this term has not written.
func (b *book) edited(p *v1alpha1.Placement) {
	if !equality.Semantic.DeepEqual(&p.Status, &b.p.Status) {
		b.placed = nil
	}
	b.reselect = b.reselect || p.Generation != b.p.Generation || !maps.Equal(p.Annotations, b.p.Annotations) || p.DeletionTimestamp != nil
	b.p = p
}

// open reads what is committed, unless the book has it, and holds the placement by a finalizer.
func (n *namespace) open(ctx context.Context, b *book) error {
	// The write of the finalizer proves that nothing was decided, and saves the reads.
	fresh := len(b.p.Finalizers) == 0 && b.p.Status.Revision == 0
	if !b.ends() && !controllerutil.ContainsFinalizer(b.p, v1alpha1.FinalizerPlaced) {
		p := b.p.DeepCopy()
		controllerutil.AddFinalizer(p, v1alpha1.FinalizerPlaced)
		if err := n.patchFinalizers(ctx, b.p, p); err != nil {
			return fmt.Errorf("hold placement %s until its objects are buried: %w", b.key(), err)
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
	return nil
}

// patchFinalizers fails with a conflict as an update would, but leaves the spec as its author wrote it.
// An update would drop explicit zero values, which GitOps tools then report as drift.
func (n *namespace) patchFinalizers(ctx context.Context, before, after *v1alpha1.Placement) error {
	return n.client.Patch(ctx, after, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// confirmPlacement asks the store whether the book has the placement as it is.
func (n *namespace) confirmPlacement(ctx context.Context, b *book) error {
	live := &v1alpha1.Placement{}
	if err := n.client.Get(ctx, client.ObjectKeyFromObject(b.p), live); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read placement %s: %w", b.key(), err)
	}
	if live.ResourceVersion != b.p.ResourceVersion {
		return fmt.Errorf("placement %s: %w", b.key(), errChanging)
	}
	return nil
}

// release lets a deleted placement go, whose objects are buried.
func (n *namespace) release(ctx context.Context, b *book) error {
	p := b.p.DeepCopy()
	if !controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerPlaced) {
		return nil
	}
	if err := n.patchFinalizers(ctx, b.p, p.DeepCopy()); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("let placement %s go: %w", b.key(), err)
	}
	b.p = p
	return nil
}

// discard tidies up after a placement that is gone. It finds work only if a person has removed
// the finalizer; the objects then stay in the clusters.
func (n *namespace) discard(ctx context.Context, b *book) error {
	maps.Copy(n.unassigned, sets.KeySet(b.selected))
	if err := n.raiseFloors(ctx, &b.p.Status, nil); err != nil || b.placed == nil {
		return err
	}
	for id := range b.placed.entries {
		b.placed.remove(id)
		n.untended.Insert(id)
	}
	return n.writeSlices(ctx, b.p.DeepCopy(), b.placed)
}
