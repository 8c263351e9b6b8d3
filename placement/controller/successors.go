package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// successorOf returns the other placement that now selects a template and can decide, or nil. Where the
// successor has a share, the object stays unchanged.
func (as *assignment) successorOf(b *placementState, ref v1alpha1.TemplateReference) *placementState {
	id := catalog.IDOf(ref)
	for _, other := range as.placements {
		if other != b && other.templates()[id] != nil && (other.blocker == nil || other.pending()) {
			return other
		}
	}
	return nil
}

// awaitSuccessors briefly delays a decision that would remove running objects whose template still exists.
// Renaming a placement in Git is a deletion and a creation, in either order, and so is moving a template
// between placements. The objects must keep running, in the same clusters.
func (as *assignment) awaitSuccessors(b *placementState, deletions []placement.Burial) error {
	orphaned := false
	for _, deletion := range deletions {
		successor := as.successorOf(b, deletion.Object)
		if successor != nil && (successor.err != nil || successor.pending()) {
			return fmt.Errorf("placement %s has not taken over object %s yet: %w", successor.key(), placement.TemplateKey(deletion.Object), errStaleCache)
		}
		if id := catalog.IDOf(deletion.Object); successor != nil && (successor.awaitsBaseline(id) || as.awaitsApprovedTakeover(b, successor, id)) {
			return retryAfter{pollInterval}
		}
		template := as.catalog.Template(deletion.Object)
		orphaned = orphaned || successor == nil && b.blocker == nil && alive(template) && !matches(b.p, template)
	}
	if !orphaned {
		return nil
	}
	b.releasingSince = cmp.Or(b.releasingSince, time.Now())
	if rest := as.config.HandOver - time.Since(b.releasingSince); rest > 0 {
		return retryAfter{rest}
	}
	return nil
}

// inherited returns the decision that a placement starts from: its own, or that of the placement whose
// templates it takes over, so that they stay where they run.
func (as *assignment) inherited(b *placementState) placement.Previous {
	if own := b.previous(); len(own.Shares) > 0 || len(own.Left) > 0 {
		return own
	}
	newest := &v1alpha1.PlacementStatus{}
	for _, other := range as.placements {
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

// inheritReleasedTemplates finds the draft's templates that b takes over from another staged placement with unreleased
// edits. It replaces them with their released versions, so that those become the baseline, and returns their IDs.
func (as *assignment) inheritReleasedTemplates(b *placementState, draft *catalog.Content) sets.Set[delta.ID] {
	s, ids := b.staging, sets.New[delta.ID]()
	if len(s.inherited) == 0 {
		s.inheritedAt = time.Now()
	} else if s.refused != nil && time.Since(s.inheritedAt) > as.config.HandOver {
		return nil // a revision that cannot be stored must not block the other placement's scheduling
	}
	for id := range draft.Templates {
		if _, placed := b.placed.get(id); placed {
			continue
		}
		for _, other := range as.placements {
			status := other.p.Status.Release
			if entry, _ := other.placed.get(id); entry.StagedVersion == 0 || status == nil {
				continue
			}
			released := as.catalog.ContentFor(status, max(status.StableRevision, status.MinRevision), id)
			if released != nil && released.Templates[id] != nil && released.Fingerprints[id] != draft.Fingerprints[id] {
				draft.Templates[id], draft.Fingerprints[id] = released.Templates[id], released.Fingerprints[id]
				ids.Insert(id)
			}
		}
	}
	return ids
}

// awaitsBaseline reports whether the placement cannot take over an object until it has stored its inherited templates.
func (b *placementState) awaitsBaseline(id delta.ID) bool {
	return b.staging != nil && len(b.staging.inherited) > 0 && b.selected[id] == nil
}
