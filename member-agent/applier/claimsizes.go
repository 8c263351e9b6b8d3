package applier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
)

// updateWithClaims updates an object, and then expands the claims of a StatefulSet whose claim templates have grown.
func (p *placing) updateWithClaims(ctx context.Context, live *unstructured.Unstructured, facts *ownership.Facts) (*unstructured.Unstructured, error) {
	claims := keepClaimTemplateSizes(p.wanted, live)
	updated, err := p.update(ctx, live, facts)
	if err != nil {
		return updated, err
	}
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		err = errors.Join(err, p.cluster.expandClaim(ctx, live.GetNamespace(), name, claims[name]))
	}
	return updated, err
}

// keepClaimTemplateSizes gives a wanted StatefulSet the live sizes of its claim templates, because Kubernetes does not let them
// change. It returns the claims that must grow instead, with their sizes. The difference between the templates remains, so a
// claim that is created later grows too.
func keepClaimTemplateSizes(wanted, live *unstructured.Unstructured) map[string]resource.Quantity {
	field, _, _ := unstructured.NestedFieldNoCopy(wanted.Object, "spec", "volumeClaimTemplates")
	templates, _ := field.([]any)
	var set appsv1.StatefulSet
	if len(templates) == 0 || live.GroupVersionKind() != appsv1.SchemeGroupVersion.WithKind("StatefulSet") ||
		runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, &set) != nil || len(set.Spec.VolumeClaimTemplates) != len(templates) {
		return nil
	}
	claims, first := map[string]resource.Quantity{}, ptr.Deref(set.Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start
	for i, existing := range set.Spec.VolumeClaimTemplates {
		template, _ := templates[i].(map[string]any)
		path, current := []string{"spec", "resources", "requests", "storage"}, existing.Spec.Resources.Requests.Storage()
		text, _, _ := unstructured.NestedString(template, path...)
		size, err := resource.ParseQuantity(text)
		if err != nil || size.Cmp(*current) == 0 {
			continue
		}
		_ = unstructured.SetNestedField(template, current.String(), path...) // The path exists.
		if size.Cmp(*current) > 0 {
			for n := range ptr.Deref(set.Spec.Replicas, 1) {
				claims[fmt.Sprintf("%s-%s-%d", existing.Name, set.Name, first+n)] = size
			}
		}
	}
	return claims
}

// expandClaim skips a claim that is not bound yet. Its pod's start changes the StatefulSet's status, which leads to another attempt.
func (k *kube) expandClaim(ctx context.Context, namespace, name string, size resource.Quantity) error {
	claims := k.typed.CoreV1().PersistentVolumeClaims(namespace)
	claim, err := claims.Get(ctx, name, metav1.GetOptions{})
	if err == nil && claim.Status.Phase == corev1.ClaimBound && claim.Spec.Resources.Requests.Storage().Cmp(size) < 0 {
		patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q},"spec":{"resources":{"requests":{"storage":%q}}}}`, claim.ResourceVersion, size.String())
		_, err = claims.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: v1alpha1.FieldManager})
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cannot expand PersistentVolumeClaim %s to %s. Check that its StorageClass has allowVolumeExpansion, "+
			"or restore the previous size in the hub: %w", name, size.String(), err)
	}
	return nil
}
