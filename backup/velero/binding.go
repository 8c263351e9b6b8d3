package velero

import (
	"context"
	"fmt"
	"slices"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
)

// reviewBindings handles the claims of a restore that are not bound. The admission policy tripod-agent-new-volumes keeps them from
// storage that may hold data, but it can neither read a class's annotation nor report anything. The result is nil without a problem.
func reviewBindings(ctx context.Context, c Cluster, o Order, r *velerov1.Restore) (*backup.Report, error) {
	waiting, err := unboundClasses(ctx, c, o, r)
	if len(waiting) == 0 {
		return nil, err
	}
	var volumes corev1.PersistentVolumeList
	var classes storagev1.StorageClassList
	if err := c.List(ctx, &volumes); err != nil {
		return nil, fmt.Errorf("cannot list the PersistentVolumes: %w", err)
	}
	if err := c.List(ctx, &classes); err != nil {
		return nil, fmt.Errorf("cannot list the StorageClasses: %w", err)
	}
	var report *backup.Report
	for _, v := range volumes.Items {
		ref := v.Spec.ClaimRef
		isOurs := ref != nil && ref.Namespace == o.target()
		named := isOurs && v.Status.Phase != corev1.VolumeBound && v.Status.Phase != corev1.VolumeReleased && inventory.IsNamedAfterClaim(&v)
		_, rebound := v.Labels[velerov1.DynamicPVRestoreLabel]
		unbound := o.Apart == nil && (ref == nil && slices.Contains(waiting, v.Spec.StorageClassName) || isOurs && ref.UID == "" && !rebound)
		switch {
		case !named && !unbound, v.Annotations[AnnotationAllowOverwrite] == "true":
		case o.Apart == nil && inventory.ClassAllowsOverwrite(&v, classes.Items, volumes.Items):
			allow := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"true"}}}`, AnnotationAllowOverwrite)
			err = c.Patch(ctx, &v, client.RawPatch(types.MergePatchType, allow))
		case named:
			// The provisioner would delete the directory together with the claim.
			err = setReclaimPolicy(ctx, c, &v, corev1.PersistentVolumeReclaimRetain)
			report = new(failed("PersistentVolume %s has the location %s, which is named after its claim and may hold other data. Nothing was written. "+
				"Configure the provisioner to put the PersistentVolume's name into each path", v.Name, inventory.Location(&v)))
		case report == nil && !Ended(r):
			report = new(pending("a restored claim may not bind the existing PersistentVolume %s. Reserve the volume for another namespace with "+
				"spec.claimRef, or allow the restore to overwrite it: kubectl annotate pv %[1]s %s=true", v.Name, AnnotationAllowOverwrite))
		}
		if err != nil {
			return nil, fmt.Errorf("cannot update PersistentVolume %s: %w", v.Name, err)
		}
	}
	return report, nil
}

// unboundClasses returns the class of each claim that waits for a volume into which Velero will write.
func unboundClasses(ctx context.Context, c Cluster, o Order, r *velerov1.Restore) (classes []string, _ error) {
	fileClaims := inventory.Of(r).FileClaims
	for _, namespace := range []string{o.target(), r.Namespace} {
		var claims corev1.PersistentVolumeClaimList
		if err := c.List(ctx, &claims, client.InNamespace(namespace), client.MatchingLabels{velerov1.RestoreNameLabel: r.Name}); err != nil {
			return nil, fmt.Errorf("cannot list the PersistentVolumeClaims of restore %s: %w", r.Name, err)
		}
		for _, claim := range claims.Items {
			// The data mover writes through claims of its own, in Velero's namespace.
			if claim.Spec.VolumeName == "" && (namespace == r.Namespace || slices.Contains(fileClaims, claim.Name)) {
				classes = append(classes, ptr.Deref(claim.Spec.StorageClassName, ""))
			}
		}
	}
	return classes, nil
}

// RetainClaimNamedVolumes keeps the deletion of unbound claims from deleting storage that other claims may use.
func (c Cluster) RetainClaimNamedVolumes(ctx context.Context, claims []corev1.PersistentVolumeClaim) error {
	for _, claim := range claims {
		if claim.Spec.VolumeName != "" {
			continue
		}
		// The admission policy has kept the volume from being bound, so only its name leads to it.
		var volume corev1.PersistentVolume
		if err := c.Get(ctx, client.ObjectKey{Name: "pvc-" + string(claim.UID)}, &volume); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot read the PersistentVolume of PersistentVolumeClaim %s: %w", claim.Name, err)
		}
		if inventory.IsNamedAfterClaim(&volume) {
			if err := setReclaimPolicy(ctx, c, &volume, corev1.PersistentVolumeReclaimRetain); err != nil {
				return err
			}
		}
	}
	return nil
}
