package restore

import (
	"context"
	"fmt"
	"strings"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// An operator or a GitOps tool re-creates what a restore deletes. Velero would skip the new, empty claims, and pods could start on
// volumes that are half restored. So the driver reserves the namespace, and an admission policy in the agent's manifest rejects
// the claims, pods and StatefulSets of other clients until the volumes are restored. A ResourceQuota cannot exempt Velero.
const (
	// labelRestoring on a namespace names the only Velero Restore that may create claims, pods and StatefulSets in it.
	labelRestoring = "tripod.dev/restoring"
	// noRestore is the label's value while the old claims are being deleted.
	noRestore = "none"

	admissionPolicy = "tripod-agent-backups"
	// probeName is the name of the only dry run to which the policy applies.
	probeName = "tripod-restore-probe"
)

// reserve sets labelRestoring, or removes it if restore is empty. It ignores a namespace that is missing or not opted in.
func (d *Driver) reserve(ctx context.Context, name, restore string) error {
	namespace, err := d.namespaceNamed(ctx, name)
	if namespace == nil || namespace.Labels[labelRestoring] == restore || restore != "" && !optedIn(namespace) {
		return err
	}
	patch := client.MergeFrom(namespace.DeepCopy())
	if namespace.Labels[labelRestoring] = restore; restore == "" {
		delete(namespace.Labels, labelRestoring)
	}
	if err := d.cluster.Patch(ctx, namespace, patch); err != nil {
		return fmt.Errorf("cannot update the label %s of namespace %s: %w", labelRestoring, name, err)
	}
	return nil
}

// awaitAdmission waits until the policy admits a claim of the given restore, or any claim if restore is empty. The API server
// reads a namespace's labels from a cache.
func (d *Driver) awaitAdmission(ctx context.Context, namespace, restore string) (waits string) {
	err := d.cluster.Create(ctx, &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: probeName, Labels: map[string]string{velerov1.RestoreNameLabel: restore}},
		Spec: corev1.PersistentVolumeClaimSpec{AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1")}}},
	}, client.DryRunAll)
	if err != nil && strings.Contains(err.Error(), admissionPolicy) {
		return fmt.Sprintf("is waiting for the API server to see the change to the label %s of namespace %s", labelRestoring, namespace)
	}
	return ""
}

// endReservation runs when the volumes are restored. It first deletes the workloads that were re-created in the meantime, because
// their pods were rejected, and their controllers would back off for up to 17 minutes.
func (p *promotion) endReservation(ctx context.Context) (waits string, _ error) {
	name := p.call.Dataset.Namespace
	namespace, err := p.namespaceNamed(ctx, name)
	if namespace == nil {
		return "", err
	}
	if namespace.Labels[labelRestoring] != "" {
		if err := p.deleteWorkloads(ctx); err != nil {
			return "", err
		}
		if err := p.reserve(ctx, name, ""); err != nil {
			return "", err
		}
	}
	return p.awaitAdmission(ctx, name, ""), nil
}

// cancelReservation runs after the namespace's pods were stopped. A fence does not depend on it, so an error is only logged.
func (d *Driver) cancelReservation(ctx context.Context, namespace string) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	if err := d.reserve(ctx, namespace, ""); err != nil {
		d.log.Warn("cannot remove the label of an abandoned restore, which blocks new claims and pods", "namespace", namespace, "error", err)
	}
}
