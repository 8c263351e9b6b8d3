package analysis

import (
	"context"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/release/releaseorder"
)

const (
	// annotationCancelled on a migration's Job says how far its pod had come when the hub stopped it.
	annotationCancelled = "tripod.dev/cancelled"
	cancelledWithoutPod = "WithoutPod"
	cancelledBlocked    = "Blocked"
	cancelledStarting   = "Starting"

	cancelTimeout = 30 * time.Second
)

// Cancel implements releaseorder.Analyzer.
func (a Analyzer) Cancel(ctx context.Context, task releaseorder.Task, migration v1alpha1.ReleaseMigration) v1alpha1.Measurement {
	ctx, cancel := context.WithTimeout(ctx, cancelTimeout)
	defer cancel()
	return finish(a.cancelMigration(ctx, task, migration))
}

// cancelMigration makes the Job fail instead of deleting it, and creates a missing one in that state. A delayed call of
// Migrate then finds the Job, and starts nothing.
func (a Analyzer) cancelMigration(ctx context.Context, task releaseorder.Task, migration v1alpha1.ReleaseMigration) (m v1alpha1.Measurement, _ error) {
	t, err := a.connect(ctx, task, task.Cluster)
	if err != nil {
		return m, err
	}
	want := NewJob(task, "migration/"+migration.Name, MigrationJob(migration), t.namespace)
	job, err := clusterjob.Ensure(ctx, t.api, a.SealKey, want, func(job *batchv1.Job) error {
		job.Annotations[annotationCancelled], job.Spec.Parallelism, job.Spec.ActiveDeadlineSeconds = cancelledWithoutPod, new(int32(0)), new(int64(1))
		return nil
	})
	if err != nil {
		return m, t.cannot("cancel Job "+want.Namespace+"/"+want.Name, err)
	}
	if job.Annotations[annotationCancelled] == "" {
		pod, err := podOf(ctx, t, job)
		if err != nil {
			return m, err
		}
		if _, finished := clusterjob.Result(job); finished || hasStarted(pod) || job.Status.Failed+job.Status.Succeeded > 0 {
			return v1alpha1.Measurement{Result: v1alpha1.MeasurementFailed, Message: describe(t, job) + " had already started, and was not stopped"}, nil
		}
		if job, err = stopJob(ctx, t, job, pod); err != nil {
			return m, err
		}
	}
	return awaitCancelled(ctx, t, job)
}

func hasStarted(pod *corev1.Pod) bool { return stateOf(pod).Running != nil || exitOf(pod) != nil }

// stopJob fails if the Job has changed since it was read. pod may be nil.
func stopJob(ctx context.Context, t *target, job *batchv1.Job, pod *corev1.Pod) (*batchv1.Job, error) {
	state := cancelledStarting
	switch waiting := stateOf(pod).Waiting; {
	case pod == nil && job.Status.Active == 0:
		state = cancelledWithoutPod
	case pod != nil && pod.Spec.NodeName == "", waiting != nil && slices.Contains(blockedReasons, waiting.Reason):
		state = cancelledBlocked
	}
	patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":{%q:%q}},"spec":{"parallelism":0,"activeDeadlineSeconds":1}}`,
		job.ResourceVersion, annotationCancelled, state)
	stopped, err := t.api.BatchV1().Jobs(job.Namespace).Patch(ctx, job.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		return nil, t.cannot("cancel Job "+job.Namespace+"/"+job.Name, err)
	}
	return stopped, nil
}

// awaitCancelled waits until the Job has failed, which Kubernetes reports only after its pod has ended.
func awaitCancelled(ctx context.Context, t *target, job *batchv1.Job) (v1alpha1.Measurement, error) {
	state := job.Annotations[annotationCancelled]
	mayHaveRun := state == cancelledStarting
	err := wait.PollUntilContextCancel(ctx, minPollInterval, true, func(ctx context.Context) (bool, error) {
		current, err := t.api.BatchV1().Jobs(job.Namespace).Get(ctx, job.Name, metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		pods, err := t.api.CoreV1().Pods(job.Namespace).List(ctx, metav1.ListOptions{LabelSelector: labelJob + "=" + job.Spec.Template.Labels[labelJob]})
		if err != nil {
			return false, err
		}
		mayHaveRun = mayHaveRun || current.Status.Succeeded > 0 || state == cancelledWithoutPod && current.Status.Failed > 0 ||
			slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool { return hasStarted(&pod) })
		_, finished := clusterjob.Result(current)
		return finished, nil
	})
	switch {
	case err != nil:
		return v1alpha1.Measurement{}, t.cannot("confirm the end of Job "+job.Namespace+"/"+job.Name, err)
	case mayHaveRun:
		return v1alpha1.Measurement{Result: v1alpha1.MeasurementFailed, Message: describe(t, job) + " was stopped while its pod started, and may have run"}, nil
	}
	return v1alpha1.Measurement{Result: v1alpha1.MeasurementPassed, Message: describe(t, job) + " was cancelled before it started"}, nil
}
