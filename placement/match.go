package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Matches tells whether a selector of the placement picks the template.
func Matches(p *v1alpha1.Placement, obj *unstructured.Unstructured) (bool, error) {
	ref := ReferenceOf(obj)
	for _, s := range p.Spec.Resources {
		if s.APIVersion != ref.APIVersion || s.Kind != ref.Kind || s.LabelSelector == nil && s.Name != ref.Name || Withheld(p, s, obj) != "" {
			continue
		}
		if s.LabelSelector == nil {
			return true, nil
		}
		selector, err := metav1.LabelSelectorAsSelector(s.LabelSelector)
		if err != nil {
			return false, fmt.Errorf("cannot read the label selector for %s: %w", s.Kind, err)
		}
		if selector.Matches(labels.Set(obj.GetLabels())) {
			return true, nil
		}
	}
	return false, nil
}

// Withheld says why a selector does not pick an object whatever its name and labels, as the end of
// a sentence that begins with the object. It is empty for an object that the selector can pick.
func Withheld(p *v1alpha1.Placement, s v1alpha1.ResourceSelector, obj *unstructured.Unstructured) string {
	kind, has, wide := obj.GroupVersionKind().GroupKind(), obj.GetLabels(), obj.GetNamespace() == ""
	meant := has[v1alpha1.LabelPlace] == "true"
	const unlabelled = "lacks the label " + v1alpha1.LabelPlace + "=true, which an RBAC object needs to be distributed to clusters"
	switch labelled := p.PlacesLabelledRights(kind); {
	case !wide && obj.GetNamespace() != p.Namespace:
		return "is not in the placement's namespace"
	case has[v1alpha1.LabelHistory] != "" || wide && hubsOwn(obj) || labelled && v1alpha1.ReservedRights(obj.GetName()):
		return "belongs to Kubernetes or to Tripod, and is never distributed to clusters"
	case wide && has[v1alpha1.LabelAggregateToAgent] != "":
		return "would extend the agent's own permissions; apply it directly in the cluster"
	case labelled && s.LabelSelector != nil:
		return "grants cluster-wide permissions, so this placement must select it by name, not by label"
	case labelled && !meant:
		return unlabelled
	case wide && !labelled && !p.MayPlaceClusterWide(kind):
		return "is cluster-scoped, and the placement's author lacked the permission to distribute that kind (RBAC verb \"place\")"
	case kind.Group == v1alpha1.GroupRights && (wide || p.Judged()) && !meant && s.LabelSelector != nil &&
		s.LabelSelector.MatchLabels[v1alpha1.LabelRelease] == "":
		return unlabelled
	}
	return ""
}

// hubsOwn is true for the objects without a namespace that an API server or Tripod makes for itself.
func hubsOwn(obj *unstructured.Unstructured) bool {
	name, has := obj.GetName(), obj.GetLabels()
	return has["kubernetes.io/bootstrapping"] != "" || has["kube-aggregator.kubernetes.io/automanaged"] != "" ||
		strings.HasPrefix(name, "tripod") || strings.HasSuffix(name, "."+v1alpha1.GroupVersion.Group) ||
		obj.GroupVersionKind().Group == v1alpha1.GroupRights && slices.Contains(v1alpha1.RolesOfEveryCluster, name)
}

// ByAge orders the placements of a namespace: of two that select one template, the first has it.
func ByAge(a, b *v1alpha1.Placement) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}
