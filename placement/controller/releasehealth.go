package controller

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/internal/release/staged"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// observeRelease adds the clusters' health to a step.
func (rl *releaser) observeRelease(b *placementState, step release.Step) {
	var entries []v1alpha1.PlacedTemplate
	for id, page := range b.placed.entries {
		entries = append(entries, page.entries[id])
	}
	for i, c := range step.Fleet {
		var refused map[delta.ID]string
		if counter := b.counters[c.Name]; counter != nil {
			refused = counter.refused
		}
		health := rl.stagedHealth(b.p, entries, rl.cluster(c.Name), refused)
		step.Fleet[i].Unhealthy, step.Fleet[i].UpdatedPods = health.Unhealthy, health.UpdatedPods()
	}
}

// stagedHealth evaluates the staged objects under the committed decision. A report about an earlier decision counts as
// unhealthy. refused says why templates cannot be rendered.
func (c *Controller) stagedHealth(p *v1alpha1.Placement, entries []v1alpha1.PlacedTemplate, cluster placement.Cluster,
	refused map[delta.ID]string) staged.Health {
	var failures, unreported []string
	workloads := map[delta.ID]*agentv1.PodUpdateStatus{}
	for _, entry := range entries {
		if entry.StagedVersion == 0 || c.catalog.Omits(p, entry, cluster.Name) {
			continue
		}
		id, o := catalog.IDOf(entry.TemplateReference), c.reports.current(p, entry, cluster.Name)
		if retained := c.catalog.RetainedBy(p.Status.Release, cluster.Name, id); retained != nil {
			if o != nil && !o.GetHealthy() && isDraining(retained, id, p.Status.Release) {
				failures = append(failures, describeFailure(o))
			}
			continue
		}
		managed := o.GetPodUpdate() != nil || c.isManaged(p, cluster, id)
		if managed {
			workloads[id] = o.GetPodUpdate()
		}
		switch {
		case refused[id] != "":
			failures = append(failures, refused[id])
		case o == nil:
			unreported = append(unreported, fmt.Sprintf("The cluster has not confirmed the update of %s %s", id.Kind, id.Name))
		case !o.GetApplied() || !o.GetHealthy() && !c.ignoresHealth(p.Status.Release, cluster.Name, id):
			failures = append(failures, describeFailure(o))
		case managed && o.GetPodUpdate() == nil:
			unreported = append(unreported, fmt.Sprintf("The cluster's agent has not reported the pods of %s %s. Check the agent's version", id.Kind, id.Name))
		}
	}
	slices.Sort(failures)
	slices.Sort(unreported)
	for _, retained := range p.Status.Release.RetainedIn(cluster.Name) {
		unreported = append(unreported, fmt.Sprintf("The cluster is removing the objects that only revision %d contains", retained.Revision))
	}
	return staged.Health{Unhealthy: cmp.Or(append(failures, unreported...)...), Workloads: workloads}
}

// current returns a cluster's report about a staged object, or nil unless it describes the committed decision.
func (r *Reports) current(p *v1alpha1.Placement, entry v1alpha1.PlacedTemplate, cluster string) *agentv1.AppliedObject {
	key, o := p.Namespace+"/"+p.Name, r.of(cluster, catalog.IDOf(entry.TemplateReference)).GetObject()
	if o.GetPlacement() != key || !isCurrent(o, key, &p.Status, p.Status.RevisionOf(entry, cluster), 0) {
		return nil
	}
	return o
}

// isManaged reports whether the agent updates an object's pods. It assumes so while the revision is not loaded.
func (c *Controller) isManaged(p *v1alpha1.Placement, cluster placement.Cluster, id delta.ID) bool {
	if p.Status.Release.Pods == nil || !workload.IsKind(id.Group, id.Kind) {
		return false
	}
	base, err := staged.Load(c.catalog, p, cluster, p.Status.Release.AssignedTo(cluster.Name))
	return err != nil || workload.Managed(base.Manifest(id))
}

// ignoresHealth is true for an unchanged Job, which does not run again, and for every unchanged object during a rollback.
// Other unchanged objects count, because a new revision can break them. It is also true for an object that only the
// candidate contains, because a claim may stay pending until the promotion creates its workload.
func (c *Controller) ignoresHealth(s *v1alpha1.ReleaseStatus, cluster string, id delta.ID) bool {
	if base := c.catalog.ContentFor(s, s.AssignedTo(cluster), id); base != nil && base.Templates[id] == nil {
		return true
	}
	unchanged := sameObject(c.catalog.ContentFor(s, s.StableRevision, id), c.catalog.ContentFor(s, s.TargetRevision, id), id)
	return unchanged && (s.TargetRevision < s.StableRevision || len(s.PendingRollbacks) > 0 || id.Group == "batch" && id.Kind == "Job")
}
