// Package clusterjob creates the Jobs of recovery hooks and release orders in member clusters.
//
// The hub trusts a Job's result, but users of its namespace can create a Job with any name and annotations. They cannot
// choose its UID, so the hub seals each of its Jobs with a MAC of the name and the UID.
package clusterjob

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

const (
	// AnnotationAttempt identifies the work that a Job does. Callers of Ensure must set it.
	AnnotationAttempt = "tripod.dev/attempt"
	annotationSeal    = "tripod.dev/seal"
)

var (
	// ErrNameTaken is permanent.
	ErrNameTaken = errors.New("another Job has the same name, and was not changed")
	// ErrUnsealed asks the caller to retry.
	ErrUnsealed = errors.New("the hub is replacing a Job of the same name that it did not create")
)

// SealKey is a secret that all hub members share.
type SealKey []byte

// Ensure returns the sealed Job that this leader or an earlier one has created. If there is none, it passes a copy of
// job to prepare, and creates that copy. It deletes an unsealed Job that claims to be the same attempt.
func Ensure(ctx context.Context, cluster kubernetes.Interface, key SealKey, job *batchv1.Job, prepare func(*batchv1.Job) error) (*batchv1.Job, error) {
	found, err := cluster.BatchV1().Jobs(job.Namespace).Get(ctx, job.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		job = job.DeepCopy()
		if err := prepare(job); err != nil {
			return nil, err
		}
		return createSealed(ctx, cluster, key, job)
	case err != nil:
		return nil, err
	case found.Annotations[AnnotationAttempt] != job.Annotations[AnnotationAttempt]:
		return nil, ErrNameTaken
	case hmac.Equal([]byte(found.Annotations[annotationSeal]), []byte(key.seal(found))):
		return found, nil
	}
	return nil, errors.Join(ErrUnsealed, Delete(ctx, cluster, found))
}

// createSealed creates the Job suspended, and starts it with the write that seals it. So an unsealed Job of the hub has
// never run.
func createSealed(ctx context.Context, cluster kubernetes.Interface, key SealKey, job *batchv1.Job) (*batchv1.Job, error) {
	jobs := cluster.BatchV1().Jobs(job.Namespace)
	job.UID, job.Spec.Suspend = "", new(true)
	created, err := jobs.Create(ctx, job, metav1.CreateOptions{})
	if err != nil {
		return nil, err
	}
	start := fmt.Appendf(nil, `{"metadata":{"uid":%q,"annotations":{%q:%q}},"spec":{"suspend":false}}`, created.UID, annotationSeal, key.seal(created))
	created, err = jobs.Patch(ctx, job.Name, types.MergePatchType, start, metav1.PatchOptions{})
	if apierrors.IsInvalid(err) { // The Job has been replaced, and has another UID.
		return nil, ErrUnsealed
	}
	return created, err
}

func (k SealKey) seal(job *batchv1.Job) string {
	mac := hmac.New(sha256.New, k)
	mac.Write([]byte(job.Name + "/" + string(job.UID)))
	return hex.EncodeToString(mac.Sum(nil))
}

// Delete deletes a Job and its pods, unless the Job has changed since it was read.
func Delete(ctx context.Context, cluster kubernetes.Interface, job *batchv1.Job) error {
	return cluster.BatchV1().Jobs(job.Namespace).Delete(ctx, job.Name, metav1.DeleteOptions{
		Preconditions: &metav1.Preconditions{UID: &job.UID, ResourceVersion: &job.ResourceVersion}, PropagationPolicy: new(metav1.DeletePropagationBackground),
	})
}

// Result returns the condition Complete or Failed of a finished Job.
func Result(job *batchv1.Job) (_ batchv1.JobCondition, finished bool) {
	for _, c := range job.Status.Conditions {
		if c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) {
			return c, true
		}
	}
	return batchv1.JobCondition{}, false
}

// Env returns environment variables, sorted by name.
func Env(values map[string]string) (env []corev1.EnvVar) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		env = append(env, corev1.EnvVar{Name: name, Value: values[name]})
	}
	return env
}
