package controller

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// clusterCounter counts the outcomes of a placement's objects in one cluster.
type clusterCounter struct {
	counted map[delta.ID]counts
	sum     counts
	// troubled are the objects that are not applied or not healthy, or have a notice.
	troubled map[delta.ID]*agentv1.AppliedObject
	// refused says why templates cannot be rendered.
	refused map[delta.ID]string
	// stale are the objects that must be recounted.
	stale sets.Set[delta.ID]
	// revision is the status's revision at the last count.
	revision int64
	// reported is false until the cluster has reported.
	reported bool
}

// counts holds the counts of one object, or their sum. An unversioned object comes from an agent that
// receives full states, and counts as applied only at the revision of the whole placement.
type counts struct {
	applied, healthy, adopted, unversioned, stuck, omitted int32
	// podsKnown is 1 for a workload whose status was reported.
	podsKnown, desiredPods, readyPods int32
}

func (c *counts) add(other counts, times int32) {
	c.applied += times * other.applied
	c.healthy += times * other.healthy
	c.adopted += times * other.adopted
	c.unversioned += times * other.unversioned
	c.stuck += times * other.stuck
	c.omitted += times * other.omitted
	c.readyPods += times * other.readyPods
}

func boolToInt(yes bool) int32 {
	if yes {
		return 1
	}
	return 0
}

// count updates the counts from a status.
func (sw *statusWriter) count(b *placementState, p *v1alpha1.Placement) {
	s, had, joined := &p.Status, b.counters, false
	b.counters = map[string]*clusterCounter{}
	for _, share := range s.Decisions {
		t, known := had[share.Cluster]
		if !known {
			joined, t = true, &clusterCounter{counted: map[delta.ID]counts{}, troubled: map[delta.ID]*agentv1.AppliedObject{}, refused: map[delta.ID]string{}}
		}
		if events := sw.reports.hasReported(share.Cluster); events != t.reported || t.sum.unversioned > 0 && t.revision != s.Revision {
			t.reported, t.stale = events, t.stale.Union(sets.KeySet(b.placed.entries))
		}
		for id := range t.stale {
			sw.recount(b, p, share.Cluster, t, id)
		}
		b.counters[share.Cluster], t.stale, t.revision = t, sets.New[delta.ID](), s.Revision
	}
	if joined {
		for id := range b.selected {
			sw.tryRender(b, p, id)
		}
	}
}

func (sw *statusWriter) recount(b *placementState, p *v1alpha1.Placement, cluster string, t *clusterCounter, id delta.ID) {
	t.sum.add(t.counted[id], -1)
	delete(t.counted, id)
	delete(t.troubled, id)
	o := sw.reports.of(cluster, id).GetObject()
	entry, placed := b.placed.get(id)
	if sw.catalog.Omits(p, entry, cluster) {
		t.counted[id] = counts{omitted: 1}
		t.sum.omitted++
		return
	}
	if !placed || o == nil || o.GetPlacement() != b.key() && id.Namespace != "" {
		return
	}
	b.unmirrored.Insert(id)
	applied := o.GetApplied() && isCurrent(o, b.key(), &p.Status, p.Status.RevisionOf(entry, cluster), b.contents[id])
	now := counts{applied: boolToInt(applied), healthy: boolToInt(applied && o.GetHealthy()), adopted: boolToInt(o.GetAdopted()),
		unversioned: boolToInt(o.GetVersion() == 0), stuck: boolToInt(o.GetStuck())}
	if mirror.IsWorkload(id.Group, id.Kind) {
		desired, ready, known := mirror.Pods(id.Kind, o.GetState())
		now.podsKnown, now.desiredPods, now.readyPods = boolToInt(known), int32(desired), int32(ready)
	}
	t.sum.add(now, 1)
	if t.counted[id] = now; !o.GetApplied() || !o.GetHealthy() || o.GetNotice() != "" {
		t.troubled[id] = o
	}
}

// isCurrent reports whether an outcome belongs to the current desired state. content is 0 if it is unknown.
// A cluster-scoped object may be applied for another placement, which has its own revisions.
func isCurrent(o *agentv1.AppliedObject, key string, s *v1alpha1.PlacementStatus, revision int64, content uint64) bool {
	if o.GetVersion() == 0 {
		revision, content = s.Revision, 0
	}
	return o != nil && (o.GetRevision() >= revision || o.GetPlacement() != key) && (content == 0 || o.GetContent() == content)
}

// tryRender renders a template as the members will, and records the clusters for which that fails. Without
// overrides one rendering serves all clusters.
func (sw *statusWriter) tryRender(b *placementState, p *v1alpha1.Placement, id delta.ID) {
	var err error
	template, tried := b.selected[id], false
	entry, _ := b.placed.get(id)
	for cluster, t := range b.counters {
		source := p
		if entry.StagedVersion != 0 {
			source, template = sw.catalog.Released(p, entry, cluster)
			tried, err = false, nil
		}
		if template != nil && (!tried || len(b.p.Spec.Overrides) > 0) {
			share, _ := v1alpha1.ShareOf(b.next.Shares, cluster)
			tried, err = true, sw.renderError(source, template, sw.cluster(cluster), share)
		}
		if delete(t.refused, id); err != nil {
			t.refused[id] = err.Error()
		}
	}
}

// failures lists the objects that are not applied first.
func (t *clusterCounter) failures() []string {
	unapplied, unhealthy := slices.Collect(maps.Values(t.refused)), []string(nil)
	for _, o := range t.troubled {
		if !o.GetApplied() {
			unapplied = append(unapplied, describeFailure(o))
		} else if !o.GetHealthy() {
			unhealthy = append(unhealthy, describeFailure(o))
		}
	}
	slices.Sort(unapplied)
	slices.Sort(unhealthy)
	return slices.Concat(unapplied, unhealthy)
}
