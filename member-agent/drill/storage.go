package drill

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/internal/guardpod"
)

const (
	copyVolume = "copy"
	// noProvisioner marks a StorageClass whose volumes an administrator creates.
	noProvisioner = "kubernetes.io/no-provisioner"
)

// useClaim puts the copy on an ephemeral claim with the class of the standby's largest claim, and the size of all its claims.
// The copy stays in an emptyDir if that class is not usable.
func (c *Center) useClaim(ctx context.Context, pod *corev1.Pod, standby *appsv1.StatefulSet) error {
	claims, err := c.databaseClaims(ctx, standby)
	if err != nil || len(claims) == 0 {
		return err
	}
	largest := slices.MaxFunc(claims, func(a, b *corev1.PersistentVolumeClaim) int { return sizeOf(a).Cmp(*sizeOf(b)) })
	nonRoot := guardpod.IsNonRoot(&pod.Spec, &pod.Spec.Containers[0])
	if usable, err := c.hasUsableClass(ctx, largest, nonRoot); !usable || err != nil {
		return err
	}
	if nonRoot && guardpod.FSGroup(&pod.Spec) == nil { // The drill lacks any init container that changes the owner of the standby's volume.
		pod.Spec.SecurityContext = cmp.Or(pod.Spec.SecurityContext, &corev1.PodSecurityContext{})
		pod.Spec.SecurityContext.FSGroup = guardpod.RunAsUser(&pod.Spec, podName)
	}
	var size resource.Quantity
	for _, claim := range claims {
		size.Add(*sizeOf(claim))
	}
	i := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == copyVolume })
	pod.Spec.Volumes[i].VolumeSource = corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{VolumeClaimTemplate: &corev1.PersistentVolumeClaimTemplate{
		Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: largest.Spec.StorageClassName, AccessModes: largest.Spec.AccessModes,
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: size}}}}}}
	return nil
}

// hasUsableClass is true if the claim's class creates and deletes volumes that the drill can write to. A drill must neither
// take a spare volume of production, nor leave a volume with production's data behind.
func (c *Center) hasUsableClass(ctx context.Context, claim *corev1.PersistentVolumeClaim, nonRoot bool) (bool, error) {
	name := ptr.Deref(claim.Spec.StorageClassName, "")
	if name == "" {
		return false, nil
	}
	switch class, err := c.client.StorageV1().StorageClasses().Get(ctx, name, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("cannot read StorageClass %s: %w", name, err)
	case class.Provisioner == noProvisioner || ptr.Deref(class.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete) != corev1.PersistentVolumeReclaimDelete:
		return false, nil
	case !nonRoot:
		return true, nil
	}
	return c.appliesFSGroup(ctx, claim.Spec.VolumeName)
}

// appliesFSGroup is false for storage on which only root may be able to write to a new volume.
func (c *Center) appliesFSGroup(ctx context.Context, volumeName string) (bool, error) {
	volume, err := c.client.CoreV1().PersistentVolumes().Get(ctx, volumeName, metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("cannot read the standby's PersistentVolume %s: %w", volumeName, err)
	}
	if volume.Spec.CSI == nil {
		return volume.Spec.HostPath == nil && volume.Spec.NFS == nil, nil
	}
	policy := storagev1.ReadWriteOnceWithFSTypeFSGroupPolicy
	if driver, err := c.client.StorageV1().CSIDrivers().Get(ctx, volume.Spec.CSI.Driver, metav1.GetOptions{}); err == nil {
		policy = ptr.Deref(driver.Spec.FSGroupPolicy, policy)
	} else if !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("cannot read CSIDriver %s: %w", volume.Spec.CSI.Driver, err)
	}
	return policy == storagev1.FileFSGroupPolicy || policy == storagev1.ReadWriteOnceWithFSTypeFSGroupPolicy && volume.Spec.CSI.FSType != "", nil
}

// sizeOf is the requested size, which an expansion changes. The capacity of a static volume can be far larger.
func sizeOf(claim *corev1.PersistentVolumeClaim) *resource.Quantity {
	return claim.Spec.Resources.Requests.Storage()
}

// databaseClaims returns the claims that the database's container mounts for writing. It omits shared claims, such as one for a WAL archive.
func (c *Center) databaseClaims(ctx context.Context, standby *appsv1.StatefulSet) (claims []*corev1.PersistentVolumeClaim, _ error) {
	template, names := standby.Spec.Template.Spec, map[string]string{}
	for _, volume := range template.Volumes {
		if volume.PersistentVolumeClaim != nil {
			names[volume.Name] = volume.PersistentVolumeClaim.ClaimName
		}
	}
	for _, claim := range standby.Spec.VolumeClaimTemplates {
		names[claim.Name] = fmt.Sprintf("%s-%s-%d", claim.Name, standby.Name, ptr.Deref(standby.Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start)
	}
	for _, mount := range template.Containers[0].VolumeMounts {
		name := names[mount.Name]
		if name == "" || mount.ReadOnly {
			continue
		}
		delete(names, mount.Name) // A claim may be mounted several times.
		claim, err := c.client.CoreV1().PersistentVolumeClaims(standby.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("cannot read the standby's PersistentVolumeClaim %s/%s: %w", standby.Namespace, name, err)
		}
		if !slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteMany) {
			claims = append(claims, claim)
		}
	}
	return claims, nil
}
