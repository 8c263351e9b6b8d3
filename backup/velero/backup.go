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
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Take has Velero take a backup of the policy's namespace, and says how far that has come.
func (c Cluster) Take(ctx context.Context, policy *v1alpha1.BackupPolicy, b v1alpha1.Backup) (backup.Report, error) {
	if err := c.locate(ctx); err != nil {
		return backup.Report{}, err
	}
	found := &velerov1.Backup{}
	if err := c.Get(ctx, client.ObjectKey{Namespace: c.namespace, Name: b.Name}, found); apierrors.IsNotFound(err) {
		return requestBackup(ctx, c, policy, b)
	} else if err != nil {
		return backup.Report{}, fmt.Errorf("cannot read backup %s: %w", b.Name, err)
	}
	if found.Labels[LabelNamespace] != policy.Namespace {
		return failed("an unrelated Velero backup already has the same name"), nil
	}
	switch st := found.Status; st.Phase {
	case velerov1.BackupPhaseCompleted:
		return c.whole(ctx, policy, found)
	case velerov1.BackupPhaseFailed, velerov1.BackupPhasePartiallyFailed, velerov1.BackupPhaseFailedValidation, velerov1.BackupPhaseDeleting:
		causes := slices.Concat([]string{st.FailureReason}, st.ValidationErrors, c.uploadFaults(ctx, b.Name), claimFaults(ctx, c, policy.Namespace))
		if st.HookStatus != nil && st.HookStatus.HooksFailed > 0 {
			causes = append(causes, "the command of a backup hook has failed")
		}
		return failed("Velero's backup is in phase %s%s. For details, run in cluster %s: velero -n %s backup describe %s --details",
			st.Phase, because(causes), b.Cluster, c.namespace, b.Name), nil
	case velerov1.BackupPhaseWaitingForPluginOperations:
		return pending("Velero has taken the volume snapshots and is uploading their data"), nil
	default:
		return pending("waiting for Velero to finish the backup (status: %s)", phaseText(st.Phase)), nil
	}
}

// requestBackup records the namespace's inventory, and creates the Backup with it.
func requestBackup(ctx context.Context, c Cluster, policy *v1alpha1.BackupPolicy, b v1alpha1.Backup) (backup.Report, error) {
	namespace, err := inventory.ReadNamespace(ctx, c, policy.Namespace)
	if err != nil {
		return backup.Report{}, err
	}
	if problem := namespace.InlineVolumeProblem(); problem != "" {
		return failed("%s", problem), nil
	}
	snapshotClasses, err := c.reader().SnapshotClasses(ctx)
	if err != nil {
		return backup.Report{}, err
	}
	if waits, err := mountIdleClaims(ctx, c, policy, namespace, namespace.FileClaims(snapshotClasses)); err != nil || waits != "" {
		return pending("%s", waits), err
	}
	inv, err := c.reader().Collect(ctx, namespace, snapshotClasses, policy.Spec.Hooks)
	if err != nil {
		return backup.Report{}, err
	}
	request := backupOf(policy, b)
	request.Namespace = c.namespace
	inv.AttachTo(&request.ObjectMeta)
	// With any volume policy, Velero fails for a pod whose claim does not exist. So a backup gets one only if it needs it.
	// The policy takes precedence over the annotations of pods.
	if len(inv.FileClaims)+len(inv.EmptyClaims)+len(inv.EphemeralClaims) > 0 || namespace.AnnotatedForFileBackup {
		if request.Spec.ResourcePolicy, err = ensureVolumePolicy(ctx, c, snapshotClasses); err != nil {
			return backup.Report{}, err
		}
	}
	if err := c.Create(ctx, request); client.IgnoreAlreadyExists(err) != nil {
		return backup.Report{}, fmt.Errorf("cannot request the backup from Velero: %w", err)
	}
	return pending("the backup was requested from Velero"), nil
}

