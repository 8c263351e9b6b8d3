package velero

import (
	"context"
	"fmt"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ensureScratchClasses creates the classes that a restore into a separate namespace uses, and returns their names by the backup's
// class names. All restores in the cluster share them. They are never deleted, because some provisioners need a volume's class
// to delete the volume.
func ensureScratchClasses(ctx context.Context, c Cluster, o Order, inv inventory.Inventory) (names map[string]string, problem string, _ error) {
	var classes storagev1.StorageClassList
	if err := c.List(ctx, &classes); err != nil {
		return nil, "", fmt.Errorf("cannot list the StorageClasses: %w", err)
	}
	names = map[string]string{}
	for _, d := range inv.Dependencies {
		if d.Kind != v1alpha1.RequireDataStorageClass && d.Kind != v1alpha1.RequireStorageClass {
			continue
		}
		local := inventory.Localize(d, o.Classes).Name
		class := inventory.FindClass(classes.Items, local)
		switch scratch := inventory.ScratchClass(class); {
		case scratch != nil:
			if _, err := Ensure(ctx, c, scratch); client.IgnoreAlreadyExists(err) != nil {
				return nil, "", fmt.Errorf("cannot create StorageClass %s, a copy of %s that provides only new volumes: %w", scratch.Name, class.Name, err)
			}
			names[d.Name] = scratch.Name
		case d.Kind != v1alpha1.RequireDataStorageClass:
		case class == nil:
			names[d.Name] = local // whyVolumesBlocked reports the missing class
		default:
			return nil, fmt.Sprintf("StorageClass %s cannot provision new volumes. Map it to another class in the Cluster's spec.storageClasses. "+
				"If its unbound volumes may be overwritten and deleted, run: kubectl annotate storageclass %[1]s %s=true",
				class.Name, inventory.AnnotationAllowOverwrite), nil
		}
	}
	return names, "", nil
}
