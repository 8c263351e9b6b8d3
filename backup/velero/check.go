package velero

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	psa "k8s.io/pod-security-admission/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// labelCheck on a namespace names the backup that is checked in it.
	labelCheck  = "tripod.dev/backup-check"
	checkPrefix = "tripod-check-"
	checkJob    = "check"
)

// Check is the proof of one backup.
type Check struct {
	Policy *v1alpha1.BackupPolicy
	Backup v1alpha1.Backup
	// Restricted is true where the policy's namespace has the PodSecurity level restricted.
	// Every check meets baseline.
	Restricted bool
	// Classes maps the storage classes of the backup to this cluster's.
	Classes map[string]string
}

// CheckNamespace is where a backup is checked. Each try has a namespace of its own.
func CheckNamespace(b v1alpha1.Backup) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", b.Name, b.ChangedAt.Unix()))
	return fmt.Sprintf("%s%x", checkPrefix, sum[:8])
}

// Check restores a backup into a namespace apart, runs the policy's program on it, and says how
// far that has come. EndCheck removes what it makes.
func (c Cluster) Check(ctx context.Context, check Check) (backup.Report, error) {
	apart, err := c.isolate(ctx, CheckNamespace(check.Backup), check.Restricted,
		map[string]string{labelCheck: check.Backup.Name, LabelNamespace: check.Policy.Namespace})
	if err != nil {
		return backup.Report{}, err
	}
	restore, claimed, err := c.Restore(ctx,
		Order{Name: apart.Name, Backup: check.Backup.Name, Namespace: check.Policy.Namespace, Apart: apart, Classes: check.Classes})
	if err != nil || !claimed || restore.Outcome == backup.Failed {
		return restore, err
	}
	// The Job does not wait for the data: a class that binds to the first consumer gets
	// none before there is a pod. The pod cannot start before its claims are filled.
	var claims corev1.PersistentVolumeClaimList
	if err := c.List(ctx, &claims, client.InNamespace(apart.Name)); err != nil {
		return backup.Report{}, fmt.Errorf("cannot list the restored PersistentVolumeClaims: %w", err)
	}
	job, err := Ensure(ctx, c, jobOf(check, apart.Name, claims.Items))
	if err != nil {
		return backup.Report{}, fmt.Errorf("cannot create the Job that checks the restored backup: %w", err)
	}
	if restore.Outcome == backup.Pending {
		return restore, nil
	}
	return c.verdict(ctx, job), nil
}

// isolate makes a namespace apart, which nobody can enter or leave by the network.
func (c Cluster) isolate(ctx context.Context, name string, restricted bool, marks labels.Set) (*corev1.Namespace, error) {
	level := psa.LevelBaseline
	if restricted {
		level = psa.LevelRestricted
	}
	apart, err := Ensure(ctx, c,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels.Merge(marks, labels.Set{psa.EnforceLevelLabel: string(level)})}})
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot create namespace %s: %w", name, err)
	case !marks.AsSelector().Matches(labels.Set(apart.Labels)) || apart.Labels[v1alpha1.LabelHubNamespace] != "":
		return nil, fmt.Errorf("the restore needs a new namespace named %s, but an unrelated namespace with that name already exists", name)
	}
	_, err = Ensure(ctx, c, &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: name, Name: "apart"},
		Spec: networkingv1.NetworkPolicySpec{PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress}}})
	if err != nil {
		return nil, fmt.Errorf("cannot isolate namespace %s with a network policy: %w", name, err)
	}
	return apart, nil
}

func jobOf(check Check, namespace string, claims []corev1.PersistentVolumeClaim) *batchv1.Job {
	spec := check.Policy.Spec.Check
	program := corev1.Container{Name: checkJob, Image: spec.Image, Command: spec.Command,
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		Env:                      []corev1.EnvVar{{Name: "TRIPOD_BACKUP", Value: check.Backup.Name}},
		SecurityContext:          &corev1.SecurityContext{RunAsUser: spec.RunAsUser, AllowPrivilegeEscalation: new(false)}}
	if spec.Secret != "" {
		program.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: spec.Secret}}}}
	}
	if s := program.SecurityContext; check.Restricted {
		s.RunAsNonRoot, s.Capabilities = new(true), &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
		s.SeccompProfile = &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}
	}
	pod := corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever, AutomountServiceAccountToken: new(false)}
	for i, claim := range claims {
		if claim.Spec.Selector == nil { // Velero gives one to each claim that it fills
			continue
		}
		name, path := fmt.Sprint("claim-", i), "/claims/"+claim.Name
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name,
			VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}}})
		if mode := claim.Spec.VolumeMode; mode != nil && *mode == corev1.PersistentVolumeBlock {
			program.VolumeDevices = append(program.VolumeDevices, corev1.VolumeDevice{Name: name, DevicePath: path})
		} else {
			program.VolumeMounts = append(program.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: path})
		}
	}
	pod.Containers = []corev1.Container{program}
	return &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: checkJob},
		Spec: batchv1.JobSpec{BackoffLimit: new(int32(0)), Template: corev1.PodTemplateSpec{Spec: pod}}}
}

func (c Cluster) verdict(ctx context.Context, job *batchv1.Job) backup.Report {
	for _, end := range job.Status.Conditions {
		switch {
		case end.Status != corev1.ConditionTrue:
		case end.Type == batchv1.JobComplete:
			return backup.Report{Outcome: backup.Succeeded}
		case end.Type == batchv1.JobFailed:
			return failed("the backup was test-restored, but the Job that checks the restored data has failed%s", because(c.lastWords(ctx, job)))
		}
	}
	return pending("the backup was test-restored, and the Job that checks the restored data has not finished yet%s", because(c.lastWords(ctx, job)))
}

// lastWords say why the program of a check has failed, or cannot start.
func (c Cluster) lastWords(ctx context.Context, job *batchv1.Job) (words []string) {
	var pods corev1.PodList
	_ = c.List(ctx, &pods, client.InNamespace(job.Namespace)) // the verdict stands without them
	for _, pod := range pods.Items {
		for _, container := range pod.Status.ContainerStatuses {
			if end := container.State.Terminated; end != nil && end.ExitCode != 0 {
				words = append(words, fmt.Sprintf("exit code %d: %s", end.ExitCode, strings.TrimSpace(end.Message)))
			} else if wait := container.State.Waiting; wait != nil {
				words = append(words, wait.Message)
			}
		}
	}
	return words
}

// Checks are the namespaces of checks that this cluster has.
func (c Cluster) Checks(ctx context.Context) (names []string, _ error) {
	var list corev1.NamespaceList
	if err := c.List(ctx, &list, client.HasLabels{labelCheck}); err != nil {
		return nil, fmt.Errorf("cannot list the temporary namespaces of test restores: %w", err)
	}
	for _, n := range list.Items {
		if strings.HasPrefix(n.Name, checkPrefix) && n.Labels[v1alpha1.LabelHubNamespace] == "" && n.DeletionTimestamp == nil {
			names = append(names, n.Name)
		}
	}
	return names, nil
}

// EndCheck deletes the namespace of a check, with all that was made for the check.
func (c Cluster) EndCheck(ctx context.Context, namespace string) error {
	return client.IgnoreNotFound(c.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}))
}
