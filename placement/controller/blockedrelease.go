package controller

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/proto/agent/delta"
)

// storedRevisionsOnly is true for a staged placement that still releases and rolls back its stored revisions although
// spec.resources has an error. It stores no new revision, and keeps its clusters and its unstaged objects.
func (s *selection) storedRevisionsOnly() bool {
	return s.blocker != nil && s.blocker.allowsStoredRevisions
}

// canReleaseWhileBlocked is false if the hub cannot read a placed kind.
func (as *assignment) canReleaseWhileBlocked(b *placementState) bool {
	if b.pending() || b.staging == nil || b.placed == nil || b.p.Status.Release == nil {
		return false
	}
	for kind := range b.placed.kinds {
		if as.catalog.Kind(kind) != catalog.KindServed {
			return false
		}
	}
	return true
}

// retainedTemplate returns a placed template that the invalid spec.resources may have been meant to select, or nil.
func (as *assignment) retainedTemplate(b *placementState, id delta.ID) *unstructured.Unstructured {
	if entry, placed := b.placed.get(id); placed && b.storedRevisionsOnly() {
		if template := as.catalog.Template(entry.TemplateReference); alive(template) && template.GetUID() == entry.UID {
			return template
		}
	}
	return nil
}

// retainClusters replaces the next decision with the committed one if their clusters differ.
func (b *placementState) retainClusters() {
	s, sameCluster := &b.p.Status, func(x, y v1alpha1.PlacementDecision) bool { return x.Cluster == y.Cluster }
	if !slices.EqualFunc(s.Decisions, b.next.Shares, sameCluster) || !slices.Equal(s.Left, b.next.Left) {
		b.next = placement.Decision{Shares: s.Decisions, Rejected: s.Rejected, Left: s.Left}
	}
	b.next.Reason = b.blocker.reason
}
