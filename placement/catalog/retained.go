package catalog

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/proto/agent/delta"
)

// RetainedBy returns the entry of status.release.retained that keeps an object in a cluster whose own revision does not
// contain it, or nil. An entry whose revision is not loaded is assumed to keep the object.
func (c *Catalog) RetainedBy(s *v1alpha1.ReleaseStatus, cluster string, id delta.ID) *v1alpha1.RetainedRevision {
	entries := s.RetainedIn(cluster)
	if len(entries) == 0 {
		return nil
	}
	if own := c.baseOrCandidate(s, cluster, id); own == nil || own.Templates[id] != nil {
		return nil
	}
	for _, r := range slices.Backward(entries) {
		if content := c.ContentFor(s, r.Revision, id); content == nil || workload.Retainable(content.Templates[id], r.State) {
			return &r
		}
	}
	return nil
}

// formerService returns the content of a Service that must keep its former selector, or nil. That is the case while it
// selects a retained workload that still serves, and that its new selector would drop.
func (c *Catalog) formerService(s *v1alpha1.ReleaseStatus, cluster string, id delta.ID, next *unstructured.Unstructured) *Content {
	for _, r := range s.RetainedIn(cluster) {
		former := c.ContentFor(s, r.Revision, id)
		if r.State != v1alpha1.RetainedServing || former == nil || former.Templates[id] == nil {
			continue
		}
		for other, template := range former.Templates {
			if workload.IsKind(other.Group, other.Kind) && workload.SelectedBy(template, former.Templates[id]) && !workload.SelectedBy(template, next) &&
				c.RetainedBy(s, cluster, other) != nil {
				return former
			}
		}
	}
	return nil
}
