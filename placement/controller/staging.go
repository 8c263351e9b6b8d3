package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

// staging is the additional state of a staged placement. The selection of such a placement holds the templates of the
// revisions in use, so scheduling and pruning never see an unreleased edit.
type staging struct {
	// live are the templates in the hub that the placement selects, and fingerprints are theirs.
	live         map[delta.ID]*unstructured.Unstructured
	fingerprints map[delta.ID]string
	// draft is what a new revision would contain. It has not changed since changedAt.
	draft     catalog.Content
	changedAt time.Time
	// inherited are the live templates that the draft has replaced with those of another placement's revision, since
	// inheritedAt, or that it omits because they need an approval.
	inherited   sets.Set[delta.ID]
	inheritedAt time.Time
	// stored is the revision that was created from the draft, until the status lists it. refused is why there is none.
	stored  *v1alpha1.PlacementRevision
	refused error
	// request is the ID of the last request that restarted the debounce time.
	request string
	timers  release.Timers
	// order is the newest known version of the ReleaseOrder that has reserved the placement or may reserve it.
	order *v1alpha1.ReleaseOrder
	// unapproved is why a release waits for one of its images, or nil.
	unapproved error
	// requiredApprovals is the setting of the namespace.
	requiredApprovals int32

	// next and released are the status and the condition Released for the next decision.
	next     *v1alpha1.ReleaseStatus
	released metav1.Condition
	// blocked applies while released has the reason ReleaseBlocked.
	blocked v1alpha1.BlockedReleases
	// inUse holds the contents of next.RevisionsInUse, oldest first.
	inUse []*catalog.Content
	// staged are the selected templates that come from revisions.
	staged sets.Set[delta.ID]
	// replaced are the staged templates whose UID differs between the revisions in use.
	replaced sets.Set[delta.ID]
	// datasets is the last list of the namespace's Datasets that could be read.
	datasets *v1alpha1.DatasetList
}

// switchStaging rebuilds the selection when a placement becomes staged or unstaged.
func (as *assignment) switchStaging(b *placementState) {
	wanted := b.p.Spec.Release != nil && !b.deleting()
	if wanted == (b.staging != nil) {
		return
	}
	maps.Copy(as.unassigned, sets.KeySet(b.templates()))
	if b.staging, b.selection, b.reselect = nil, newSelection(), true; wanted {
		b.staging = &staging{live: map[delta.ID]*unstructured.Unstructured{}, fingerprints: map[delta.ID]string{}}
	}
}

// templates returns the templates in the hub that belong to the placement, whether they are released or not.
func (b *placementState) templates() map[delta.ID]*unstructured.Unstructured {
	if b.staging != nil {
		return b.staging.live
	}
	return b.selected
}

func (b *placementState) isStaged(id delta.ID) bool {
	return b.staging != nil && b.staging.staged.Has(id)
}

// setLive is setSelected for a staged placement.
func (b *placementState) setLive(id delta.ID, template *unstructured.Unstructured) {
	s := b.staging
	switch had := s.live[id]; {
	case template == nil:
		b.undecided = b.undecided || had != nil || b.selected[id] != nil
		delete(s.live, id)
		delete(s.fingerprints, id)
	case !alreadySeen(had, template):
		b.undecided = b.undecided || had == nil || render.Content(had) != render.Content(template)
		s.live[id], s.fingerprints[id] = template, render.Fingerprint(template)
	}
}

// currentDraft returns the live templates whose changes need a release.
func (rs *revisionStore) currentDraft(ctx context.Context, b *placementState) (catalog.Content, error) {
	var datasets v1alpha1.DatasetList
	if err := rs.client.List(ctx, &datasets, client.InNamespace(rs.name)); err == nil {
		b.staging.datasets = &datasets
	} else if rs.failed = true; b.staging.datasets == nil {
		return catalog.Content{}, fmt.Errorf("cannot list the datasets for the release of placement %s: %w", b.key(), err)
	}
	draft := catalog.Content{Templates: maps.Clone(b.staging.live), Fingerprints: maps.Clone(b.staging.fingerprints), Overrides: b.p.Spec.Overrides}
	draft.OverridesDigest = render.OverridesDigest(draft.Overrides)
	for id := range b.staging.live {
		if rs.isExempt(b, id) {
			delete(draft.Templates, id)
			delete(draft.Fingerprints, id)
		}
	}
	return draft, nil
}

// selectReleased rebuilds the selection from the revisions in use, and from the live templates that are not staged.
func (rs *revisionStore) selectReleased(b *placementState) error {
	s, previous, unstaged := b.staging, b.selection, rs.updateExclusions(b)
	inUse, err := rs.revisionsInUse(b, s.next)
	if err != nil {
		return err
	}
	b.selection, s.staged, s.replaced = newSelection(), sets.New[delta.ID](), sets.New[delta.ID]()
	b.conflicts, b.blocker, b.changed = previous.conflicts, previous.blocker, sets.KeySet(b.placed.entries)
	// A new placement takes over all objects in one decision, so that it inherits their replica shares.
	placedOnly := b.blocker != nil || s.next == nil && len(s.inherited) > 0
	for id, template := range s.live {
		if _, placed := b.placed.get(id); !placed && (placedOnly || s.inherited.Has(id)) || b.needsApproval(id) && !rs.isExempt(b, id) {
			continue
		}
		if s.draft.Templates[id] == nil || unstaged.Has(id) {
			b.setSelected(id, template)
		}
	}
	numbers := s.next.RevisionsInUse()
	s.inUse = nil
	for _, number := range numbers {
		s.inUse = append(s.inUse, rs.catalog.Content(rs.name, s.next.Revision(number)))
	}
	for _, content := range slices.Backward(inUse) {
		for id, template := range content.Templates {
			supplies := func(number int64) bool {
				return rs.catalog.ContentFor(s.next, number, id) == content && !rs.hookHasRun(b, number, id, template)
			}
			if slices.ContainsFunc(numbers, supplies) && !rs.assignment.handedOver(b, id) {
				b.selectStaged(id, template)
			}
		}
	}
	rs.selectRetained(b)
	maps.Copy(b.unmirrored, sets.KeySet(s.live))
	return nil
}

