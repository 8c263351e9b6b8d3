package controller

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// This file implements invariant P14. In a namespace that requires approvals, an object of a staged placement runs
// outside the revisions only if it already does. Admission protects the templates of those objects.

// readRequiredApprovals updates the placement's copy of the namespace's setting.
func (rl *releaser) readRequiredApprovals(b *placementState) error {
	home := rl.catalog.Namespace(rl.name)
	if home == nil {
		return fmt.Errorf("namespace %s: %w", rl.name, errStaleCache)
	}
	if required := releaseorder.RequiredApprovals(home); required != b.staging.requiredApprovals {
		b.staging.requiredApprovals, b.undecided = required, true
	}
	return nil
}

func (s *staging) requiresApprovals() bool { return s.requiredApprovals > 0 }

// checkWithoutOrder returns an error if only an approved order may release a revision.
func (b *placementState) checkWithoutOrder(number int64) error {
	return releaseorder.CheckWithoutOrder(b.withNextRelease(), number, b.staging.requiredApprovals)
}

// runsUnstaged reports whether the committed decision renders an object from its live template.
func (b *placementState) runsUnstaged(id delta.ID) bool {
	entry, placed := b.placed.get(id)
	return placed && entry.StagedVersion == 0
}

// needsApproval reports whether an object may reach the clusters only through a release. Revisions cannot hold
// cluster-scoped objects, which require a separate permission.
func (b *placementState) needsApproval(id delta.ID) bool {
	return b.staging.requiresApprovals() && id.Namespace != "" && !b.runsUnstaged(id)
}

// withholdFromFirstRevision removes the templates that the clusters do not run yet from the draft of the first revision,
// which is stable without a release. It returns their IDs.
func (b *placementState) withholdFromFirstRevision(draft *catalog.Content) sets.Set[delta.ID] {
	withheld := sets.New[delta.ID]()
	for id := range draft.Templates {
		if b.p.Status.Release == nil && b.needsApproval(id) {
			withheld.Insert(id)
			delete(draft.Templates, id)
			delete(draft.Fingerprints, id)
		}
	}
	return withheld
}

// dropUnapprovedBaselines removes the exclusions that would make the next revision the baseline of an object that does
// not run unstaged. A baseline reaches the clusters without a release.
func (b *placementState) dropUnapprovedBaselines(excluded map[string]int64) {
	for id := range b.staging.draft.Templates {
		key := catalog.ExclusionKey(id)
		if last, found := excluded[key]; found && b.needsApproval(id) && b.p.Status.Release.Revision(last+1) == nil {
			delete(excluded, key)
		}
	}
}

// hasTakenOver reports whether a placement owns a template, and deploys the object without another release.
func (as *assignment) hasTakenOver(b *placementState, id delta.ID) bool {
	if b.templates()[id] == nil {
		return false
	}
	if b.staging == nil || b.runsUnstaged(id) {
		return true
	}
	if status := b.p.Status.Release; status != nil {
		stable := as.catalog.ContentFor(status, status.StableRevision, id)
		return stable != nil && stable.Templates[id] != nil
	}
	return false
}

// handedOver reports whether another placement has completed the approved takeover of an object. Until then, the
// object keeps running from this placement's revisions.
func (as *assignment) handedOver(b *placementState, id delta.ID) bool {
	return b.staging.requiresApprovals() &&
		slices.ContainsFunc(as.placements, func(other *placementState) bool { return other != b && as.hasTakenOver(other, id) })
}

// awaitsApprovedTakeover reports whether a deleted placement must keep an object for a successor that has not released it yet.
func (as *assignment) awaitsApprovedTakeover(b, successor *placementState, id delta.ID) bool {
	return b.deleting() && successor.staging != nil && successor.needsApproval(id) && !as.hasTakenOver(successor, id)
}
