package controller

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

// This file implements invariant P16. A replica count and an autoscaler's bounds change without a release, but the choice
// between a count and an autoscaler belongs to the revisions.

// withCurrentScale returns a revision's template with the current replica count or bounds.
func (b *placementState) withCurrentScale(id delta.ID, template *unstructured.Unstructured) *unstructured.Unstructured {
	if replicas, scaled, defaulted := b.currentReplicas(id); scaled {
		template = render.WithReplicas(template, replicas, defaulted)
	}
	return workload.WithBounds(template, b.currentBounds(id))
}

// currentReplicas returns the replica count for the clusters whose revisions have no autoscaler for a workload. A removed
// template keeps its last count.
func (b *placementState) currentReplicas(id delta.ID) (replicas int32, scaled, defaulted bool) {
	entry, _ := b.placed.get(id)
	live := b.staging.live[id]
	if live == nil {
		return entry.Replicas, entry.Scaled, entry.ReplicasDefaulted
	}
	replicas, scaled, defaulted = render.Replicas(live)
	if !scaled || replicas == 0 {
		return replicas, scaled, defaulted
	}
	inUse := slices.DeleteFunc(slices.Clone(b.staging.inUse), func(c *catalog.Content) bool { return c.Templates[id] == nil })
	declaring := slices.IndexFunc(inUse, func(c *catalog.Content) bool { return !workload.OmitsReplicas(c.Templates[id]) })
	unscaled := slices.ContainsFunc(inUse, func(c *catalog.Content) bool { return workload.AutoscalerOf(c.Templates, id) == nil })
	switch {
	case len(inUse) > 0 && !unscaled:
		return render.Replicas(inUse[0].Templates[id])
	case !defaulted || declaring < 0:
	case entry.Scaled && !entry.ReplicasDefaulted:
		return entry.Replicas, true, false
	case b.p.Spec.Replicas.Strategy == v1alpha1.StrategyDivide: // A rollback must not divide the default of one replica.
		return render.Replicas(inUse[declaring].Templates[id])
	}
	return replicas, scaled, defaulted
}

// currentBounds returns the bounds of a live autoscaler, or the last bounds of a removed one.
func (b *placementState) currentBounds(id delta.ID) v1alpha1.ReplicaBounds {
	if live := b.staging.live[id]; live != nil {
		bounds, _ := workload.Bounds(live)
		return bounds
	}
	entry, _ := b.placed.get(id)
	return entry.Bounds
}

// dropsReplicas reports whether the draft omits a replica count that a revision declares, which needs a release.
func dropsReplicas(draft, stored *catalog.Content) bool {
	for id, template := range draft.Templates {
		if had := stored.Templates[id]; had != nil && workload.OmitsReplicas(template) && !workload.OmitsReplicas(had) {
			return true
		}
	}
	return false
}