// selectRetained selects the objects that only retained revisions contain.
func (rs *revisionStore) selectRetained(b *placementState) {
	status := b.staging.next
	for i := 0; status != nil && i < len(status.Retained); i++ {
		cluster := status.Retained[i].Cluster
		for id := range b.placed.entries {
			if b.selected[id] != nil || rs.catalog.RetainedBy(status, cluster, id) == nil || rs.assignment.handedOver(b, id) {
				continue
			}
			if content := rs.catalog.AssignedContent(status, cluster, id); content != nil {
				b.selectStaged(id, content.Templates[id])
			}
		}
	}
}

// hookHasRun is true for a hook's Job that a revision must not start again. A Job of the stable revision stays in the
// clusters only while every revision in use contains it, because a rollback would otherwise re-create it.
func (rs *revisionStore) hookHasRun(b *placementState, number int64, id delta.ID, template *unstructured.Unstructured) bool {
	status := b.staging.next
	entry, _ := b.placed.get(id)
	return number <= status.StableRevision && catalog.IsHookJob(template) &&
		(entry.UID != template.GetUID() || slices.ContainsFunc(status.RevisionsInUse(), func(other int64) bool {
			content := rs.catalog.ContentFor(status, other, id)
			return content == nil || content.Templates[id] == nil || content.Templates[id].GetUID() != entry.UID
		}))
}

// selectStaged selects a revision's template, unless that of a newer revision is already selected.
func (b *placementState) selectStaged(id delta.ID, template *unstructured.Unstructured) {
	if newer := b.selected[id]; newer != nil {
		if newer.GetUID() != template.GetUID() {
			b.staging.replaced.Insert(id)
		}
		return
	}
	template = b.withCurrentScale(id, template)
	// It gets no entry in b.contents, because the decision's revision identifies its content.
	b.selected[id] = template
	b.staging.staged.Insert(id)
	b.touch(id)
	if required, has := requirementOf(template); has {
		b.requirements[id] = required
	}
}

// mustKeepData is true for a staged object, unless its template was removed and the cluster moves to a newer revision.
// The return to the stable revision after a failed rollback does not count as such a move.
func (b *placementState) mustKeepData(o *dropped, cluster string) bool {
	entry, _ := b.placed.get(catalog.IDOf(o.Object))
	committed := b.p.Status.Release
	if b.staging == nil || committed == nil || entry.StagedVersion == 0 {
		return false
	}
	from, to := committed.AssignedTo(cluster), b.staging.next.AssignedTo(cluster)
	if retained := committed.RetainedIn(cluster); from == to && len(retained) > 0 { // The move has only now reached the object.
		from = slices.MaxFunc(retained, func(a, b v1alpha1.RetainedRevision) int { return cmp.Compare(a.Revision, b.Revision) }).Revision
	}
	return b.blocker != nil || matches(b.p, o.template) || to <= max(from, committed.StableRevision)
}

// keepingData returns the fate of an object in a rollback. Deleting an operator's custom resource would delete its claims.
func (s *staging) keepingData(object v1alpha1.TemplateReference) placement.Fate {
	if s.datasets != nil && slices.ContainsFunc(s.datasets.Items, func(d v1alpha1.Dataset) bool { return partOfDatabase(&d, catalog.IDOf(object)) }) {
		return placement.Fate{Stays: "may belong to a database"}
	}
	return placement.FateOf(v1alpha1.WhenRemovedKeepData, object, "")
}

// stagedVersion never falls, and never exceeds the resource version of the template or of a later one with its name.
// Agents therefore accept a rollback, and accept the live template when staging ends.
func (rs *revisionStore) stagedVersion(had v1alpha1.PlacedTemplate, ref v1alpha1.TemplateReference, revision int64) int64 {
	if template := rs.catalog.Template(ref); template != nil {
		return max(had.StagedVersion, catalog.Revision(template))
	}
	if had.StagedVersion != 0 {
		return had.StagedVersion
	}
	return revision
}

// withNextRelease returns a shallow copy of the placement with the assignments of the next decision.
func (b *placementState) withNextRelease() *v1alpha1.Placement {
	p := *b.p
	if p.Status.Release = nil; b.staging != nil {
		p.Status.Release = b.staging.next
	}
	return &p
}

// omittedByRelease returns the objects that stay placed, with the clusters whose next revision does not contain them.
func (pr *pruner) omittedByRelease(b *placementState, holders []string) (deletions []placement.Burial) {
	if b.staging == nil {
		return nil
	}
	next := b.withNextRelease()
	for id := range b.staging.staged {
		entry, placed := b.placed.get(id)
		staged := v1alpha1.PlacedTemplate{TemplateReference: entry.TemplateReference, UID: b.selected[id].GetUID(), StagedVersion: 1}
		clusters := slices.DeleteFunc(slices.Clone(holders), func(cluster string) bool {
			return pr.catalog.Omits(b.p, entry, cluster) || !pr.catalog.Omits(next, staged, cluster)
		})
		if placed && len(clusters) > 0 {
			deletions = append(deletions,
				placement.Burial{Object: entry.TemplateReference, Clusters: clusters, Reason: "the revision that the cluster now runs does not contain the object"})
		}
	}
	return deletions
}
