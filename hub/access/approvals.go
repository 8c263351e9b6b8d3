package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement/render"
)

// requiredApprovals returns 0 for a namespace that requires no approvals.
func (r *Rules) requiredApprovals(ctx context.Context, name string) (int32, error) {
	namespace, err := r.namespace(ctx, name)
	return releaseorder.RequiredApprovals(namespace), err
}

// checkRequiredApprovals covers the writes that reach clusters without a release. The placement controller holds back
// all other changes. A review does not call it, because stored objects keep working.
func checkRequiredApprovals(ctx context.Context, c *check, a admission.Attributes, o admission.ObjectInterfaces) error {
	if a.GetResource() == namespaces {
		checkApprovalSetting(ctx, c, a)
		return nil
	}
	switch {
	case a.GetObject() == nil:
		return nil
	case a.GetResource() == tripod("recoveryplans") && a.GetSubresource() == "":
		return decoded(checkPlanJobs)(ctx, c, a.GetOldObject(), a.GetObject())
	case !v1alpha1.NeverPlaced(a.GetKind().GroupKind()):
		return checkUnstagedTemplate(ctx, c, a, o)
	case a.GetNamespace() == "":
		return nil
	}
	if required, err := c.rules.requiredApprovals(ctx, a.GetNamespace()); required == 0 {
		return err
	}
	if a.GetSubresource() != "" {
		c.strict = true // checkDecision protects the statuses, which assign the revisions.
	} else if rule := codeRules[a.GetResource().Resource]; rule != nil {
		return rule(ctx, c, a.GetOldObject(), a.GetObject())
	}
	return nil
}

// checkApprovalSetting protects a namespace's annotation. Deleting the namespace would remove it too.
func checkApprovalSetting(ctx context.Context, c *check, a admission.Attributes) {
	const key = v1alpha1.AnnotationRequiredApprovals
	setting := func(object runtime.Object) (value string, set bool) {
		if namespace, ok := object.(metav1.Object); ok {
			value, set = namespace.GetAnnotations()[key]
		}
		return value, set
	}
	old, had := setting(a.GetOldObject())
	next, has := setting(a.GetObject())
	if had == has && old == next {
		return
	}
	c.strict = true
	c.require(ctx, onTripod(v1alpha1.VerbMandate, "releaseorders", "", ""), "setting or removing the annotation "+key)
	switch _, valid := releaseorder.ParseRequiredApprovals(next); {
	case !has:
	case !valid:
		c.refuse(fmt.Sprintf("the annotation %s must be a number from 1 to %d. To require no approvals, remove it", key, releaseorder.MaxApprovals))
	case c.rules.cfg.SupportsApprovals != nil && !c.rules.cfg.SupportsApprovals():
		c.refuse("approvals cannot be required until every hub member can enforce them. `tripodctl hub members` shows their versions")
	case !c.rules.cfg.Server.Enforced():
		c.refuse("approvals cannot be required while the access rules only warn. Run `tripodctl access enforce` first")
	case !had && len(c.refusals) == 0:
		for _, p := range c.rules.cfg.Catalog.PlacementsIn(a.GetName()) {
			if p.Spec.Release == nil {
				c.warn(fmt.Sprintf("Placement %s is not staged, so changing its objects now requires break-glass. "+
					"To release changes with approvals, set its spec.release to {trigger: Manual, pods: {}}", p.Name))
			}
		}
	}
}

// deploysAtOnce reports whether the controller may deploy a placement's live templates. It may not have seen a
// spec.release that was added later, until it reports the condition Released.
func deploysAtOnce(p *v1alpha1.Placement) bool {
	return p.Spec.Release == nil || p.Generation > 1 && meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReleased) == nil
}

// unstagedObjects returns the objects that a placement's decision renders from their live templates.
func unstagedObjects(c *check, p *v1alpha1.Placement) []v1alpha1.PlacedTemplate {
	return slices.DeleteFunc(c.rules.cfg.Placed(p), func(entry v1alpha1.PlacedTemplate) bool { return entry.StagedVersion != 0 })
}