// backupOf moves the snapshots' data to the store, so that another cluster can read it.
func backupOf(policy *v1alpha1.BackupPolicy, b v1alpha1.Backup) *velerov1.Backup {
	order := &velerov1.Backup{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: b.Name, Labels: map[string]string{LabelNamespace: policy.Namespace},
			Annotations: map[string]string{annotationExpiresAt: b.ExpiresAt.UTC().Format(time.RFC3339),
				velerov1.PodVolumeOperationTimeoutAnnotation: policy.Spec.Timeout().String()}},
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

// missingData says which volume Velero has left out of a backup that it reports as Completed, or returns "".
func missingData(ctx context.Context, c Cluster, namespace string, b *velerov1.Backup) (string, error) {
	const lacks = "the backup lacks the data of PersistentVolumeClaim %s. %s, or exclude the claim with the label " + velerov1.ExcludeFromBackupLabel + "=true"
	var claims corev1.PersistentVolumeClaimList
	if err := c.List(ctx, &claims, client.InNamespace(namespace)); err != nil {
		return "", fmt.Errorf("cannot list the PersistentVolumeClaims: %w", err)
	}
	uploads, err := c.uploads(ctx, b.Name)
	if err != nil {
		return "", err
	}
	files, err := listFileBackups(ctx, c, b.Name)
	if err != nil {
		return "", err
	}
	inv := inventory.Of(b)
	for _, claim := range inv.FileClaims {
		if !files.has(claim) {
			return fmt.Sprintf(lacks, claim, "Its StorageClass has no CSI snapshots, and Velero's file-system backup cannot read hostPath or block volumes, "+
				"or a volume whose pod has stopped. If this persists, use another StorageClass"), nil
		}
	}
	for _, claim := range claims.Items {
		expected := inventory.HasData(&claim) && claim.CreationTimestamp.Before(&b.CreationTimestamp) &&
			!slices.Contains(inv.FileClaims, claim.Name) && !slices.Contains(inv.EmptyClaims, claim.Name)
		if expected && !slices.ContainsFunc(uploads, func(u velerov2.DataUpload) bool { return u.Spec.SourcePVC == claim.Name }) {
			return fmt.Sprintf(lacks, claim.Name, "Velero took no CSI snapshot of it. Turn on Velero's EnableCSI feature"), nil
		}
	}
	return "", nil
}

// whole verifies a backup that Velero reports as Completed, and describes its contents.
func (c Cluster) whole(ctx context.Context, policy *v1alpha1.BackupPolicy, b *velerov1.Backup) (backup.Report, error) {
	if missing, err := missingData(ctx, c, policy.Namespace, b); err != nil {
		return backup.Report{}, err
	} else if missing != "" {
		return failed("%s", missing), nil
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
	var repositories velerov1.BackupRepositoryList
	if err := c.List(ctx, &repositories, client.InNamespace(c.namespace),
		client.MatchingLabels{velerov1.VolumeNamespaceLabel: policy.Namespace, velerov1.StorageLocationLabel: b.Spec.StorageLocation}); err != nil {
		return backup.Report{}, fmt.Errorf("cannot list Velero's backup repositories: %w", err)
	}
	inv := inventory.Of(b)
	contents := &backup.Contents{Dependencies: inv.Dependencies, HookWarning: inv.HookWarning}
	for _, repository := range repositories.Items {
		if repository.Spec.RepositoryType == velerov1.BackupRepositoryTypeKopia {
			contents.RepositoryCreatedAt = &repository.CreationTimestamp
		}
	}
	return backup.Report{Outcome: backup.Succeeded, Contents: contents}, nil
}

func (c Cluster) uploads(ctx context.Context, name string) ([]velerov2.DataUpload, error) {
	var list velerov2.DataUploadList
	if err := c.List(ctx, &list, client.InNamespace(c.namespace), client.MatchingLabels{velerov1.BackupNameLabel: name}); err != nil {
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
	files, _ := listFileBackups(ctx, c, name)
	for _, f := range files {
		if f.Status.Phase != velerov1.PodVolumeBackupPhaseCompleted && f.Status.Message != "" {
			faults = append(faults, fmt.Sprintf("volume %s of pod %s: %s", f.Spec.Volume, f.Spec.Pod.Name, f.Status.Message))
		}
	}
	return faults
}

// because continues a sentence with the causes that are not empty.
func because(causes []string) string {
	text := shorten(steady(strings.Join(slices.DeleteFunc(causes, func(cause string) bool { return cause == "" }), "; ")), 600)
	return strings.TrimSuffix(": "+strings.TrimSuffix(text, "."), ": ")
}

// shorten keeps the end of a long error, which has the root cause.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit/3]+" … "+text[len(text)-2*limit/3:], "")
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
