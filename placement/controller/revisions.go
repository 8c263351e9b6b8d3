package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/internal/release/staged"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/placement/render"
)

// revisionStore records the drafts of staged placements as PlacementRevisions, and selects the templates of those in use.
type revisionStore struct {
	*scope
	assignment *assignment
}

var errOlderMembers = errors.New("some hub members run a version without staged releases. Upgrade them (`tripodctl hub members` shows their versions)")

// sameContent reports whether a draft has no change that needs a release. stored may be nil.
func sameContent(draft, stored *catalog.Content) bool {
	return stored != nil && maps.Equal(draft.Fingerprints, stored.Fingerprints) && draft.OverridesDigest == stored.OverridesDigest &&
		!dropsReplicas(draft, stored)
}

// debounced reports whether the draft has stayed unchanged for long enough. If not, it schedules another step.
func (n *scope) debounced(b *placementState) bool {
	rest := time.Duration(b.p.Spec.Release.DebounceSeconds)*time.Second - time.Since(b.staging.changedAt)
	if rest > 0 {
		n.queue.AddAfter(n.name, rest)
	}
	return rest <= 0
}

// recordDraft makes the draft the latest revision of the next status, and reports whether it has done so. A failure
// to store the revision is only reported, because it must not delay scheduling.
func (rs *revisionStore) recordDraft(ctx context.Context, b *placementState) bool {
	s := b.staging
	if s.next == nil {
		return rs.recordFirst(ctx, b)
	}
	stable := rs.catalog.Content(rs.name, s.next.Revision(s.next.StableRevision))
	switch {
	case rs.matchesDraft(b, s.next.LatestRevision):
		s.stored = nil
	case !rs.debounced(b):
		return false
	case rs.matchesDraft(b, s.next.StableRevision):
		s.next.LatestRevision = s.next.StableRevision
	case rs.storeDraft(ctx, b):
		s.stored.Changes, s.stored.Warning = describeChanges(stable, cmp.Or(rs.catalog.Content(rs.name, s.stored), &s.draft))
		s.stored.RejectedBy = rs.rejectionOfDraft(b)
		release.Record(s.next, *s.stored, rs.orderedRevisions(b)...)
	default:
		return false
	}
	return true
}

// rejectionOfDraft returns the user who has rejected a stored revision with the draft's content, or an empty string.
func (rs *revisionStore) rejectionOfDraft(b *placementState) string {
	for _, r := range b.staging.next.Revisions {
		if r.RejectedBy != "" && sameContent(&b.staging.draft, rs.catalog.Content(rs.name, &r)) {
			return r.RejectedBy
		}
	}
	return ""
}

// recordFirst stages a running placement immediately. A new placement first waits for all of its templates.
func (rs *revisionStore) recordFirst(ctx context.Context, b *placementState) bool {
	s := b.staging
	if s.refused = nil; !rs.config.CanStage() {
		s.refused = errOlderMembers
		rs.queue.AddAfter(rs.name, pollInterval)
		return false
	}
	if b.p.Status.Templates > 0 && meta.FindStatusCondition(b.p.Status.Conditions, v1alpha1.ConditionReleased) == nil {
		s.changedAt = time.Time{}
	}
	if len(s.draft.Templates) == 0 && !s.requiresApprovals() || !rs.debounced(b) || !rs.storeDraft(ctx, b) {
		return false
	}
	s.next = release.First(*s.stored)
	request, _ := revision.RequestOf(b.p) // a request from before the first revision is obsolete
	s.next.ObservedRequest = request.ID
	return true
}

// storeDraft creates the draft's Secret once, and reports whether the catalog has it. The Secret's event causes another step.
func (rs *revisionStore) storeDraft(ctx context.Context, b *placementState) bool {
	s := b.staging
	if s.stored != nil || errors.Is(s.refused, revision.ErrTooLarge) {
		return rs.catalog.Content(rs.name, s.stored) != nil
	}
	content := revision.Content{Overrides: s.draft.Overrides, ConfigRevisions: rs.configRevisions(b)}
	for _, template := range s.draft.Templates {
		content.Templates = append(content.Templates, render.Storable(template))
	}
	var secret *corev1.Secret
	if secret, s.refused = revision.Encode(b.p, content); s.refused != nil {
		return false
	}
	if err := rs.client.Create(ctx, secret); err != nil {
		// The name is random, and would change the status with every attempt.
		s.refused = fmt.Errorf("the hub cannot create the revision's Secret: %s", strings.ReplaceAll(err.Error(), secret.Name, revision.SecretName("*")))
		rs.failed = true
		return false
	}
	s.stored = &v1alpha1.PlacementRevision{Digest: revision.Digest(secret), CreatedAt: metav1.NewTime(rs.config.Now()).Rfc3339Copy()}
	return false
}

