package imagecontroller

import (
	"context"
	"errors"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/podsecurity"
	"tripod.dev/tripod/placement/render"
)

// recordAdmitted stores what a Placement deploys now. It contacts no cluster, so a slow registry cannot delay it.
func (c *controller) recordAdmitted(ctx context.Context, key types.NamespacedName) error {
	p := c.Catalog.Placement(key)
	if p == nil || p.DeletionTimestamp != nil {
		return nil
	}
	inv := collect(c.Catalog, p)
	stored := inv.admitted
	exists := stored.ResourceVersion != ""
	switch {
	case len(inv.gate.Policies) == 0 && exists:
		return client.IgnoreNotFound(c.Client.Delete(ctx, &corev1.Secret{ObjectMeta: stored.ObjectMeta}))
	case len(inv.gate.Policies) == 0:
		return nil
	case !exists && predates(p, inv.gate.Policies):
		inv.gate = images.Gate{} // The clusters have received these images while no policy applied.
	}
	next := revision.Admitted{Images: inv.admittedImages(), Objects: inv.admittedObjects(c.Catalog.Namespace(p.Namespace))}
	if exists && equality.Semantic.DeepEqual(stored.Admitted, next) {
		return nil
	}
	secret, err := revision.EncodeAdmitted(p, next)
	if errors.Is(err, revision.ErrTooLarge) { // Outdated versions must not stay, because clusters would be rolled back to them.
		c.Events.Event(p, corev1.EventTypeWarning, reasonAdmittedVersionsTooLarge,
			"the workloads are too large to store, so they cannot scale or move while a new image is unapproved. Split the Placement")
		secret, err = revision.EncodeAdmitted(p, revision.Admitted{Images: next.Images})
	}
	if err != nil {
		return err
	}
	if !exists {
		return c.Client.Create(ctx, secret)
	}
	secret.ResourceVersion = stored.ResourceVersion
	return c.Client.Update(ctx, secret)
}

// predates reports whether a Placement was never checked, and has not changed since before its policies were written.
// Decisions and resource versions both count revisions of the hub's store.
func predates(p *v1alpha1.Placement, policies images.Policies) bool {
	s := &p.Status
	return len(s.Images) == 0 && s.Basis != nil && s.Basis.Generation == p.Generation &&
		!slices.ContainsFunc(policies, func(policy *v1alpha1.ImagePolicy) bool { return catalog.Revision(policy) < s.Revision })
}

func (inv *inventory) admittedImages() map[string]string {
	references := map[string]string{}
	if inv.incomplete {
		maps.Copy(references, inv.admitted.Images)
	}
	for _, img := range inv.images {
		if deployed, err := inv.gate.Resolve(img.reference); err == nil && img.need == current {
			references[img.reference] = deployed
		}
	}
	return references
}

func (inv *inventory) admittedObjects(namespace *corev1.Namespace) map[string][]revision.AdmittedVersion {
	objects := map[string][]revision.AdmittedVersion{}
	if inv.incomplete {
		maps.Copy(objects, inv.admitted.Objects)
	}
	for id, template := range inv.live.Templates {
		key := catalog.ExclusionKey(id)
		switch selected, _ := placement.Matches(inv.p, template); {
		case id.Namespace == "" || !mayHaveImages(id): // The readers of a namespace's Secrets may not read cluster-scoped objects.
		case selected:
			objects[key] = inv.admittedVersions(template, namespace)
		default: // Admission has not checked the changes of a template that is not selected.
			objects[key] = inv.admitted.Objects[key]
		}
		if len(objects[key]) == 0 {
			delete(objects, key)
		}
	}
	return objects
}

// admittedVersions gives each target the live version of a template if the target may receive it, and otherwise its previous version.
func (inv *inventory) admittedVersions(template *unstructured.Unstructured, namespace *corev1.Namespace) (versions []revision.AdmittedVersion) {
	live, rendered := inv.liveVersion(template), map[string]*unstructured.Unstructured{}
	for _, cluster := range inv.targets {
		key := overridesKey(inv.p.Spec.Overrides, cluster)
		if _, known := rendered[key]; !known {
			target := inv.targetOf(cluster)
			target.Admit, target.PinImages = podsecurity.For(inv.p, namespace), inv.gate.Pin
			rendered[key], _ = render.Render(template, target) // The Placement's status reports the error.
		}
		version := live
		if manifest := rendered[key]; manifest == nil {
			version = inv.admitted.VersionFor(template, cluster.Name)
		} else if len(images.Fields(manifest.Object)) == 0 {
			version = nil
		}
		if version == nil {
			continue
		}
		i := slices.IndexFunc(versions, func(v revision.AdmittedVersion) bool { return v.Template == version.Template })
		if i < 0 {
			i, versions = len(versions), append(versions, revision.AdmittedVersion{Template: version.Template, Overrides: version.Overrides})
		}
		versions[i].Clusters = append(versions[i].Clusters, cluster.Name)
	}
	return versions
}

// liveVersion prefers an equivalent stored version, so that a new status or replica count causes no write.
func (inv *inventory) liveVersion(template *unstructured.Unstructured) *revision.AdmittedVersion {
	for _, v := range inv.admitted.Objects[catalog.ExclusionKey(catalog.IDOf(placement.ReferenceOf(template)))] {
		if render.Fingerprint(v.Template) == render.Fingerprint(template) && render.OverridesDigest(v.Overrides) == render.OverridesDigest(inv.p.Spec.Overrides) {
			return &v
		}
	}
	return &revision.AdmittedVersion{Template: render.Storable(template), Overrides: inv.p.Spec.Overrides}
}
