package applier

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxOwners bounds the chain from a claim to the object that it belongs to: an operator's
// database, its StatefulSet, and one more.
const maxOwners = 4

// claims names the claims that Kubernetes' garbage collector would delete along with the
// object, because they belong to it or to something of its. StatefulSets and the kinds of
// operators can have such claims; a pod's own are not meant to outlive it.
func (k *kube) claims(ctx context.Context, obj *unstructured.Unstructured) ([]string, error) {
	kind := obj.GroupVersionKind()
	if obj.GetNamespace() == "" || kind.Kind != "StatefulSet" && !v1alpha1.IsCustomGroup(kind.Group) {
		return nil, nil
	}
	all, err := k.client.Resource(corev1.SchemeGroupVersion.WithResource("persistentvolumeclaims")).
		Namespace(obj.GetNamespace()).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list the PersistentVolumeClaims in namespace %s: %w", obj.GetNamespace(), err)
	}
	belongs := map[types.UID]bool{obj.GetUID(): true}
	var out []string
	for i := range all.Items {
		yes, err := k.belongs(ctx, &all.Items[i], belongs, maxOwners)
		if err != nil {
			return nil, err
		}
		if yes {
			out = append(out, all.Items[i].GetName())
		}
	}
	return out, nil
}

// belongs tells whether the object would go with one that is known to; what it finds out
// is added to known.
func (k *kube) belongs(ctx context.Context, obj *unstructured.Unstructured, known map[types.UID]bool, owners int) (bool, error) {
	for _, ref := range obj.GetOwnerReferences() {
		yes, found := known[ref.UID]
		if !found && owners > 0 && ref.Kind != "Pod" {
			objects, err := k.objects(ref.APIVersion, ref.Kind, obj.GetNamespace())
			if err != nil {
				return false, err
			}
			owner, err := objects.Get(ctx, ref.Name, metav1.GetOptions{})
			if err != nil && !apierrors.IsNotFound(err) {
				return false, fmt.Errorf("cannot read %s %s, the owner of %s: %w", ref.Kind, ref.Name, obj.GetName(), err)
			}
			if err == nil && owner.GetUID() == ref.UID {
				if yes, err = k.belongs(ctx, owner, known, owners-1); err != nil {
					return false, err
				}
			}
			known[ref.UID] = yes
		}
		if yes {
			return true, nil
		}
	}
	return false, nil
}
