package controller

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
)

// isExempt is true for live templates that a rollback must not restore or remove: objects that namespaces share,
// permissions, databases, and templates with an exempting annotation.
func (rs *revisionStore) isExempt(b *placementState, id delta.ID) bool {
	if b.needsApproval(id) { // Only an approved release can have put the annotation into the stable revision.
		status := b.p.Status.Release
		if status == nil || !revision.SkipsReleases(b.staging.live[id]) {
			return false
		}
		stable := rs.catalog.ContentFor(status, status.StableRevision, id)
		return stable != nil && revision.SkipsReleases(stable.Templates[id])
	}
	if id.Namespace == "" || id.Group == v1alpha1.GroupRights ||
		slices.ContainsFunc(b.staging.datasets.Items, func(d v1alpha1.Dataset) bool { return operatedByDriver(&d, id) }) {
		return true
	}
	// Adding the annotation to a staged object needs a release, as any other edit does.
	if entry, _ := b.placed.get(id); entry.StagedVersion != 0 && b.p.Status.Release != nil {
		stable := rs.catalog.ContentFor(b.p.Status.Release, b.p.Status.Release.StableRevision, id)
		if stable == nil || !b.staging.hasExemptingAnnotation(id, stable.Templates[id]) {
			return false
		}
	}
	return b.staging.hasExemptingAnnotation(id, b.staging.live[id])
}

// hasExemptingAnnotation is true for deployment hooks such as migrations, for what `tripodctl protect` has created, and for
// Secrets that skip releases. No annotation exempts a workload that could replace the application's own, except the StatefulSet of a database.
func (s *staging) hasExemptingAnnotation(id delta.ID, template *unstructured.Unstructured) bool {
	if template == nil {
		return false
	}
	isWorkload := mirror.IsWorkload(id.Group, id.Kind) || id.Group == "batch" && id.Kind == "CronJob"
	if template.GetAnnotations()[v1alpha1.AnnotationCreatedBy] == "protect" {
		return !isWorkload || id.Kind == "StatefulSet"
	}
	return revision.SkipsReleases(template) || catalog.IsHook(template) && !isWorkload && !s.requiresApprovals()
}

// updateExclusions implements invariant P12: while an object runs outside the placement's revisions, the stored
// revisions lose their authority over it. It returns the objects that have no baseline yet.
func (rs *revisionStore) updateExclusions(b *placementState) sets.Set[delta.ID] {
	s, ids := b.staging, sets.KeySet(b.staging.draft.Templates)
	if s.next == nil {
		return ids
	}
	var newest *catalog.Content
	var number int64
	for _, r := range s.next.Revisions {
		if newest, number = rs.catalog.Content(rs.name, &r), r.Number; newest != nil {
			maps.Copy(ids, sets.KeySet(newest.Templates))
		}
	}
	unstaged, excluded, recorded := sets.New[delta.ID](), map[string]int64{}, sameContent(&s.draft, newest)
	maps.Copy(excluded, s.next.Excluded)
	b.dropUnapprovedBaselines(excluded)
	for id := range ids {
		switch {
		case !rs.assignment.runsOutsideRevisions(b, id):
		case recorded && s.draft.Templates[id] != nil:
			excluded[catalog.ExclusionKey(id)] = number - 1
		default:
			excluded[catalog.ExclusionKey(id)] = number
			unstaged.Insert(id)
		}
	}
	maps.DeleteFunc(excluded, func(_ string, last int64) bool { return last < s.next.Revisions[0].Number })
	if !maps.Equal(excluded, s.next.Excluded) {
		s.next.Excluded = excluded
		rs.queue.AddAfter(rs.name, debounce) // the next step may have to record a baseline
	}
	return unstaged
}

// runsOutsideRevisions reports whether an object is exempt, runs unstaged, or belongs to another placement.
func (as *assignment) runsOutsideRevisions(b *placementState, id delta.ID) bool {
	s := b.staging
	if s.requiresApprovals() {
		return b.runsUnstaged(id) || revision.SkipsReleases(s.live[id]) && s.draft.Templates[id] == nil && b.p.Status.Release != nil
	}
	entry, placed := b.placed.get(id)
	staged := entry.StagedVersion != 0 && as.catalog.ContentFor(s.next, s.next.StableRevision, id) != nil
	return placed && !staged || s.live[id] != nil && s.draft.Templates[id] == nil ||
		slices.ContainsFunc(as.placements, func(other *placementState) bool {
			_, placedByOther := other.placed.get(id)
			return other != b && (other.templates()[id] != nil || placedByOther && !staged)
		})
}

// matchesDraft reports whether a release of a revision would deploy exactly the draft.
func (rs *revisionStore) matchesDraft(b *placementState, number int64) bool {
	s := b.staging
	for id := range sets.KeySet(s.draft.Templates).Union(sets.KeySet(b.placed.entries)) {
		entry, _ := b.placed.get(id)
		if (entry.StagedVersion != 0 || s.draft.Templates[id] != nil) && s.next.Excluded[catalog.ExclusionKey(id)] >= number {
			return false
		}
	}
	content := rs.catalog.Content(rs.name, s.next.Revision(number))
	if content == nil {
		return false
	}
	staged := *content // A Secret whose exemption has taken effect has left the draft, which needs no further release.
	staged.Fingerprints = maps.Clone(content.Fingerprints)
	maps.DeleteFunc(staged.Fingerprints, func(id delta.ID, _ string) bool {
		return s.draft.Templates[id] == nil && revision.SkipsReleases(content.Templates[id]) &&
			(s.live[id] != nil || s.next.Excluded[catalog.ExclusionKey(id)] >= number)
	})
	return sameContent(&s.draft, &staged)
}
