package velero

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	velerov2 "github.com/vmware-tanzu/velero/pkg/apis/velero/v2alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Take has Velero take a backup of the policy's namespace, and says how far that has come.
func (c Cluster) Take(ctx context.Context, policy *v1alpha1.BackupPolicy, b v1alpha1.Backup) (backup.Report, error) {
	found, err := Ensure(ctx, c, backupOf(policy, b))
	if err != nil {
		return backup.Report{}, fmt.Errorf("cannot request the backup from Velero: %w", err)
	}
	if found.Labels[LabelNamespace] != policy.Namespace {
		return failed("an unrelated Velero backup already has the same name"), nil
	}
	switch st := found.Status; st.Phase {
	case velerov1.BackupPhaseCompleted:
		return c.whole(ctx, policy, found)
	case velerov1.BackupPhaseFailed, velerov1.BackupPhasePartiallyFailed, velerov1.BackupPhaseFailedValidation, velerov1.BackupPhaseDeleting:
		causes := slices.Concat([]string{st.FailureReason}, st.ValidationErrors, c.uploadFaults(ctx, b.Name))
		if st.HookStatus != nil && st.HookStatus.HooksFailed > 0 {
			causes = append(causes, "the command of a backup hook has failed")
		}
		return failed("Velero's backup is in phase %s%s. For details, run in cluster %s: velero backup describe %s --details",
			st.Phase, because(causes), b.Cluster, b.Name), nil
	case velerov1.BackupPhaseWaitingForPluginOperations:
		return pending("Velero has taken the volume snapshots and is uploading their data"), nil
	default:
		return pending("waiting for Velero to finish the backup (status: %s)", phaseText(st.Phase)), nil
	}
}

// backupOf moves the snapshots' data to the store, so that another cluster can read it.
func backupOf(policy *v1alpha1.BackupPolicy, b v1alpha1.Backup) *velerov1.Backup {
	order := &velerov1.Backup{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: b.Name, Labels: map[string]string{LabelNamespace: policy.Namespace},
			Annotations: map[string]string{annotationExpiresAt: b.ExpiresAt.UTC().Format(time.RFC3339)}},
		Spec: velerov1.BackupSpec{
			IncludedNamespaces: []string{policy.Namespace}, StorageLocation: b.Store,
			SnapshotMoveData: new(true), DefaultVolumesToFsBackup: new(false),
			TTL: metav1.Duration{Duration: heldTTL}, ItemOperationTimeout: metav1.Duration{Duration: policy.Spec.Timeout()},
		},
	}
	for _, h := range policy.Spec.Hooks {
		commands := func(command []string) []velerov1.BackupResourceHook {
			if len(command) == 0 {
				return nil
			}
			return []velerov1.BackupResourceHook{{Exec: &velerov1.ExecHook{Container: h.Container, Command: command,
				OnError: velerov1.HookErrorModeFail, Timeout: metav1.Duration{Duration: time.Duration(h.TimeoutSeconds) * time.Second}}}}
		}
		order.Spec.Hooks.Resources = append(order.Spec.Hooks.Resources, velerov1.BackupResourceHookSpec{
			Name: h.Name, IncludedNamespaces: []string{policy.Namespace}, LabelSelector: &metav1.LabelSelector{MatchLabels: h.Pods},
			PreHooks: commands(h.Before), PostHooks: commands(h.After),
		})
	}
	return order
}

// whole looks for what Velero leaves out of a backup that it calls Completed: volumes that
// have no CSI snapshots, and hooks that select no pod.
func (c Cluster) whole(ctx context.Context, policy *v1alpha1.BackupPolicy, b *velerov1.Backup) (backup.Report, error) {
	var claims corev1.PersistentVolumeClaimList
	if err := c.List(ctx, &claims, client.InNamespace(policy.Namespace)); err != nil {
		return backup.Report{}, fmt.Errorf("cannot list the PersistentVolumeClaims: %w", err)
	}
	uploads, err := c.uploads(ctx, b.Name)
	if err != nil {
		return backup.Report{}, err
	}
	for _, claim := range claims.Items {
		expected := claim.Status.Phase == corev1.ClaimBound && claim.DeletionTimestamp == nil &&
			claim.CreationTimestamp.Before(&b.CreationTimestamp) && claim.Labels[velerov1.ExcludeFromBackupLabel] != "true"
		if expected && !slices.ContainsFunc(uploads, func(u velerov2.DataUpload) bool { return u.Spec.SourcePVC == claim.Name }) {
			return failed("the backup lacks the data of PersistentVolumeClaim %s. "+
				"Use a CSI driver that supports snapshots and turn on Velero's EnableCSI feature, or exclude the claim with the label %s=true",
				claim.Name, velerov1.ExcludeFromBackupLabel), nil
		}
	}
	for _, h := range policy.Spec.Hooks {
		var pods corev1.PodList
		if err := c.List(ctx, &pods, client.InNamespace(policy.Namespace), client.MatchingLabels(h.Pods), client.Limit(1)); err != nil {
			return backup.Report{}, fmt.Errorf("cannot list the pods of hook %s: %w", h.Name, err)
		}
		if ran := b.Status.HookStatus; len(pods.Items) == 0 || ran == nil || ran.HooksAttempted == 0 {
			return failed("backup hook %s has found no pod to run in. Check the hook's pod selector (%s)", h.Name, labels.Set(h.Pods)), nil
		}
	}
	return backup.Report{Outcome: backup.Succeeded}, nil
}

func (c Cluster) uploads(ctx context.Context, name string) ([]velerov2.DataUpload, error) {
	var list velerov2.DataUploadList
	if err := c.List(ctx, &list, client.InNamespace(Namespace), client.MatchingLabels{velerov1.BackupNameLabel: name}); err != nil {
		return nil, fmt.Errorf("cannot list the uploads of the backup: %w", err)
	}
	return list.Items, nil
}

// uploadFaults are what Velero tells nowhere in the Backup itself. They only explain a failure.
func (c Cluster) uploadFaults(ctx context.Context, name string) (faults []string) {
	uploads, _ := c.uploads(ctx, name)
	for _, u := range uploads {
		if u.Status.Phase != velerov2.DataUploadPhaseCompleted && u.Status.Message != "" {
			faults = append(faults, fmt.Sprintf("PersistentVolumeClaim %s: %s", u.Spec.SourcePVC, u.Status.Message))
		}
	}
	return faults
}

// because continues a sentence with the causes that are not empty. A long one keeps its end,
// where Go's errors have the root.
func because(causes []string) string {
	const most = 600
	text := steady(strings.Join(slices.DeleteFunc(causes, func(cause string) bool { return cause == "" }), "; "))
	if len(text) > most {
		text = strings.ToValidUTF8(text[:most/3]+" … "+text[len(text)-2*most/3:], "")
	}
	return strings.TrimSuffix(": "+strings.TrimSuffix(text, "."), ": ")
}

func phaseText[Phase ~string](phase Phase) string {
	if phase == "" {
		return "not started yet"
	}
	return string(phase)
}

func failed(format string, a ...any) backup.Report {
	return backup.Report{Outcome: backup.Failed, Message: fmt.Sprintf(format, a...)}
}

func pending(format string, a ...any) backup.Report {
	return backup.Report{Message: fmt.Sprintf(format, a...)}
}
