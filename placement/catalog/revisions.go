package catalog

import (
	"cmp"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
)

// StoredRevision is the Secret of a staged Placement's revision. It stays compressed until it is used.
type StoredRevision struct {
	metav1.ObjectMeta
	content func() *Content
}

// Content is the content of a revision, by object.
type Content struct {
	Templates map[delta.ID]*unstructured.Unstructured
	// Fingerprints are those of render.Fingerprint.
	Fingerprints map[delta.ID]string
	Overrides    []v1alpha1.Override
	// OverridesDigest is that of render.OverridesDigest.
	OverridesDigest string
	// ConfigRevisions is keyed by ExclusionKey.
	ConfigRevisions map[string]int64
}

// ConfigRevision returns the revision that last changed the configuration of a workload's pods, or 0.
func (c *Content) ConfigRevision(id delta.ID) int64 { return c.ConfigRevisions[ExclusionKey(id)] }

func (c *Catalog) watchRevisions() {
	c.revisions = dynamicinformer.NewFilteredDynamicInformer(c.client, corev1.SchemeGroupVersion.WithResource("secrets"), "", 0,
		cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc},
		func(options *metav1.ListOptions) { options.FieldSelector = "type=" + string(revision.SecretType) }).Informer()
	_ = c.revisions.SetTransform(func(in any) (any, error) { // it fails only after the informer has started
		u, ok := in.(*unstructured.Unstructured)
		if !ok {
			return in, nil
		}
		secret := &corev1.Secret{}
		err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, secret)
		if strings.HasPrefix(secret.Name, revision.AdmittedPrefix) {
			return c.decodeAdmitted(secret), err
		}
		return &StoredRevision{secret.ObjectMeta, sync.OnceValue(func() *Content { return c.decode(secret) })}, err
	})
	c.notify(c.revisions)
	c.own = append(c.own, c.revisions)
}

func (c *Catalog) decode(secret *corev1.Secret) *Content {
	stored, err := revision.Decode(secret)
	if err != nil {
		c.config.Log.Error("cannot read a revision of a staged Placement", "error", err)
		return nil
	}
	content := &Content{
		Templates: map[delta.ID]*unstructured.Unstructured{}, Fingerprints: map[delta.ID]string{},
		Overrides: stored.Overrides, OverridesDigest: render.OverridesDigest(stored.Overrides), ConfigRevisions: stored.ConfigRevisions,
	}
	for _, template := range stored.Templates {
		id := IDOf(placement.ReferenceOf(template))
		content.Templates[id], content.Fingerprints[id] = template, render.Fingerprint(template)
	}
	return content
}

// RevisionsIn returns the stored revisions of a namespace's Placements, in no order.
func (c *Catalog) RevisionsIn(namespace string) []*StoredRevision {
	return indexed[*StoredRevision](c.revisions, cache.NamespaceIndex, namespace)
}

// Content returns nil if r is nil, or if the catalog does not have the revision.
func (c *Catalog) Content(namespace string, r *v1alpha1.PlacementRevision) *Content {
	if r == nil {
		return nil
	}
	if stored := named[*StoredRevision](c.revisions, namespace+"/"+revision.SecretName(r.Digest)); stored != nil {
		return stored.content()
	}
	return nil
}

// ExclusionKey returns an object's key in status.release.excluded.
func ExclusionKey(id delta.ID) string {
	return strings.TrimSuffix(id.Kind+"."+id.Group, ".") + "/" + id.Name
}

// ContentFor returns the content that decides about an object under a revision. That is the object's baseline if the
// revision excludes the object. The result is nil if the catalog does not have the content.
func (c *Catalog) ContentFor(s *v1alpha1.ReleaseStatus, number int64, id delta.ID) *Content {
	if number == 0 {
		return nil
	}
	return c.Content(id.Namespace, s.Revision(max(number, s.Excluded[ExclusionKey(id)]+1)))
}

// AssignedContent is ContentFor under a cluster's assignment. The candidate supplies the objects that pods may need and
// that the base lacks. Retained revisions supply the objects that old pods still need.
func (c *Catalog) AssignedContent(s *v1alpha1.ReleaseStatus, cluster string, id delta.ID) *Content {
	if retained := c.RetainedBy(s, cluster, id); retained != nil {
		return c.ContentFor(s, retained.Revision, id)
	}
	content := c.baseOrCandidate(s, cluster, id)
	if content != nil && content.Templates[id] != nil && id.Group == "" && id.Kind == "Service" {
		return cmp.Or(c.formerService(s, cluster, id, content.Templates[id]), content)
	}
	return content
}

func (c *Catalog) baseOrCandidate(s *v1alpha1.ReleaseStatus, cluster string, id delta.ID) *Content {
	base, candidate := c.ContentFor(s, s.AssignedTo(cluster), id), s.CandidateIn(cluster)
	if base != nil && base.Templates[id] == nil && candidate != nil && workload.IsDependencyKind(id.Group, id.Kind) {
		return c.ContentFor(s, candidate.Revision, id)
	}
	return base
}

// IsHook reports whether a template is a hook of Helm or Argo CD.
func IsHook(template *unstructured.Unstructured) bool {
	annotations := template.GetAnnotations()
	return annotations["helm.sh/hook"] != "" || annotations["argocd.argoproj.io/hook"] != ""
}

// IsHookJob reports whether a template is a hook that runs once, such as a migration.
func IsHookJob(template *unstructured.Unstructured) bool {
	kind := template.GroupVersionKind().GroupKind().String()
	return (kind == "Job.batch" || kind == "Pod") && IsHook(template)
}

// Omits reports whether an entry is staged, and the cluster's revision is known not to contain its template. A hook's
// Job that has already run does not stand in for a newer Job of the same name.
func (c *Catalog) Omits(p *v1alpha1.Placement, entry v1alpha1.PlacedTemplate, cluster string) bool {
	if entry.StagedVersion == 0 {
		return false
	}
	status, id := p.Status.Release, IDOf(entry.TemplateReference)
	content := c.AssignedContent(status, cluster, id)
	if content == nil {
		return false
	}
	template := content.Templates[id]
	return template == nil || template.GetUID() != entry.UID && status.AssignedTo(cluster) <= status.StableRevision && IsHookJob(template)
}

// Released returns what a staged entry is rendered from in a cluster: the Placement with the overrides of the
// cluster's revision, and that revision's template with the current replica count or bounds. The template is nil if the
// revision is not loaded or omits it.
func (c *Catalog) Released(p *v1alpha1.Placement, entry v1alpha1.PlacedTemplate, cluster string) (*v1alpha1.Placement, *unstructured.Unstructured) {
	content := c.AssignedContent(p.Status.Release, cluster, IDOf(entry.TemplateReference))
	if content == nil {
		return p, nil
	}
	released, template := *p, content.Templates[IDOf(entry.TemplateReference)]
	released.Spec.Overrides = content.Overrides
	if template == nil {
		return &released, nil
	}
	if entry.Scaled {
		template = render.WithReplicas(template, entry.Replicas, entry.ReplicasDefaulted)
	}
	return &released, workload.WithBounds(template, entry.Bounds)
}
