package claims

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/failover/driver"
)

// annotationFlushed on a CSIDriver states that the storage has every write of a pod when that pod is gone.
const annotationFlushed = "tripod.dev/flushes-with-pod"

// RequireVisibleUnmount refuses a planned demotion if AwaitDetached could return before a node has flushed its cached writes.
// Kubernetes does not show when a node unstages a volume that needs no attachment. Shared file systems and raw block devices
// are exempt, because they flush when a file is closed.
func (s Set) RequireVisibleUnmount(ctx context.Context) error {
	volumes, err := s.boundVolumes(ctx)
	for _, v := range volumes {
		if v.Spec.CSI == nil || ptr.Deref(v.Spec.VolumeMode, "") == corev1.PersistentVolumeBlock || slices.Contains(v.Spec.AccessModes, corev1.ReadWriteMany) {
			continue
		}
		csi, err := s.cluster.Objects.Resource(storagev1.SchemeGroupVersion.WithResource("csidrivers")).Get(ctx, v.Spec.CSI.Driver, metav1.GetOptions{})
		if apierrors.IsNotFound(err) { // Kubernetes then attaches the driver's volumes.
			continue
		} else if err != nil {
			return fmt.Errorf("cannot read CSIDriver %s: %w", v.Spec.CSI.Driver, err)
		}
		attached, found, _ := unstructured.NestedBool(csi.Object, "spec", "attachRequired")
		if found && !attached && csi.GetAnnotations()[annotationFlushed] != "true" {
			return fmt.Errorf("a switchover could lose cached writes, because CSIDriver %s has attachRequired: false, and nothing shows when a node has "+
				"unmounted PersistentVolume %s. Set attachRequired: true. If the driver does not stage volumes, or is a network file system, "+
				"run: kubectl annotate csidriver %[1]s %[3]s=true: %[4]w", csi.GetName(), v.Name, annotationFlushed, driver.ErrRefused)
		}
	}
	return err
}
