package access

import (
	"context"
	"fmt"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	psa "k8s.io/pod-security-admission/api"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/podsecurity"
)

// markClusterWide writes v1alpha1.AnnotationClusterWide, for which Validate then requires the permissions.
// A kind that is not served yet may turn out to be cluster-scoped, so it is listed if the user may place
// its whole group.
func markClusterWide(ctx context.Context, c *check, object *unstructured.Unstructured) error {
	unstructured.RemoveNestedField(object.Object, "metadata", "annotations", v1alpha1.AnnotationClusterWide)
	p, _ := decode[v1alpha1.Placement](object)
	if p == nil {
		return nil // the schema rejects it with a better message
	}
	kinds := sets.New[string]()
	for _, selector := range p.Spec.Resources {
		kind := schema.FromAPIVersionAndKind(selector.APIVersion, selector.Kind)
		resource, served, err := c.rules.resourceOf(kind)
		if err != nil {
			return err
		}
		wide := resource.ClusterWide || !served && c.may(ctx, permission{Verb: v1alpha1.VerbPlace, Group: kind.Group, Resource: rbacv1.ResourceAll})
		if wide && !p.PlacesLabelledRights(kind.GroupKind()) {
			kinds.Insert(kind.GroupKind().String())
		}
	}
	if len(kinds) > 0 {
		object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{v1alpha1.AnnotationClusterWide: strings.Join(sets.List(kinds), ",")}))
	}
	return nil
}

// requirePlaceVerb requires the verb place for a selected cluster-scoped template.
func requirePlaceVerb(ctx context.Context, c *check, p *v1alpha1.Placement, template permission) {
	if template.Namespace == "" {
		template.Verb, c.strict = v1alpha1.VerbPlace, true
		c.require(ctx, template, fmt.Sprintf("writing a cluster-scoped object that placement %s/%s distributes", p.Namespace, p.Name))
	}
}

// checkPrivileged admits a privileged container if the namespace's label allows it, or if the user could
// set that label.
func checkPrivileged(ctx context.Context, c *check, a admission.Attributes, o admission.ObjectInterfaces) error {
	if a.GetObject() == nil || a.GetSubresource() != "" || !podsecurity.BuiltIn(a.GetKind().GroupKind()) || c.may(ctx, toLabel(a.GetNamespace())) {
		return nil
	}
	template, err := inVersion(a.GetObject(), a.GetKind(), o)
	if err != nil {
		return err
	}
	return refusePrivileged(ctx, c, a.GetNamespace(), template)
}

func toLabel(namespace string) permission {
	return permission{Verb: "patch", Resource: namespaces.Resource, Namespace: namespace, Name: namespace}
}

func refusePrivileged(ctx context.Context, c *check, namespaceName string, template *unstructured.Unstructured) error {
	refusal := podsecurity.Check(nil, template)
	if refusal == nil {
		return nil
	}
	namespace, err := c.rules.namespace(ctx, namespaceName)
	if err == nil && namespace.Labels[psa.EnforceLevelLabel] != string(psa.LevelPrivileged) {
		c.strict = true
		c.refuse(refusal.Error())
	}
	return err
}
