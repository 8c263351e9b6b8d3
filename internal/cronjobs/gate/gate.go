// Package gate sets and removes a CronJob's start gate. Kubernetes creates the Jobs of a gated CronJob
// suspended, so they run no pod until the hub resumes them.
package gate

import (
	"errors"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Values of v1alpha1.LabelStartGate.
const (
	Closed = "closed"
	Open   = "open"
)

// LabelKueueQueue on a Job lets Kueue suspend and resume it.
const LabelKueueQueue = "kueue.x-k8s.io/queue-name"

// ErrOtherController means that the gate would not hold, because another controller resumes the Jobs.
var ErrOtherController = errors.New("another controller decides when its Jobs start, because spec.jobTemplate sets suspend or names a Kueue queue")

// IsClosed is true for a gated CronJob, and for one of its Jobs that the hub has not resumed.
func IsClosed(o metav1.Object) bool { return o.GetLabels()[v1alpha1.LabelStartGate] == Closed }

// IsWaiting is true for a Job that neither the hub nor an operator has resumed.
func IsWaiting(job *batchv1.Job) bool { return IsClosed(job) && ptr.Deref(job.Spec.Suspend, false) }

// Application names the standby application that has gated a CronJob or Job. It is empty for a placed one.
func Application(o metav1.Object) string {
	return o.GetAnnotations()[v1alpha1.AnnotationStartGateApplication]
}

// Check returns ErrOtherController for a CronJob that cannot be gated.
func Check(cronJob *unstructured.Unstructured) error {
	suspended, _, _ := unstructured.NestedBool(cronJob.Object, "spec", "jobTemplate", "spec", "suspend")
	labels, _, _ := unstructured.NestedStringMap(cronJob.Object, "spec", "jobTemplate", "metadata", "labels")
	if ours := IsClosed(cronJob) || labels[v1alpha1.LabelStartGate] == Closed; suspended && !ours || labels[LabelKueueQueue] != "" {
		return ErrOtherController
	}
	return nil
}

// Close gates a CronJob that has passed Check. application is empty for a placed CronJob.
func Close(cronJob *unstructured.Unstructured, application string) {
	set(cronJob.Object, true, "spec", "jobTemplate", "spec", "suspend")
	for _, metadata := range metadataPaths() {
		set(cronJob.Object, Closed, append(metadata, "labels", v1alpha1.LabelStartGate)...)
		if path := slices.Concat(metadata, []string{"annotations", v1alpha1.AnnotationStartGateApplication}); application != "" {
			set(cronJob.Object, application, path...)
		} else {
			remove(cronJob.Object, path...)
		}
	}
}

// ClosePlaced gates a manifest if it is a CronJob with v1alpha1.AnnotationAtMostOnce.
func ClosePlaced(manifest *unstructured.Unstructured) error {
	if manifest.GetKind() != "CronJob" || manifest.GetAPIVersion() != "batch/v1" {
		return nil
	}
	switch value, found := manifest.GetAnnotations()[v1alpha1.AnnotationAtMostOnce]; {
	case !found || value == "false":
		return nil
	case value != "true":
		return fmt.Errorf(`the annotation %s is %q. Set it to "true" or "false"`, v1alpha1.AnnotationAtMostOnce, value)
	}
	if err := Check(manifest); err != nil {
		return fmt.Errorf("%w. Remove that setting, or the annotation %s", err, v1alpha1.AnnotationAtMostOnce)
	}
	Close(manifest, "")
	return nil
}

// Remove undoes Close.
func Remove(cronJob *unstructured.Unstructured) {
	remove(cronJob.Object, "spec", "jobTemplate", "spec", "suspend")
	for _, metadata := range metadataPaths() {
		remove(cronJob.Object, append(metadata, "labels", v1alpha1.LabelStartGate)...)
		remove(cronJob.Object, append(metadata, "annotations", v1alpha1.AnnotationStartGateApplication)...)
	}
}

func metadataPaths() [][]string { return [][]string{{"metadata"}, {"spec", "jobTemplate", "metadata"}} }

// set also replaces a parent that is null, which a manifest may have.
func set(object map[string]any, value any, path ...string) {
	for _, field := range path[:len(path)-1] {
		child, isMap := object[field].(map[string]any)
		if !isMap {
			child = map[string]any{}
			object[field] = child
		}
		object = child
	}
	object[path[len(path)-1]] = value
}

// remove also removes the field's parent if that becomes empty, as the API server does.
func remove(object map[string]any, path ...string) {
	unstructured.RemoveNestedField(object, path...)
	parent := path[:len(path)-1]
	if rest, found, _ := unstructured.NestedMap(object, parent...); found && len(rest) == 0 {
		unstructured.RemoveNestedField(object, parent...)
	}
}
