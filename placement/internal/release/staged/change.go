package staged

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/proto/agent/delta"
)

// Change is the move of one cluster from one revision to another.
type Change struct{ From, To Revision }

// LoadChange returns the change between two stored revisions, or ErrNotLoaded.
func LoadChange(c *catalog.Catalog, p *v1alpha1.Placement, cluster placement.Cluster, from, to int64) (change Change, err error) {
	if change.From, err = Load(c, p, cluster, from); err == nil {
		change.To, err = Load(c, p, cluster, to)
	}
	return change, err
}

// Workloads returns the workloads that are managed in both revisions, and whose pods change.
func (c Change) Workloads() []delta.ID {
	return slices.DeleteFunc(c.To.objects(workload.IsKind), func(id delta.ID) bool { return !changesPods(c.From.Manifest(id), c.To.Manifest(id)) })
}

// Added returns the workloads that are managed only in the new revision.
func (c Change) Added() []delta.ID {
	return slices.DeleteFunc(c.To.objects(workload.IsKind), func(id delta.ID) bool {
		return workload.Managed(c.From.Manifest(id)) || !workload.Managed(c.To.Manifest(id))
	})
}

func changesPods(from, to *unstructured.Unstructured) bool {
	return workload.Managed(from) && workload.Managed(to) && !workload.SamePods(from, to)
}

// Reconfigured returns the workloads that use a ConfigMap or Secret whose data changes.
func (c Change) Reconfigured() []delta.ID {
	return slices.DeleteFunc(c.To.objects(workload.IsKind), func(id delta.ID) bool {
		manifest := c.To.Manifest(id)
		return manifest == nil || len(c.changedConfig(manifest)) == 0
	})
}

func (c Change) changedConfig(manifest *unstructured.Unstructured) []workload.Reference {
	return slices.DeleteFunc(workload.References(manifest), func(ref workload.Reference) bool {
		id := c.To.idOf(ref)
		return !ref.IsConfig() || c.From.contentFor(id) == nil || workload.SameData(c.From.Manifest(id), c.To.Manifest(id))
	})
}

// removed returns those of the old revision's workloads that the new revision does not contain.
func (c Change) removed(workloads []*unstructured.Unstructured) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(workloads), func(m *unstructured.Unstructured) bool {
		return c.To.template(catalog.IDOf(placement.ReferenceOf(m))) != nil
	})
}
