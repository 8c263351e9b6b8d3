package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/podsecurity"
	"tripod.dev/tripod/placement/render"
)

// checkTemplate checks the write of an object that a placement selects, before or after the write, as a
// write in that placement's clusters.
func checkTemplate(ctx context.Context, c *check, a admission.Attributes, o admission.ObjectInterfaces) error {
	for _, p := range c.rules.cfg.Catalog.PlacementsIn(a.GetNamespace()) {
		if a.GetSubresource() == "scale" {
			if err := checkScale(ctx, c, p, a); err != nil {
				return err
			}
			continue
		}
		for kind := range versionsSelected(p, a) {
			if _, served, err := c.rules.resourceOf(kind); err == nil && !served {
				continue
			}
			before, err1 := inVersion(a.GetOldObject(), kind, o)
			after, err2 := inVersion(a.GetObject(), kind, o)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			if err := checkChange(ctx, c, p, a.GetResource(), before, after); err != nil {
				return err
			}
		}
	}
	return checkPrivileged(ctx, c, a, o)
}

func checkChange(ctx context.Context, c *check, p *v1alpha1.Placement, resource schema.GroupVersionResource, before, after *unstructured.Unstructured) error {
	was, is := selects(p, before), selects(p, after)
	if !was && !is || p.PlacesLabelledRights(cmp.Or(after, before).GroupVersionKind().GroupKind()) {
		return nil
	}
	object := permission{Group: resource.Group, Resource: resource.Resource, Namespace: cmp.Or(after, before).GetNamespace(),
		Name: cmp.Or(after, before).GetName()}
	requirePlaceVerb(ctx, c, p, object)
	requireDestinations(ctx, c, p)
	if was != is { // a label alone creates or deletes the object in the clusters
		object.Verb = map[bool]string{true: "create", false: "delete"}[is]
		c.require(ctx, object, "changing whether placement "+p.Name+" selects this object")
	}
	if !is || after.GetDeletionTimestamp() != nil {
		return nil
	}
	return checkManifests(ctx, c, p, after)
}

// checkScale checks a scale request, which has only the template's name.
func checkScale(ctx context.Context, c *check, p *v1alpha1.Placement, a admission.Attributes) error {
	for _, selector := range p.Spec.Resources {
		ref := v1alpha1.TemplateReference{APIVersion: selector.APIVersion, Kind: selector.Kind, Namespace: a.GetNamespace(), Name: a.GetName()}
		resource, _, err := c.rules.resourceOf(ref.GroupVersionKind())
		if err != nil {
			return err
		}
		if resource.GroupResource() == a.GetResource().GroupResource() && c.rules.cfg.Places(p, ref) {
			requirePlaceVerb(ctx, c, p, permission{Group: resource.Group, Resource: resource.Resource, Namespace: ref.Namespace, Name: ref.Name})
			requireDestinations(ctx, c, p)
		}
	}
	return nil
}

func requireDestinations(ctx context.Context, c *check, p *v1alpha1.Placement) {
	if c.may(ctx, toUse("", p.Namespace)) {
		return
	}
	for _, cluster := range destinations(c, p) {
		c.require(ctx, toUse(cluster.Name, p.Namespace), fmt.Sprintf("writing an object that placement %s distributes to cluster %s", p.Name, cluster.Name))
	}
}

// checkManifests checks a template as each cluster receives it. A template that cannot be rendered goes
// nowhere, and the placement's status reports it.
func checkManifests(ctx context.Context, c *check, p *v1alpha1.Placement, template *unstructured.Unstructured) error {
	namespace, err := c.rules.namespace(ctx, p.Namespace)
	if err != nil {
		return err
	}
	seen := []*unstructured.Unstructured{}
	for _, cluster := range destinations(c, p) {
		if p.Judged() { // the cluster's agent rejects it, and the other clusters continue
			c.addObstacle(c.rules.notLent(cluster.Name, namespace))
		} else {
			c.refuse(c.rules.notLent(cluster.Name, namespace))
		}
		if len(p.Spec.Overrides) == 0 && len(seen) > 0 {
			continue
		}
		manifest, err := render.Render(template, render.TargetOf(p, cluster))
		if err != nil || slices.ContainsFunc(seen, func(other *unstructured.Unstructured) bool { return reflect.DeepEqual(other, manifest) }) {
			continue
		}
		seen = append(seen, manifest)
		if err := cmp.Or(podsecurity.CheckPlaced(p, namespace.Labels, manifest), validateByPolicies(ctx, c, p, manifest)); err != nil {
			c.refuse(fmt.Sprintf("placement %s may not deploy to cluster %s: %v", p.Name, cluster.Name, err))
		}
	}
	return checkRoleIsUnambiguous(ctx, c, template)
}

// validateByPolicies submits an overridden manifest to the hub's policies and webhooks, as a dry-run creation by
// the user. They see the template itself when it is written.
func validateByPolicies(ctx context.Context, c *check, p *v1alpha1.Placement, manifest *unstructured.Unstructured) error {
	if !p.Overrides(manifest.GetKind()) {
		return nil
	}
	return submitToPolicies(ctx, c, manifest)
}

func submitToPolicies(ctx context.Context, c *check, manifest *unstructured.Unstructured) error {
	kind := manifest.GroupVersionKind()
	resource, _, err := c.rules.resourceOf(kind)
	if err != nil {
		return err
	}
	options := &metav1.CreateOptions{TypeMeta: metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "CreateOptions"}, DryRun: []string{metav1.DryRunAll}}
	return c.rules.cfg.Server.ValidateByPolicies(ctx,
		admission.NewAttributesRecord(manifest, nil, kind, manifest.GetNamespace(), manifest.GetName(), resource.GroupVersionResource,
			"", admission.Create, options, true, c.user))
}

// versionsSelected returns the versions of a request's kind in which a placement may select its object.
func versionsSelected(p *v1alpha1.Placement, a admission.Attributes) sets.Set[schema.GroupVersionKind] {
	versions := sets.New[schema.GroupVersionKind]()
	for _, selector := range p.Spec.Resources {
		kind := schema.FromAPIVersionAndKind(selector.APIVersion, selector.Kind)
		// The deletion of a collection names none of its objects.
		if kind.GroupKind() == a.GetKind().GroupKind() && (selector.Name == "" || a.GetName() == "" || selector.Name == a.GetName()) {
			versions.Insert(kind)
		}
	}
	return versions
}

// inVersion converts an admitted object to the version that a placement reads. It returns nil for no
// object.
func inVersion(object runtime.Object, kind schema.GroupVersionKind, o admission.ObjectInterfaces) (*unstructured.Unstructured, error) {
	if object == nil {
		return nil, nil
	}
	versioned, err := admission.ConvertToGVK(object, kind, o)
	if err != nil {
		return nil, fmt.Errorf("cannot convert to %s: %w", kind, err)
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(versioned)
	return &unstructured.Unstructured{Object: content}, err
}
