package applier

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// allowKind gives the agent the rights to the objects of a CRD that it has placed, until the CRD
// goes. The feature that lets the agent place CRDs lets it write any role already.
func (p *placing) allowKind(ctx context.Context, crd *unstructured.Unstructured) error {
	plural, group, _ := strings.Cut(p.id.name, ".")
	if p.id.group != "apiextensions.k8s.io" {
		return nil
	}
	role := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": v1alpha1.GroupRights + "/v1", "kind": "ClusterRole",
		"rules": []any{map[string]any{"apiGroups": []any{group}, "resources": []any{plural}, "verbs": []any{"create", "patch", "delete"}}},
	}}
	role.SetName("tripod-agent-kind:" + p.id.name)
	role.SetLabels(map[string]string{v1alpha1.LabelAggregateToAgent: "true", "app.kubernetes.io/name": "tripod-agent"})
	role.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: crd.GetAPIVersion(), Kind: crd.GetKind(), Name: crd.GetName(), UID: crd.GetUID()}})
	if _, err := p.cluster.apply(ctx, role, false); err != nil {
		return fmt.Errorf("cannot grant the agent permissions on %s: %w", p.id.name, err)
	}
	return nil
}
