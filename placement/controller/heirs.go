package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
)

// heirOf is the other placement that has a template now and can decide, or nil. Where the heir has
// a share, the object stays as it is.
func (n *namespace) heirOf(b *book, ref v1alpha1.TemplateReference) *book {
	id := catalog.IDOf(ref)
	for _, other := range n.books {
		if other != b && other.selected[id] != nil && (other.hindrance == nil || other.pending()) {
			return other
		}
	}
	return nil
}

// awaitHeirs holds a decision up for a moment when a placement lets go what runs though its
// template is there. A placement that is renamed in Git is a deletion and a creation,
// in either order, and so is a template that moves from one placement to another: what
// runs is to go on, and to be decided for where it runs.
func (n *namespace) awaitHeirs(b *book, burials []placement.Burial) error {
	orphaned := false
	for _, burial := range burials {
		heir := n.heirOf(b, burial.Object)
		if heir != nil && (heir.err != nil || heir.pending()) {
			return fmt.Errorf("placement %s has yet to take %s over: %w", heir.key(), placement.TemplateKey(burial.Object), errChanging)
		}
		template := n.catalog.Template(burial.Object)
		orphaned = orphaned || heir == nil && alive(template) && !matches(b.p, template)
	}
	if !orphaned {
		return nil
	}
	b.lettingGo = cmp.Or(b.lettingGo, time.Now())
	if rest := n.config.HandOver - time.Since(b.lettingGo); rest > 0 {
		return again{rest}
	}
	return nil
}

// inherited is the decision that a placement begins with: its own, or that of the
// placement whose templates it takes over, so that they stay where they run.
func (n *namespace) inherited(b *book) placement.Previous {
	if own := b.previous(); len(own.Shares) > 0 || len(own.Left) > 0 {
		return own
	}
	newest := &v1alpha1.PlacementStatus{}
	for _, other := range n.books {
		s := &other.p.Status
		for id := range b.changed {
			if _, placed := other.placed.get(id); placed && b.selected[id] != nil && len(s.Decisions) > 0 && s.Revision > newest.Revision {
				newest = s
			}
		}
	}
	return placement.Previous{
		Shares: slices.DeleteFunc(slices.Clone(newest.Decisions), func(d v1alpha1.PlacementDecision) bool { return !b.p.MayUse(d.Cluster) }),
		Left:   slices.DeleteFunc(slices.Clone(newest.Left), func(cluster string) bool { return !b.p.MayUse(cluster) }),
	}
}
