package controller

import (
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
	// stored is the revision that was created from the draft, until the status lists it. refused is why there is none.
	stored  *v1alpha1.PlacementRevision
	refused error
	// request is the ID of the last request that restarted the debounce time.
	request string
	timers  release.Timers

	// next and released are the status and the condition Released for the next decision.
	next     *v1alpha1.ReleaseStatus
	released metav1.Condition
	// staged are the selected templates that come from revisions.
	staged sets.Set[delta.ID]
}

// switchStaging rebuilds the selection when a placement becomes staged or unstaged.
func (n *namespace) switchStaging(b *placementState) {
	wanted := b.p.Spec.Release != nil && !b.deleting()
	if wanted == (b.staging != nil) {
		return
	}
	maps.Copy(n.unassigned, sets.KeySet(b.templates()))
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
func (n *namespace) currentDraft(ctx context.Context, b *placementState) (catalog.Content, error) {
	var datasets v1alpha1.DatasetList
	if err := n.client.List(ctx, &datasets, client.InNamespace(n.name)); err != nil {
		return catalog.Content{}, fmt.Errorf("cannot list the datasets for the release of placement %s: %w", b.key(), err)
	}
	draft := catalog.Content{Templates: maps.Clone(b.staging.live), Fingerprints: maps.Clone(b.staging.fingerprints), Overrides: b.p.Spec.Overrides}
	for id, template := range b.staging.live {
		if neverStaged(id, template) || slices.ContainsFunc(datasets.Items, func(d v1alpha1.Dataset) bool { return partOfDatabase(&d, id) }) {
			delete(draft.Templates, id)
			delete(draft.Fingerprints, id)
		}
	}
	return draft, nil
}

// neverStaged is true for templates that a rollback must not restore or remove: objects that namespaces share,
// permissions, deployment hooks such as migrations, and what `tripodctl protect` has created.
func neverStaged(id delta.ID, template *unstructured.Unstructured) bool {
	annotations := template.GetAnnotations()
	return id.Namespace == "" || id.Group == v1alpha1.GroupRights || annotations["tripod.dev/created-by"] == "protect" ||
		annotations["helm.sh/hook"] != "" || annotations["argocd.argoproj.io/hook"] != ""
}

// selectReleased rebuilds the selection from the revisions in use, and from the live templates that are not staged.
func (n *namespace) selectReleased(b *placementState, inUse []*catalog.Content) {
	s, conflicts := b.staging, b.conflicts
	b.selection, s.staged = newSelection(), sets.New[delta.ID]()
	b.conflicts, b.changed = conflicts, sets.KeySet(b.placed.entries)
	for id, template := range s.live {
		// An object that already runs unstaged must not be deleted because a revision predates it.
		missing := slices.ContainsFunc(inUse, func(c *catalog.Content) bool { return c.Templates[id] == nil })
		if s.next == nil || s.draft.Templates[id] == nil || missing && n.runsUnstaged(b, id) {
			b.setSelected(id, template)
		}
	}
	for _, content := range slices.Backward(inUse) {
		for id, template := range content.Templates {
			if b.selected[id] != nil || slices.ContainsFunc(n.placements, func(other *placementState) bool { return other != b && other.templates()[id] != nil }) {
				continue
			}
			if replicas, scaled := b.currentReplicas(id); scaled {
				template = render.WithReplicas(template, replicas)
			}
			// It gets no entry in b.contents, because the decision's revision identifies its content.
			b.selected[id] = template
			s.staged.Insert(id)
			b.touch(id)
			if required, has := requirementOf(template); has {
				b.requirements[id] = required
			}
		}
	}
	maps.Copy(b.unmirrored, sets.KeySet(s.live))
}

// runsUnstaged reports whether an object is placed, but not from one of b's revisions.
func (n *namespace) runsUnstaged(b *placementState, id delta.ID) bool {
	return slices.ContainsFunc(n.placements, func(other *placementState) bool {
		entry, placed := other.placed.get(id)
		return placed && (other != b || entry.StagedVersion == 0)
	})
}

// currentReplicas returns the replica count of the live template, or the last count of a removed one.
func (b *placementState) currentReplicas(id delta.ID) (replicas int32, scaled bool) {
	if live := b.staging.live[id]; live != nil {
		count, scaled, _ := unstructured.NestedInt64(live.Object, "spec", "replicas")
		return int32(count), scaled
	}
	entry, _ := b.placed.get(id)
	return entry.Replicas, entry.Scaled
}

// stagedVersion never falls, and never exceeds the resource version of the template or of a later one with its name.
// Agents therefore accept a rollback, and accept the live template when staging ends.
func (n *namespace) stagedVersion(had v1alpha1.PlacedTemplate, ref v1alpha1.TemplateReference, revision int64) int64 {
	if template := n.catalog.Template(ref); template != nil {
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
func (n *namespace) omittedByRelease(b *placementState, holders []string) (deletions []placement.Burial) {
	if b.staging == nil {
		return nil
	}
	next := b.withNextRelease()
	for id := range b.staging.staged {
		entry, placed := b.placed.get(id)
		staged := v1alpha1.PlacedTemplate{TemplateReference: entry.TemplateReference, StagedVersion: 1}
		clusters := slices.DeleteFunc(slices.Clone(holders), func(cluster string) bool {
			return n.catalog.Omits(b.p, entry, cluster) || !n.catalog.Omits(next, staged, cluster)
		})
		if placed && len(clusters) > 0 {
			deletions = append(deletions,
				placement.Burial{Object: entry.TemplateReference, Clusters: clusters, Reason: "the revision that the cluster now runs does not contain the object"})
		}
	}
	return deletions
}
