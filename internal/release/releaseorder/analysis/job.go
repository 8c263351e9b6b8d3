package analysis

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/retry"
)

// A Job is polled at a tenth of the time that the call has waited, within these bounds.
const minPollInterval, maxPollInterval = 200 * time.Millisecond, 5 * time.Second

var errJobDeleted = errors.New("was deleted before the hub saw its result")

// blockedReasons are the reasons of a waiting container that usually need a user's help.
var blockedReasons = []string{"ErrImageNeverPull", "ImagePullBackOff", "InvalidImageName", "CreateContainerConfigError", "CreateContainerError"}

func (a Analyzer) runMigration(ctx context.Context, task releaseorder.Task, migration v1alpha1.ReleaseMigration) (m v1alpha1.Measurement, _ error) {
	t, err := a.connect(ctx, task, task.Cluster)
	if err != nil {
		return m, err
	}
	job := NewJob(task, "migration/"+migration.Name, MigrationJob(migration), t.namespace)
	job, err = a.runJob(ctx, t, job, task.OnRunning, func(job *batchv1.Job) error {
		if task.HasRun {
			return fmt.Errorf("%s %w", describe(t, job), errJobDeleted)
		}
		return nil
	})
	switch {
	case errors.Is(err, errJobDeleted): // After NoData, the caller would repeat the migration without asking a user.
		return v1alpha1.Measurement{Result: v1alpha1.MeasurementFailed, Message: err.Error()}, nil
	case err != nil:
		return m, err
	}
	pod, _ := podOf(ctx, t, job) // The pod only improves the message.
	return jobMeasurement(t, job, pod), nil
}

func (a Analyzer) runCheckJob(ctx context.Context, task releaseorder.Task, check v1alpha1.ReleaseCheck,
	updated, stable releaseorder.Pods) (m v1alpha1.Measurement, _ error) {
	t, err := a.connect(ctx, task, task.Cluster)
	if err != nil {
		return m, err
	}
	job := NewJob(task, path.Join("check", check.Name, task.Cluster, task.Step), check.Job, t.namespace)
	if job, err = a.runJob(ctx, t, job, task.OnRunning, func(job *batchv1.Job) error { return addPodIPs(ctx, t, job, updated, stable) }); err != nil {
		return m, err
	}
	pod, err := podOf(ctx, t, job)
	if err != nil {
		return m, err
	}
	m = jobMeasurement(t, job, pod)
	if m.Result == v1alpha1.MeasurementPassed || exitOf(pod) != nil && !hasCondition(pod, corev1.DisruptionTarget) {
		return m, nil
	}
	// The failure says nothing about the application. Deleting the Job lets the next measurement create another one.
	if err := clusterjob.Delete(ctx, t.api, job); err != nil {
		return m, t.cannot("delete Job "+job.Name+" to repeat it", err)
	}
	return m, fmt.Errorf("%s will be repeated, because its container never started or its pod was evicted. See the Events in that namespace", describe(t, job))
}

// addPodIPs tells a check's Job the addresses of the ready pods. Those of another cluster would be meaningless to it.
func addPodIPs(ctx context.Context, t *target, job *batchv1.Job, updated, stable releaseorder.Pods) error {
	updatedPods, err := t.readyPods(ctx, updated.Selectors)
	var stablePods []corev1.Pod
	if err == nil && stable.Cluster == t.cluster && len(stable.Selectors) > 0 {
		stablePods, err = t.readyPods(ctx, stable.Selectors)
	}
	container := &job.Spec.Template.Spec.Containers[0]
	container.Env = append(container.Env, podIPs("TRIPOD_POD_IPS", updatedPods), podIPs("TRIPOD_STABLE_POD_IPS", stablePods))
	return err
}

func podIPs(name string, pods []corev1.Pod) corev1.EnvVar {
	addresses := make([]string, len(pods))
	for i := range pods {
		addresses[i] = pods[i].Status.PodIP
	}
	return corev1.EnvVar{Name: name, Value: strings.Join(addresses, ",")}
}

// runJob creates or finds a Job, and returns it when it has finished. After an error, the Job may still be running.
func (a Analyzer) runJob(ctx context.Context, t *target, want *batchv1.Job, onRunning func(), prepare func(*batchv1.Job) error) (*batchv1.Job, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(*want.Spec.ActiveDeadlineSeconds)*time.Second+time.Minute)
	defer cancel()
	job, err := clusterjob.Ensure(ctx, t.api, a.SealKey, want, prepare)
	switch {
	case errors.Is(err, errJobDeleted):
		return nil, err
	case err != nil:
		return nil, t.cannot("start Job "+want.Namespace+"/"+want.Name, err)
	}
	for uid, start := job.UID, time.Now(); ; {
		if _, finished := clusterjob.Result(job); finished {
			return job, nil
		}
		if ptr.Deref(job.Status.Ready, 0) == 0 {
			if err := checkNotBlocked(ctx, t, job); err != nil {
				return nil, err
			}
		} else if onRunning != nil {
			onRunning()
			onRunning = nil
		}
		if retry.Sleep(ctx, min(max(time.Since(start)/10, minPollInterval), maxPollInterval)) != nil {
			return nil, fmt.Errorf("%s has not finished", describe(t, want))
		}
		switch job, err = t.api.BatchV1().Jobs(want.Namespace).Get(ctx, want.Name, metav1.GetOptions{}); {
		case apierrors.IsNotFound(err), err == nil && job.UID != uid:
			return nil, fmt.Errorf("%s %w", describe(t, want), errJobDeleted)
		case err != nil:
			return nil, t.cannot("read Job "+want.Namespace+"/"+want.Name, err)
		}
	}
}

