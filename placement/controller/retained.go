package controller

import (
	"maps"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
)

// maxRestoredSecrets limits status.release.restoredSecrets.
const maxRestoredSecrets = 10

// retention implements release.Retention for one step of a placement.
type retention struct {
	catalog *catalog.Catalog
	reports *Reports
	// committed is the placement whose decision the reports describe, and next is the status that the step writes.
	committed *v1alpha1.Placement
	next      *v1alpha1.ReleaseStatus
	entries   *pages
}

// Keeps implements release.Retention.
func (r retention) Keeps(entry v1alpha1.RetainedRevision) bool {
	alone := *r.next
	alone.Retained = []v1alpha1.RetainedRevision{entry}
	for id := range r.entries.entries {
		if placed, _ := r.entries.get(id); placed.StagedVersion != 0 && r.catalog.RetainedBy(&alone, entry.Cluster, id) != nil {
			return true
		}
	}
	return false
}

// Progress implements release.Retention. Unchanged workloads do not count, so that they cannot hold up a rollback.
func (r retention) Progress(cluster string) (replaced, drained bool) {
	p := r.committed
	replaced, drained = true, true
	for id := range r.entries.entries {
		entry, _ := r.entries.get(id)
		if entry.StagedVersion == 0 || r.catalog.Omits(p, entry, cluster) {
			continue
		}
		o := r.reports.current(p, entry, cluster)
		healthy := o.GetApplied() && o.GetHealthy()
		switch retained := r.catalog.RetainedBy(p.Status.Release, cluster, id); {
		case retained != nil:
			drained = drained && (healthy || !isDraining(retained, id, p.Status.Release))
		case mirror.IsWorkload(id.Group, id.Kind) && r.changed(cluster, id):
			replaced = replaced && healthy
		default:
			replaced = replaced && o.GetApplied()
		}
	}
	return replaced, drained
}

// isDraining reports whether a retained object is a workload whose pods the agent is draining.
func isDraining(retained *v1alpha1.RetainedRevision, id delta.ID, s *v1alpha1.ReleaseStatus) bool {
	return retained.State == v1alpha1.RetainedDraining && s.Pods != nil && workload.IsKind(id.Group, id.Kind)
}

// changed reports whether an object differs between a cluster's revision and one of its retained revisions.
func (r retention) changed(cluster string, id delta.ID) bool {
	s := r.committed.Status.Release
	return slices.ContainsFunc(s.RetainedIn(cluster), func(retained v1alpha1.RetainedRevision) bool {
		return !sameObject(r.catalog.ContentFor(s, retained.Revision, id), r.catalog.ContentFor(s, s.AssignedTo(cluster), id), id)
	})
}

// sameObject reports whether two revisions render an object alike. It accepts nil.
func sameObject(a, b *catalog.Content, id delta.ID) bool {
	return a != nil && b != nil && a.Fingerprints[id] == b.Fingerprints[id] && a.OverridesDigest == b.OverridesDigest &&
		a.ConfigRevision(id) == b.ConfigRevision(id)
}

// noteRestoredSecrets updates status.release.restoredSecrets for the clusters whose revisions change with the next status.
func noteRestoredSecrets(c *catalog.Catalog, committed *v1alpha1.Placement, next *v1alpha1.ReleaseStatus) {
	for _, assigned := range next.Clusters {
		had := committed.Status.Release.AssignedTo(assigned.Cluster)
		current, older := c.Content(committed.Namespace, next.Revision(had)), c.Content(committed.Namespace, next.Revision(assigned.Revision))
		switch {
		case had == assigned.Revision || current == nil || older == nil:
		case had < assigned.Revision:
			next.RestoredSecrets = nil
		default:
			names := revision.RestoredSecrets(next, assigned.Revision, maps.Values(older.Templates), maps.Values(current.Templates))
			names = slices.Compact(slices.Sorted(slices.Values(append(names, next.RestoredSecrets...))))
			next.RestoredSecrets = names[:min(len(names), maxRestoredSecrets)]
		}
	}
}
