package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// pages holds a decision's templates as they are stored: the first page in the status, and each other page
// in a PlacementSlice. An entry stays on its page, so a change writes one page.
type pages struct {
	entries map[delta.ID]*page
	list    []*page
	// kinds count the entries.
	kinds map[schema.GroupVersionKind]int
}

type page struct {
	entries map[delta.ID]v1alpha1.PlacedTemplate
	// version is the resource version of the page's slice, or empty if there is none.
	version string
	changed bool
}

func newPages(p *v1alpha1.Placement, stored []*v1alpha1.PlacementSlice) *pages {
	ps := &pages{entries: map[delta.ID]*page{}, kinds: map[schema.GroupVersionKind]int{}}
	first := &v1alpha1.PlacementSlice{Spec: v1alpha1.PlacementSliceSpec{Placed: p.Status.Placed}}
	// A leader that knows no slices lists all templates in the status.
	unsliced := p.Status.Basis == nil
	for _, slice := range slices.Insert(stored, 0, first) {
		on := ps.addPage()
		if on.version, on.changed = slice.ResourceVersion, unsliced; !unsliced {
			for _, entry := range slice.Spec.Placed {
				ps.add(on, entry)
			}
		}
	}
	if unsliced {
		for _, entry := range p.Status.Placed {
			ps.put(entry)
		}
	}
	return ps
}

func (ps *pages) addPage() *page {
	ps.list = append(ps.list, &page{entries: map[delta.ID]v1alpha1.PlacedTemplate{}})
	return ps.list[len(ps.list)-1]
}

// get accepts a nil receiver.
func (ps *pages) get(id delta.ID) (v1alpha1.PlacedTemplate, bool) {
	if ps == nil || ps.entries[id] == nil {
		return v1alpha1.PlacedTemplate{}, false
	}
	return ps.entries[id].entries[id], true
}

// put changes an entry, or adds it to the first page that has space.
func (ps *pages) put(entry v1alpha1.PlacedTemplate) {
	id := catalog.IDOf(entry.TemplateReference)
	on := ps.entries[id]
	if on == nil {
		if i := slices.IndexFunc(ps.list, func(p *page) bool { return len(p.entries) < v1alpha1.SliceSize }); i >= 0 {
			on = ps.list[i]
		} else {
			on = ps.addPage()
		}
	}
	if on.entries[id] != entry {
		ps.add(on, entry)
		on.changed = true
	}
}

func (ps *pages) add(on *page, entry v1alpha1.PlacedTemplate) {
	id := catalog.IDOf(entry.TemplateReference)
	ps.remove(id)
	ps.entries[id], on.entries[id] = on, entry
	ps.kinds[entry.GroupVersionKind()]++
}

func (ps *pages) remove(id delta.ID) {
	on := ps.entries[id]
	if on == nil {
		return
	}
	kind := on.entries[id].GroupVersionKind()
	if ps.kinds[kind]--; ps.kinds[kind] == 0 {
		delete(ps.kinds, kind)
	}
	delete(on.entries, id)
	delete(ps.entries, id)
	on.changed = true
}

func (ps *pages) changed() bool {
	return slices.ContainsFunc(ps.list, func(p *page) bool { return p.changed })
}

func (p *page) sorted() []v1alpha1.PlacedTemplate {
	return slices.SortedFunc(maps.Values(p.entries), func(a, b v1alpha1.PlacedTemplate) int {
		return placement.CompareReferences(a.TemplateReference, b.TemplateReference)
	})
}

func sliceOf(p *v1alpha1.Placement, number int) *v1alpha1.PlacementSlice {
	return &v1alpha1.PlacementSlice{
		ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: fmt.Sprintf("%s-%d", p.UID, number)},
		Spec:       v1alpha1.PlacementSliceSpec{Placement: p.Namespace + "/" + p.Name, PlacementUID: p.UID},
	}
}

// readSlices reads from the store until a number is missing.
func (t *term) readSlices(ctx context.Context, p *v1alpha1.Placement) (stored []*v1alpha1.PlacementSlice, _ error) {
	for {
		slice := sliceOf(p, len(stored)+1)
		err := t.client.Get(ctx, client.ObjectKeyFromObject(slice), slice)
		if apierrors.IsNotFound(err) {
			return stored, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read PlacementSlice %s of placement %s/%s: %w", slice.Name, p.Namespace, p.Name, err)
		}
		t.observe(catalog.Revision(slice))
		stored = append(stored, slice)
	}
}

// writeSlices commits the changed pages, except the first, which it puts in p's status. Slices are created
// from the front and deleted from the end, so their numbers have no gap.
func (t *term) writeSlices(ctx context.Context, p *v1alpha1.Placement, ps *pages) error {
	for last := len(ps.list) - 1; last > 0 && len(ps.list[last].entries) == 0; last-- {
		err := t.client.Delete(ctx, sliceOf(p, last), client.Preconditions{ResourceVersion: &ps.list[last].version})
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot delete PlacementSlice %d of placement %s/%s: %w", last, p.Namespace, p.Name, err)
		}
		ps.list = ps.list[:last]
	}
	for number, on := range ps.list {
		if !on.changed {
			continue
		}
		slice := sliceOf(p, number)
		slice.ResourceVersion, slice.Spec.Placed = on.version, on.sorted()
		var err error
		switch {
		case number == 0:
			p.Status.Placed = slice.Spec.Placed
		case on.version == "":
			err = t.create(ctx, slice)
		default:
			err = t.client.Update(ctx, slice)
		}
		if err != nil {
			return fmt.Errorf("cannot write PlacementSlice %d of placement %s/%s: %w", number, p.Namespace, p.Name, err)
		}
		on.version, on.changed = slice.ResourceVersion, false
	}
	return nil
}