// checkNotBlocked reports a container that cannot start, so that users need not wait for the timeout to learn why.
func checkNotBlocked(ctx context.Context, t *target, job *batchv1.Job) error {
	pod, err := podOf(ctx, t, job)
	if pod == nil && err == nil && job.Status.Active+job.Status.Succeeded+job.Status.Failed == 0 {
		return checkPodCreation(ctx, t, job)
	}
	if pod != nil {
		if i := slices.IndexFunc(pod.Status.Conditions, isUnschedulable); i >= 0 {
			return fmt.Errorf("the pod of %s cannot be scheduled. The scheduler reports %q", describe(t, job), pod.Status.Conditions[i].Message)
		}
	}
	if waiting := stateOf(pod).Waiting; waiting != nil && slices.Contains(blockedReasons, waiting.Reason) {
		return fmt.Errorf("%s cannot start its container (%s). The kubelet reports %q", describe(t, job), waiting.Reason, waiting.Message)
	}
	return err
}

func isUnschedulable(c corev1.PodCondition) bool {
	return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable
}

// checkPodCreation reports why a quota or an admission policy refuses a Job's pod. Only an Event records that.
func checkPodCreation(ctx context.Context, t *target, job *batchv1.Job) error {
	selector := fields.Set{"involvedObject.uid": string(job.UID), "reason": "FailedCreate"}.String()
	events, err := t.api.CoreV1().Events(job.Namespace).List(ctx, metav1.ListOptions{FieldSelector: selector})
	if err != nil || len(events.Items) == 0 {
		return nil //nolint:nilerr // Without Events, the Job's deadline still applies.
	}
	// The pod's name is random, and would change the order's status with every attempt.
	message := regexp.MustCompile(`"`+job.Name+`-\w+" `).ReplaceAllString(events.Items[len(events.Items)-1].Message, "")
	return fmt.Errorf("%s cannot create its pod. If a quota needs them, set the Job's requests and limits in another order. Kubernetes reports %q",
		describe(t, job), message)
}

// podOf returns nil if a Job has no pod.
func podOf(ctx context.Context, t *target, job *batchv1.Job) (*corev1.Pod, error) {
	pods, err := t.pods(ctx, labelJob+"="+job.Spec.Template.Labels[labelJob])
	for i := range pods {
		if metav1.IsControlledBy(&pods[i], job) {
			return &pods[i], nil
		}
	}
	return nil, err
}

// stateOf accepts a nil pod.
func stateOf(pod *corev1.Pod) corev1.ContainerState {
	if pod != nil {
		for _, status := range pod.Status.ContainerStatuses {
			if status.Name == containerName {
				return status.State
			}
		}
	}
	return corev1.ContainerState{}
}

// exitOf returns nil unless the Job's container has started and exited. A container that never started can also be
// terminated, and its start time is then missing or the Unix epoch.
func exitOf(pod *corev1.Pod) *corev1.ContainerStateTerminated {
	if exit := stateOf(pod).Terminated; exit != nil && exit.StartedAt.Unix() > 0 {
		return exit
	}
	return nil
}

func jobMeasurement(t *target, job *batchv1.Job, pod *corev1.Pod) v1alpha1.Measurement {
	result, _ := clusterjob.Result(job)
	if result.Type == batchv1.JobComplete {
		return v1alpha1.Measurement{Result: v1alpha1.MeasurementPassed, Message: describe(t, job) + " completed"}
	}
	what, command := "failed", "describe"
	if exit := exitOf(pod); exit != nil {
		what, command = fmt.Sprintf("failed with exit code %d", exit.ExitCode), "logs"
	}
	if result.Reason == batchv1.JobReasonDeadlineExceeded || pod != nil && pod.Status.Reason == "DeadlineExceeded" {
		what = "timed out"
	}
	return v1alpha1.Measurement{Result: v1alpha1.MeasurementFailed,
		Message: fmt.Sprintf("%s %s. For details, run `kubectl %s -n %s job/%s` in that cluster", describe(t, job), what, command, job.Namespace, job.Name)}
}

func describe(t *target, job *batchv1.Job) string {
	return fmt.Sprintf("Job %s/%s in cluster %s", job.Namespace, job.Name, t.cluster)
}