// checkUnstagedTemplate requires break-glass for a change that a placement would deploy at once. Scaling is no such change.
func checkUnstagedTemplate(ctx context.Context, c *check, a admission.Attributes, o admission.ObjectInterfaces) error {
	for _, p := range c.rules.cfg.Catalog.PlacementsIn(a.GetNamespace()) {
		required, err := c.rules.requiredApprovals(ctx, p.Namespace)
		if err != nil {
			return err
		}
		if required == 0 {
			continue
		}
		reaches, err := reachesClustersAtOnce(c, p, a, o)
		if err != nil {
			return err
		}
		if !reaches {
			continue
		}
		before, err1 := inVersion(a.GetOldObject(), a.GetKind(), o)
		after, err2 := inVersion(a.GetObject(), a.GetKind(), o)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		if revision.SkipsReleases(before) { // Only an approved release or a break-glass can have exempted this Secret.
			continue
		}
		if before == nil || render.Fingerprint(before) != render.Fingerprint(after) || !maps.Equal(before.GetLabels(), after.GetLabels()) {
			c.requireBreakGlass(ctx, p.Namespace, fmt.Sprintf("writing %s %s, which Placement %s deploys without a release", a.GetKind().Kind, after.GetName(), p.Name))
		}
	}
	return nil
}

func reachesClustersAtOnce(c *check, p *v1alpha1.Placement, a admission.Attributes, o admission.ObjectInterfaces) (bool, error) {
	if slices.ContainsFunc(unstagedObjects(c, p), func(entry v1alpha1.PlacedTemplate) bool {
		return entry.Name == a.GetName() && entry.GroupVersionKind().GroupKind() == a.GetKind().GroupKind()
	}) {
		return true, nil
	}
	if !deploysAtOnce(p) && a.GetNamespace() != "" { // Revisions cannot hold cluster-scoped objects.
		return false, nil
	}
	for kind := range versionsSelected(p, a) {
		template, err := inVersion(a.GetObject(), a.GetKind(), o)
		if err != nil {
			return false, err
		}
		template = template.DeepCopy() // A custom resource shares its content with the request.
		if template.SetGroupVersionKind(kind); selects(p, template) {
			return true, nil
		}
	}
	return false, nil
}

// checkUnstagedPlacement requires break-glass for a change of a placement that alters objects without a release.
func checkUnstagedPlacement(ctx context.Context, c *check, before, after *v1alpha1.Placement) error {
	var action string
	switch {
	case after.Spec.Release == nil && (before == nil || before.Spec.Release != nil):
		action = "writing Placement " + after.Name + " without spec.release"
	case addsClusterScoped(before, after):
		action = "selecting cluster-scoped objects in Placement " + after.Name + ", which a release cannot hold back"
	case before == nil:
	case deploysAtOnce(before) && (!reflect.DeepEqual(before.Spec.Overrides, after.Spec.Overrides) ||
		slices.ContainsFunc(after.Spec.Resources, func(next v1alpha1.ResourceSelector) bool { return !hasSelector(before, next) })):
		action = "changing spec.resources or spec.overrides of Placement " + after.Name + ", which is not staged yet"
	default:
		var changed []string
		for _, entry := range unstagedObjects(c, before) {
			if !reflect.DeepEqual(overridesOf(before.Spec.Overrides, entry.TemplateReference), overridesOf(after.Spec.Overrides, entry.TemplateReference)) {
				changed = append(changed, entry.Kind+" "+entry.Name)
			}
		}
		if len(changed) > 0 {
			action = fmt.Sprintf("changing the overrides of %.200s, which Placement %s deploys without a release", strings.Join(changed, ", "), after.Name)
		}
	}
	if action != "" {
		c.requireBreakGlass(ctx, after.Namespace, action)
	}
	return nil
}

func hasSelector(p *v1alpha1.Placement, selector v1alpha1.ResourceSelector) bool {
	return slices.ContainsFunc(p.Spec.Resources, func(s v1alpha1.ResourceSelector) bool { return reflect.DeepEqual(s, selector) })
}

// addsClusterScoped reports whether a placement may deploy cluster-scoped objects that it could not deploy before.
func addsClusterScoped(before, after *v1alpha1.Placement) bool {
	return slices.ContainsFunc(after.Spec.Resources, func(selector v1alpha1.ResourceSelector) bool {
		kind := schema.FromAPIVersionAndKind(selector.APIVersion, selector.Kind).GroupKind()
		return after.MayPlaceClusterWide(kind) && (before == nil || !before.MayPlaceClusterWide(kind) || !hasSelector(before, selector))
	})
}

// overridesOf reduces overrides to the patches of one object.
func overridesOf(all []v1alpha1.Override, object v1alpha1.TemplateReference) (overrides []v1alpha1.Override) {
	for _, override := range all {
		reduced := v1alpha1.Override{Clusters: override.Clusters}
		for _, patch := range override.Patches {
			if patch.Kind == object.Kind && (patch.Name == "" || patch.Name == object.Name) {
				reduced.Patches = append(reduced.Patches, patch)
			}
		}
		if len(reduced.Patches) > 0 {
			overrides = append(overrides, reduced)
		}
	}
	return overrides
}
