package analysis

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strconv"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/release/releaseorder"
)

const (
	labelJob      = "tripod.dev/release-job"
	containerName = "job"
	// retentionSeconds is long, so that the hub finds a finished migration after an outage instead of repeating it.
	retentionSeconds = 7 * 24 * 60 * 60
	// schedulingSeconds is the time by which a Job's deadline exceeds that of its pod. The pod's deadline keeps the pod
	// with its log and container status. The Job's deadline deletes it, and also covers a pod that is never scheduled.
	schedulingSeconds = 60
)

// MigrationJob returns the Job of a migration. PGAPPNAME lets the database of a cell tell the migration from the application.
func MigrationJob(migration v1alpha1.ReleaseMigration) *v1alpha1.ReleaseJob {
	migration.Job.Env = labels.Merge(labels.Set{"PGAPPNAME": cellcommand.MigrationSession}, migration.Job.Env)
	return &migration.Job
}

// NewJob returns a Job for a task in the hub's namespace. name identifies the work within the task's application, and
// is equal across attempts. Admission calls NewJob too, to show the Job to the hub's policies.
func NewJob(task releaseorder.Task, name string, spec *v1alpha1.ReleaseJob, namespace *corev1.Namespace) *batchv1.Job {
	key := path.Join(string(task.Order.UID), task.Application.Name, name)
	attempt := fmt.Sprintf("%s/%d", key, task.Attempt)
	id := fmt.Sprintf("%.10x", sha256.Sum256([]byte(attempt)))
	container := corev1.Container{Name: containerName, Image: spec.Image, Command: spec.Command, Args: spec.Args,
		Resources: corev1.ResourceRequirements{Requests: spec.Requests, Limits: spec.Limits},
		Env: clusterjob.Env(labels.Merge(spec.Env, labels.Set{
			"TRIPOD_RELEASE_ORDER":   task.Order.Namespace + "/" + task.Order.Name,
			"TRIPOD_APPLICATION":     task.Application.Name,
			"TRIPOD_REVISION":        strconv.FormatInt(task.Application.Revision, 10),
			"TRIPOD_CLUSTER":         task.Cluster,
			"TRIPOD_IDEMPOTENCY_KEY": key,
		}))}
	if spec.EnvFromSecret != "" {
		container.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: spec.EnvFromSecret}}}}
	}
	timeout := int64(spec.TimeoutSeconds)
	job := &batchv1.Job{
		TypeMeta: metav1.TypeMeta{APIVersion: batchv1.SchemeGroupVersion.String(), Kind: "Job"},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace.Name, Name: "tripod-release-" + id,
			Labels: map[string]string{labelJob: id}, Annotations: map[string]string{clusterjob.AnnotationAttempt: attempt}},
		Spec: batchv1.JobSpec{
			BackoffLimit: new(int32(0)), ActiveDeadlineSeconds: new(timeout + schedulingSeconds), TTLSecondsAfterFinished: new(int32(retentionSeconds)),
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{labelJob: id}},
				Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyNever, ActiveDeadlineSeconds: &timeout,
					ServiceAccountName: spec.ServiceAccountName, Containers: []corev1.Container{container}},
			},
		},
	}
	clusterjob.FitPodSecurity(job, namespace)
	return job
}
