package velero

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkNamespaces matches the results of CheckNamespace.
var checkNamespaces = regexp.MustCompile(`^` + checkPrefix + `[0-9a-f]{16}$`)

// Checks are the namespaces of checks that this cluster has, including those that are being deleted.
func (c Cluster) Checks(ctx context.Context) (names []string, _ error) {
	var list corev1.NamespaceList
	if err := c.List(ctx, &list, client.HasLabels{labelCheck}); err != nil {
		return nil, fmt.Errorf("cannot list the temporary namespaces of test restores: %w", err)
	}
	for _, n := range list.Items {
		if strings.HasPrefix(n.Name, checkPrefix) && n.Labels[v1alpha1.LabelHubNamespace] == "" {
			names = append(names, n.Name)
		}
	}
	return names, nil
}

// EndCheck deletes the namespace of a check with everything that was created for it. That includes the volumes,
// to which Velero has copied the reclaim policy of the originals.
func (c Cluster) EndCheck(ctx context.Context, name string) error {
	var namespace corev1.Namespace
	if err := c.Get(ctx, client.ObjectKey{Name: name}, &namespace); err != nil {
		return client.IgnoreNotFound(err)
	}
	var claims corev1.PersistentVolumeClaimList
	if err := c.List(ctx, &claims, client.InNamespace(name)); err != nil {
		return fmt.Errorf("cannot list the PersistentVolumeClaims of a test restore: %w", err)
	}
	if err := c.RetainClaimNamedVolumes(ctx, claims.Items); err != nil {
		return err
	}
	for _, claim := range claims.Items {
		if err := releaseClaim(ctx, c, &namespace, &claim); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	// The restored Secrets are deleted even if the agent lacks the permission to cancel.
	err := c.CancelFileRestores(ctx, name)
	if namespace.DeletionTimestamp != nil {
		return err
	}
	return errors.Join(err, client.IgnoreNotFound(c.Delete(ctx, &namespace)))
}

// releaseClaim prepares the deletion of a check's claim. The check of an earlier release may have bound existing storage, and
// may have restored a finalizer of csi-addons that nothing removes.
func releaseClaim(ctx context.Context, c Cluster, namespace *corev1.Namespace, claim *corev1.PersistentVolumeClaim) error {
	var volume corev1.PersistentVolume
	if claim.Spec.VolumeName != "" {
		if err := c.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &volume); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot read PersistentVolume %s of a test restore: %w", claim.Spec.VolumeName, err)
		}
	}
	if ref := volume.Spec.ClaimRef; ref != nil && ref.Namespace == namespace.Name {
		class, err := classOf(ctx, c, &volume)
		if err != nil {
			return err
		}
		policy := corev1.PersistentVolumeReclaimRetain
		isNew := !volume.CreationTimestamp.Before(&namespace.CreationTimestamp) && class != nil && len(inventory.FixedPathParameters(class)) == 0
		if (isNew || inventory.IsScratchClass(class)) && !inventory.IsNamedAfterClaim(&volume) {
			policy = corev1.PersistentVolumeReclaimDelete
		}
		if err := setReclaimPolicy(ctx, c, &volume, policy); err != nil {
			return err
		}
	}
	original := claim.DeepCopy()
	claim.Finalizers = slices.DeleteFunc(claim.Finalizers, func(f string) bool { return strings.HasPrefix(f, "replication.storage.openshift.io/") })
	if len(claim.Finalizers) == len(original.Finalizers) {
		return nil
	}
	if err := c.Patch(ctx, claim, client.MergeFromWithOptions(original, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("cannot remove the replication finalizer from PersistentVolumeClaim %s/%s: %w", claim.Namespace, claim.Name, err)
	}
	return nil
}

// ReclaimCheckVolumes deletes the released volumes of past checks, if their class proves that they hold nothing else. They remain
// if Velero sets their reclaim policy after EndCheck. It lists all PersistentVolumes.
func (c Cluster) ReclaimCheckVolumes(ctx context.Context) (err error) {
	var volumes corev1.PersistentVolumeList
	if err := c.List(ctx, &volumes); err != nil {
		return fmt.Errorf("cannot list the PersistentVolumes: %w", err)
	}
	for _, volume := range volumes.Items {
		if ref := volume.Spec.ClaimRef; volume.Status.Phase != corev1.VolumeReleased || ref == nil || !checkNamespaces.MatchString(ref.Namespace) {
			continue
		}
		class, failure := classOf(ctx, c, &volume)
		if inventory.IsScratchClass(class) && !inventory.IsNamedAfterClaim(&volume) {
			failure = setReclaimPolicy(ctx, c, &volume, corev1.PersistentVolumeReclaimDelete)
		}
		err = errors.Join(err, failure)
	}
	return err
}

// classOf returns nil if the volume has no class, or if the class does not exist.
func classOf(ctx context.Context, c Cluster, volume *corev1.PersistentVolume) (*storagev1.StorageClass, error) {
	if volume.Spec.StorageClassName == "" {
		return nil, nil
	}
	class := &storagev1.StorageClass{}
	if err := c.Get(ctx, client.ObjectKey{Name: volume.Spec.StorageClassName}, class); err != nil {
		return nil, client.IgnoreNotFound(fmt.Errorf("cannot read the StorageClass of PersistentVolume %s: %w", volume.Name, err))
	}
	return class, nil
}

// setReclaimPolicy leaves a volume without a provisioner alone, because nothing can delete it.
func setReclaimPolicy(ctx context.Context, c Cluster, volume *corev1.PersistentVolume, policy corev1.PersistentVolumeReclaimPolicy) error {
	if volume.Spec.PersistentVolumeReclaimPolicy == policy || volume.Annotations["pv.kubernetes.io/provisioned-by"] == "" {
		return nil
	}
	patch := client.MergeFromWithOptions(volume.DeepCopy(), client.MergeFromWithOptimisticLock{})
	volume.Spec.PersistentVolumeReclaimPolicy = policy
	if err := c.Patch(ctx, volume, patch); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot set the reclaim policy %s on PersistentVolume %s: %w", policy, volume.Name, err)
	}
	return nil
}
