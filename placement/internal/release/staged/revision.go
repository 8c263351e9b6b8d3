// Package staged renders and compares the revisions of a staged Placement as one cluster receives them.
package staged

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/placement/podsecurity"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

// ErrNotLoaded means that the catalog does not have a revision yet.
var ErrNotLoaded = errors.New("the hub has not loaded the revision's Secret yet")

// Revision is one revision of a Placement in one cluster.
type Revision struct {
	v1alpha1.PlacementRevision
	namespace string
	target    render.Target
	// contents are the revision and the baselines of excluded objects. contentFor chooses among them, or returns nil
	// for an object that is not staged.
	contents   []*catalog.Content
	contentFor func(delta.ID) *catalog.Content
	// catalog is nil for a revision that was not loaded from one.
	catalog *catalog.Catalog
}

// Load returns a stored revision, or ErrNotLoaded.
func Load(c *catalog.Catalog, p *v1alpha1.Placement, cluster placement.Cluster, number int64) (Revision, error) {
	r, status := Revision{namespace: p.Namespace, target: render.TargetOf(p, cluster), catalog: c}, p.Status.Release
	for _, n := range append(revision.Baselines(status), number) {
		content := c.Content(p.Namespace, status.Revision(n))
		if content == nil {
			return r, fmt.Errorf("cannot render revision %d of Placement %s: %w", n, r.target.Placement, ErrNotLoaded)
		}
		r.contents = append(r.contents, content)
	}
	r.PlacementRevision = *status.Revision(number)
	r.contentFor = func(id delta.ID) *catalog.Content { return c.ContentFor(status, number, id) }
	r.target.Share, _ = v1alpha1.ShareOf(p.Status.Decisions, cluster.Name)
	r.target.Admit = podsecurity.For(p, c.Namespace(p.Namespace))
	return r, nil
}

// WithContent returns a draft revision for the same Placement and cluster.
func (r Revision) WithContent(content *catalog.Content) Revision {
	r.contents, r.contentFor = []*catalog.Content{content}, func(delta.ID) *catalog.Content { return content }
	return r
}

func (r Revision) template(id delta.ID) *unstructured.Unstructured {
	if content := r.contentFor(id); content != nil {
		return content.Templates[id]
	}
	return nil
}

// render returns nil if the revision does not contain the object.
func (r Revision) render(id delta.ID) (*unstructured.Unstructured, error) {
	content := r.contentFor(id)
	if content == nil || content.Templates[id] == nil {
		return nil, nil
	}
	target := r.target
	target.Overrides, target.ConfigRevision = content.Overrides, content.ConfigRevision(id)
	return render.Render(content.Templates[id], target)
}

// Manifest returns nil if the revision does not contain the object, or if the object cannot be rendered.
func (r Revision) Manifest(id delta.ID) *unstructured.Unstructured {
	manifest, _ := r.render(id) // Change.Check and the Placement's status report the error
	return manifest
}

// objects returns the revision's objects of some kinds, sorted.
func (r Revision) objects(wanted func(group, kind string) bool) (ids []delta.ID) {
	for _, content := range r.contents {
		for id := range content.Templates {
			if wanted(id.Group, id.Kind) && r.template(id) != nil {
				ids = append(ids, id)
			}
		}
	}
	slices.SortFunc(ids, func(a, b delta.ID) int { return cmp.Compare(catalog.ExclusionKey(a), catalog.ExclusionKey(b)) })
	return slices.Compact(ids)
}

func (r Revision) idOf(ref workload.Reference) delta.ID {
	return delta.ID{Kind: ref.Kind, Namespace: r.namespace, Name: ref.Name}
}

// live returns the current template on the hub of a manifest's object, or nil.
func (r Revision) live(manifest *unstructured.Unstructured) *unstructured.Unstructured {
	if r.catalog == nil {
		return nil
	}
	return r.catalog.Template(placement.ReferenceOf(manifest))
}

// replicas returns a workload's current replica count in the cluster, or 0 if an autoscaler sets it.
func (r Revision) replicas(id delta.ID) int64 {
	content := r.contentFor(id)
	template, target := content.Templates[id], r.target
	if workload.AutoscalerOf(content.Templates, id) != nil {
		return 0
	}
	if live := r.live(template); live != nil {
		replicas, _, _ := render.Replicas(live)
		template = render.WithReplicas(template, replicas, false)
	}
	target.Overrides = content.Overrides
	manifest, err := render.Render(template, target)
	if err != nil {
		return 0
	}
	replicas, _, _ := unstructured.NestedInt64(manifest.Object, "spec", "replicas")
	return replicas
}

func isService(group, kind string) bool { return group == "" && kind == "Service" }

// selectedBy returns the revision's workloads whose pods a Service selects.
func (r Revision) selectedBy(service *unstructured.Unstructured) (workloads []*unstructured.Unstructured) {
	for _, id := range r.objects(workload.IsKind) {
		if manifest := r.Manifest(id); manifest != nil && workload.SelectedBy(manifest, service) {
			workloads = append(workloads, manifest)
		}
	}
	return workloads
}

// servicesOf returns the revision's Services that select a workload's pods.
func (r Revision) servicesOf(manifest *unstructured.Unstructured) []delta.ID {
	return slices.DeleteFunc(r.objects(isService), func(id delta.ID) bool {
		service := r.Manifest(id)
		return service == nil || !workload.SelectedBy(manifest, service)
	})
}

// dependenciesOf returns the revision's objects that a workload's pods use.
func (r Revision) dependenciesOf(manifest *unstructured.Unstructured) []workload.Reference {
	return slices.DeleteFunc(workload.References(manifest), func(ref workload.Reference) bool { return r.template(r.idOf(ref)) == nil })
}
