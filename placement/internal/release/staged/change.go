package staged

import (
	"fmt"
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

// Check returns why the cluster's agent cannot make the change with a method, or nil.
func (c Change) Check(method v1alpha1.PodUpdateMethod) error {
	for _, id := range c.To.objects(func(string, string) bool { return true }) {
		to, err := c.To.render(id)
		if err != nil {
			return err
		}
		if !workload.IsKind(id.Group, id.Kind) {
			continue
		}
		from := c.From.Manifest(id)
		if from == nil {
			continue
		}
		if err := c.checkSelectors(id, from, to); err != nil {
			return err
		}
		if method != v1alpha1.PodUpdateInPlace {
			continue
		}
		if why := c.whyNotInPlace(id, from, to); why != "" {
			return fmt.Errorf("%s %s cannot be updated in place in cluster %s (%s). Set `method: Replace` in the Placement's spec.release.pods",
				id.Kind, id.Name, c.To.target.Cluster.Name, why)
		}
	}
	return nil
}

func (c Change) checkSelectors(id delta.ID, from, to *unstructured.Unstructured) error {
	if !workload.Managed(to) {
		return nil
	}
	for _, object := range slices.Concat([]delta.ID{id}, c.From.servicesOf(from), c.To.servicesOf(to)) {
		if before, after := c.From.Manifest(object), c.To.Manifest(object); before != nil && after != nil && !workload.SameSelector(before, after) {
			return fmt.Errorf("the selector of %s %s changes in cluster %s, so its pods cannot be drained. "+
				"Keep the selector, or release this change without spec.release.pods", object.Kind, object.Name, c.To.target.Cluster.Name)
		}
	}
	return nil
}

func (c Change) whyNotInPlace(id delta.ID, from, to *unstructured.Unstructured) string {
	switch config, path := c.changedConfig(to), workload.ChangeBesidesImages(from, to); {
	case len(config) > 0:
		return fmt.Sprintf("its %s %s changes", config[0].Kind, config[0].Name)
	case path != "":
		return "the field " + path + " changes"
	case c.From.template(id).GetUID() != c.To.template(id).GetUID():
		return "it was deleted and re-created on the hub"
	case !workload.SamePods(from, to) && !workload.Managed(to):
		return "it is paused, has a partition, or uses the strategy Recreate or OnDelete"
	}
	return ""
}
