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

// markClusterWide writes v1alpha1.AnnotationClusterWide, for which Validate then asks the rights. A
// kind that is not served yet may turn out to have no namespace, and is named for a person who may
// place all of its group.
func markClusterWide(ctx context.Context, j *judgement, object *unstructured.Unstructured) error {
	unstructured.RemoveNestedField(object.Object, "metadata", "annotations", v1alpha1.AnnotationClusterWide)
	p, _ := decode[v1alpha1.Placement](object)
	if p == nil {
		return nil // the schema refuses it, in better words
	}
	kinds := sets.New[string]()
	for _, selector := range p.Spec.Resources {
		kind := schema.FromAPIVersionAndKind(selector.APIVersion, selector.Kind)
		resource, served, err := j.rules.resourceOf(kind)
		if err != nil {
			return err
		}
		wide := resource.ClusterWide || !served && j.may(ctx, right{Verb: v1alpha1.VerbPlace, Group: kind.Group, Resource: rbacv1.ResourceAll})
		if wide && !p.PlacesLabelledRights(kind.GroupKind()) {
			kinds.Insert(kind.GroupKind().String())
		}
	}
	if len(kinds) > 0 {
		object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{v1alpha1.AnnotationClusterWide: strings.Join(sets.List(kinds), ",")}))
	}
	return nil
}

// needPlace asks for the verb of a selected template that is in no namespace.
func needPlace(ctx context.Context, j *judgement, p *v1alpha1.Placement, template right) {
	if template.Namespace == "" {
		template.Verb, j.strict = v1alpha1.VerbPlace, true
		j.need(ctx, template, fmt.Sprintf("writing what placement %s/%s gives to whole clusters", p.Namespace, p.Name))
	}
}

// judgePrivileged takes a privileged container where the namespace's label allows one, or from a
// person who could set that label.
func judgePrivileged(ctx context.Context, j *judgement, a admission.Attributes, o admission.ObjectInterfaces) error {
	toLabel := right{Verb: "patch", Resource: namespaces.Resource, Namespace: a.GetNamespace(), Name: a.GetNamespace()}
	if a.GetObject() == nil || a.GetSubresource() != "" || !podsecurity.BuiltIn(a.GetKind().GroupKind()) || j.may(ctx, toLabel) {
		return nil
	}
	template, err := inVersion(a.GetObject(), a.GetKind(), o)
	if err != nil {
		return err
	}
	refusal := podsecurity.Check(nil, template)
	if refusal == nil {
		return nil
	}
	namespace, err := j.rules.namespace(ctx, a.GetNamespace())
	if err == nil && namespace.Labels[psa.EnforceLevelLabel] != string(psa.LevelPrivileged) {
		j.strict = true
		j.refuse(refusal.Error())
	}
	return err
}
