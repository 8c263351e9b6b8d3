package cronjobs

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/gate"
	"tripod.dev/tripod/internal/cronjobs/plan"
)

const (
	fieldManager   = "tripod-cronjobs"
	requestTimeout = 5 * time.Second
)

// isConnected is false for nil and for a cluster whose lease has expired, so that no request waits for its timeout.
func isConnected(c *v1alpha1.Cluster) bool {
	return c != nil && c.HasJoined() && !meta.IsStatusConditionFalse(c.Status.Conditions, v1alpha1.ConditionLeased)
}

func isDeclaredLost(c *v1alpha1.Cluster) bool {
	evacuated := meta.FindStatusCondition(c.Status.Conditions, v1alpha1.ConditionRegionEvacuated)
	return evacuated != nil && evacuated.Reason == "Lost"
}

// observation is what the hub has read of one CronJob in one cluster.
type observation struct {
	api kubernetes.Interface
	// cronJob is nil if the cluster has none.
	cronJob *unstructured.Unstructured
	// jobs are by UID.
	jobs     map[string]*batchv1.Job
	settings *plan.CronJob
	summary  []plan.Job
}

func observe(ctx context.Context, api kubernetes.Interface, k key) (*observation, error) {
	o := &observation{api: api, jobs: map[string]*batchv1.Job{}}
	belongs := func(object metav1.Object) bool {
		return object.GetLabels()[v1alpha1.LabelStartGate] == "" || gate.Application(object) == k.application
	}
	cronJob, err := api.BatchV1().CronJobs(k.namespace).Get(ctx, k.cronJob, metav1.GetOptions{})
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("cannot read the CronJob: %w", err)
	}
	if err == nil && belongs(cronJob) {
		cronJob.SetGroupVersionKind(batchv1.SchemeGroupVersion.WithKind("CronJob"))
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(cronJob)
		if err != nil {
			return nil, fmt.Errorf("cannot convert the CronJob: %w", err)
		}
		o.cronJob = &unstructured.Unstructured{Object: fields}
		o.settings = settingsOf(cronJob, o.cronJob.DeepCopy())
	}
	// A Job from before the gate has no label to select it by.
	jobs, err := api.BatchV1().Jobs(k.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list Jobs: %w", err)
	}
	for _, job := range jobs.Items {
		if cronJobOf(&job) == k.cronJob && belongs(&job) {
			o.jobs[string(job.UID)], o.summary = &job, append(o.summary, summarize(&job))
		}
	}
	return o, nil
}

// settingsOf changes declared, which must be a copy of cronJob.
func settingsOf(cronJob *batchv1.CronJob, declared *unstructured.Unstructured) *plan.CronJob {
	s := &plan.CronJob{
		Schedule: cronJob.Spec.Schedule, Policy: cronJob.Spec.ConcurrencyPolicy, Gated: gate.IsClosed(cronJob),
		Suspended: ptr.Deref(cronJob.Spec.Suspend, false), HasScheduled: cronJob.Status.LastScheduleTime != nil,
		ReleasedJobs: strings.Fields(strings.ReplaceAll(cronJob.Annotations[v1alpha1.AnnotationReleaseJobs], ",", " ")),
	}
	halt.Restore(declared)
	s.SuspendedByUser, _, _ = unstructured.NestedBool(declared.Object, "spec", "suspend")
	if zone := cronJob.Spec.TimeZone; zone != nil && !strings.Contains(s.Schedule, "TZ") {
		s.Schedule = "TZ=" + *zone + " " + s.Schedule
	}
	if seconds := cronJob.Spec.StartingDeadlineSeconds; seconds != nil {
		s.Deadline = new(time.Duration(min(*seconds, math.MaxInt32)) * time.Second)
	}
	if value, found := cronJob.Annotations[v1alpha1.AnnotationUnknownJobTimeout]; found {
		s.UnknownJobTimeout, _ = time.ParseDuration(value)
		s.InvalidTimeout = s.UnknownJobTimeout <= 0
	}
	return s
}

func summarize(job *batchv1.Job) plan.Job {
	s := plan.Job{Name: job.Name, UID: string(job.UID), Deleting: job.DeletionTimestamp != nil, Waiting: gate.IsWaiting(job)}
	s.ScheduledTime, _ = time.Parse(time.RFC3339, job.Annotations[batchv1.CronJobScheduledTimestampAnnotation]) // A manual Job has none.
	for _, c := range job.Status.Conditions {
		switch {
		case c.Status != corev1.ConditionTrue:
		case c.Type == batchv1.JobComplete:
			s.Result, s.Waiting = v1alpha1.JobSucceeded, false
		case c.Type == batchv1.JobFailed:
			s.Result, s.Waiting = v1alpha1.JobFailed, false
		}
	}
	return s
}

func (o *observation) perform(ctx context.Context, verb plan.Verb, uid string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	job := o.jobs[uid]
	jobs := o.api.BatchV1().Jobs(job.Namespace)
	if verb == plan.Delete {
		// A started Job must remain until its pods are gone, because it blocks the next Job under Forbid.
		propagation := metav1.DeletePropagationForeground
		if summarize(job).Waiting {
			propagation = metav1.DeletePropagationBackground
		}
		return client.IgnoreNotFound(jobs.Delete(ctx, job.Name, metav1.DeleteOptions{
			Preconditions: &metav1.Preconditions{UID: &job.UID, ResourceVersion: &job.ResourceVersion}, PropagationPolicy: &propagation}))
	}
	opened := labels.Set{v1alpha1.LabelStartGate: gate.Open}
	if len(job.Labels) == 1 { // Without the gate's label, Kubernetes would have given the Job the labels of its pods.
		opened = labels.Merge(job.Spec.Template.Labels, opened)
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": job.UID, "resourceVersion": job.ResourceVersion, "labels": opened}, "spec": map[string]any{"suspend": false}})
	if err == nil {
		_, err = jobs.Patch(ctx, job.Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldManager})
	}
	return client.IgnoreNotFound(err)
}

func (o *observation) removeGate(ctx context.Context) error {
	if o.cronJob == nil || !gate.IsClosed(o.cronJob) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	wanted := o.cronJob.DeepCopy()
	gate.Remove(wanted)
	patch, err := client.MergeFromWithOptions(o.cronJob, client.MergeFromWithOptimisticLock{}).Data(wanted)
	if err == nil {
		_, err = o.api.BatchV1().CronJobs(wanted.GetNamespace()).Patch(ctx, wanted.GetName(), types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: fieldManager})
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cannot remove the start gate: %w", err)
	}
	return nil
}
