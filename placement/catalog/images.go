package catalog

import (
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/render"
)

// AdmittedRecord is the Secret that stores what the ImagePolicies have admitted for a Placement.
type AdmittedRecord struct {
	metav1.ObjectMeta
	revision.Admitted
}

func (c *Catalog) decodeAdmitted(secret *corev1.Secret) *AdmittedRecord {
	admitted, err := revision.DecodeAdmitted(secret)
	if err != nil {
		c.config.Log.Error("cannot read the admitted versions of a Placement", "error", err)
	}
	return &AdmittedRecord{secret.ObjectMeta, admitted}
}

// AdmittedRecord returns an empty record without a resource version if the Placement has none.
func (c *Catalog) AdmittedRecord(p *v1alpha1.Placement) *AdmittedRecord {
	if record := named[*AdmittedRecord](c.revisions, p.Namespace+"/"+revision.AdmittedPrefix+string(p.UID)); record != nil {
		return record
	}
	return &AdmittedRecord{}
}

// OwnersOf returns the record's Placement, unless it was deleted.
func (c *Catalog) OwnersOf(r *AdmittedRecord) []*v1alpha1.Placement {
	return slices.DeleteFunc(c.PlacementsIn(r.Namespace), func(p *v1alpha1.Placement) bool { return r.Name != revision.AdmittedPrefix+string(p.UID) })
}

// ImageGate returns the gate that decides which images a Placement may deploy.
func (c *Catalog) ImageGate(p *v1alpha1.Placement) images.Gate {
	gate := images.Gate{Policies: images.PoliciesFor(list[*v1alpha1.ImagePolicy](c.images), p.Namespace), Status: p.Status.Images}
	if len(gate.Policies) > 0 {
		gate.Admitted = c.AdmittedRecord(p).Images
	}
	return gate
}

// VersionFor returns a cluster's last admitted version of a template, or nil. A new cluster gets that of another cluster.
func (r *AdmittedRecord) VersionFor(template *unstructured.Unstructured, cluster string) *revision.AdmittedVersion {
	versions := r.Objects[ExclusionKey(IDOf(placement.ReferenceOf(template)))]
	if len(versions) == 0 || versions[0].Template.GetUID() != template.GetUID() {
		return nil
	}
	return &versions[max(0, slices.IndexFunc(versions, func(v revision.AdmittedVersion) bool { return slices.Contains(v.Clusters, cluster) }))]
}

// Render is render.Render, but substitutes the last admitted version, at the template's replica count, if target.PinImages
// withholds the template. It then changes the target's overrides and content digest, so that a cluster's report does not
// count as one about the template.
func (r *AdmittedRecord) Render(template *unstructured.Unstructured, target *render.Target) (*unstructured.Unstructured, error) {
	manifest, err := render.Render(template, *target)
	if !errors.Is(err, images.ErrWithheld) {
		return manifest, err
	}
	version := r.VersionFor(template, target.Cluster.Name)
	if version == nil {
		return nil, err
	}
	previous := version.Template
	if replicas, scaled, defaulted := render.Replicas(template); scaled {
		previous = render.WithReplicas(previous, replicas, defaulted)
	}
	target.Overrides = version.Overrides
	if target.Content != 0 {
		target.Content = ^target.Content
	}
	return render.Render(previous, *target)
}