// configRevisions returns the draft's revision.Content.ConfigRevisions. A workload inherits its entry from the stable
// revision, unless the placement has spec.release.pods and the workload's configuration changes in some cluster.
func (rs *revisionStore) configRevisions(b *placementState) map[string]int64 {
	s, numbers := b.staging, map[string]int64{}
	if s.next == nil {
		return nil
	}
	for id := range s.draft.Templates {
		if stable := rs.catalog.ContentFor(s.next, s.next.StableRevision, id); stable != nil && stable.ConfigRevision(id) != 0 {
			numbers[catalog.ExclusionKey(id)] = stable.ConfigRevision(id)
		}
	}
	if b.p.Spec.Release.Pods == nil {
		return numbers
	}
	for _, c := range s.next.Clusters {
		if stable, err := staged.Load(rs.catalog, b.p, rs.cluster(c.Cluster), s.next.StableRevision); err == nil { // stage has checked that it is loaded
			change := staged.Change{From: stable, To: stable.WithContent(&s.draft)}
			for _, id := range change.Reconfigured() {
				numbers[catalog.ExclusionKey(id)] = release.NextNumber(s.next)
			}
		}
	}
	return numbers
}

// describeChanges names objects, and never their values.
func describeChanges(before, after *catalog.Content) (summary, warning string) {
	var changes []string
	var configuration, pods bool
	for id := range sets.KeySet(before.Templates).Union(sets.KeySet(after.Templates)) {
		switch old, next := before.Templates[id], after.Templates[id]; {
		case old == nil:
			changes = append(changes, "added "+id.Kind+"/"+id.Name)
		case next == nil && revision.SkipsReleases(old):
		case next == nil:
			changes = append(changes, "removed "+id.Kind+"/"+id.Name)
		case before.Fingerprints[id] != after.Fingerprints[id], workload.OmitsReplicas(next) && !workload.OmitsReplicas(old):
			changes = append(changes, "changed "+id.Kind+"/"+id.Name)
			oldPods, _, _ := unstructured.NestedFieldNoCopy(old.Object, "spec", "template")
			nextPods, _, _ := unstructured.NestedFieldNoCopy(next.Object, "spec", "template")
			configuration, pods = configuration || id.Kind == "ConfigMap" || id.Kind == "Secret", pods || !reflect.DeepEqual(oldPods, nextPods)
		}
	}
	if before.OverridesDigest != after.OverridesDigest {
		changes = append(changes, "changed overrides")
	}
	const maximum = 5
	if slices.Sort(changes); len(changes) > maximum {
		changes = append(changes[:maximum], fmt.Sprintf("and %d more", len(changes)-maximum))
	}
	if configuration && !pods && maps.Equal(before.ConfigRevisions, after.ConfigRevisions) {
		warning = "a ConfigMap or Secret changed, but no pod template did. Pods are not restarted, so the release may succeed without testing the new values. " +
			"To test them, run `kubectl rollout restart` on the hub together with such a change"
	}
	return strings.Join(changes, ", "), warning
}

// pruneRevisions deletes the placement's revisions that its committed status does not list. A revision that is newer
// than that status may belong to the next leader.
func (rs *revisionStore) pruneRevisions(ctx context.Context, b *placementState) error {
	keep := sets.New[string]()
	if status := b.p.Status.Release; status != nil {
		for _, r := range status.Revisions {
			keep.Insert(revision.SecretName(r.Digest))
		}
	}
	if b.staging != nil && b.staging.stored != nil {
		keep.Insert(revision.SecretName(b.staging.stored.Digest))
	}
	for _, stored := range rs.catalog.RevisionsIn(rs.name) {
		if stored.Labels[v1alpha1.LabelHistory] != string(b.p.UID) || keep.Has(stored.Name) || catalog.Revision(stored) > catalog.Revision(b.p) {
			continue
		}
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: rs.name, Name: stored.Name}}
		if err := rs.client.Delete(ctx, secret); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot delete an old revision of placement %s: %w", b.key(), err)
		}
	}
	return nil
}
