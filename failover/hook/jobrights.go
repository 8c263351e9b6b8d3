package hook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	psa "k8s.io/pod-security-admission/api"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// sealComment holds a Job's seal. People who may edit in the Job's namespace can make a Job
// with any name and annotation, but not with the UID of another one.
const sealComment = "tripod.dev/seal"

var (
	errNameTaken = errors.New("another Job has the same name, and was not changed")
	errNotLent   = errors.New("the hub has no permissions in the hook's namespace")
	errUnsealed  = errors.New("the hub is replacing a Job of the same name that it did not create")
)

// refused is true for an error that asking again does not mend.
func refused(err error) bool {
	return errors.Is(err, errNameTaken) || errors.Is(err, errNotLent) || errors.Is(err, errPlacedReplicas) ||
		apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err)
}

// ownJob returns the attempt's Job, which this leader or an earlier one has made. A Job that
// only says that it is the attempt's is removed.
func (r *Runner) ownJob(ctx context.Context, client kubernetes.Interface, job *batchv1.Job, judged bool) (*batchv1.Job, error) {
	jobs := client.BatchV1().Jobs(job.Namespace)
	found, err := jobs.Get(ctx, job.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return r.makeSealed(ctx, client, job.DeepCopy(), judged)
	case err != nil:
		return nil, err
	case found.Annotations[attemptComment] != job.Annotations[attemptComment]:
		return nil, errNameTaken
	case hmac.Equal([]byte(found.Annotations[sealComment]), []byte(r.seal(found))):
		return found, nil
	}
	return nil, errors.Join(errUnsealed, jobs.Delete(ctx, job.Name, metav1.DeleteOptions{
		Preconditions: &metav1.Preconditions{UID: &found.UID, ResourceVersion: &found.ResourceVersion}, PropagationPolicy: new(metav1.DeletePropagationBackground),
	}))
}

// makeSealed makes the Job suspended, and starts it with the write that seals it: a Job of
// the hub's that has no seal has not run.
func (r *Runner) makeSealed(ctx context.Context, client kubernetes.Interface, job *batchv1.Job, judged bool) (*batchv1.Job, error) {
	if judged {
		if err := r.fitNamespace(ctx, client, job); err != nil {
			return nil, err
		}
	}
	jobs := client.BatchV1().Jobs(job.Namespace)
	job.UID, job.Spec.Suspend = "", new(true)
	made, err := jobs.Create(ctx, job, metav1.CreateOptions{})
	if err != nil {
		return nil, err
	}
	start := fmt.Appendf(nil, `{"metadata":{"uid":%q,"annotations":{%q:%q}},"spec":{"suspend":false}}`, made.UID, sealComment, r.seal(made))
	made, err = jobs.Patch(ctx, job.Name, types.MergePatchType, start, metav1.PatchOptions{})
	if apierrors.IsInvalid(err) { // the UID is another one by now
		return nil, errUnsealed
	}
	return made, err
}

func (r *Runner) seal(job *batchv1.Job) string {
	mac := hmac.New(sha256.New, r.cfg.SealKey)
	mac.Write([]byte(job.Name + "/" + string(job.UID)))
	return hex.EncodeToString(mac.Sum(nil))
}

// fitNamespace refuses a namespace that the cluster has not lent to the hub, and has the Job's
// pod meet the PodSecurity level of the hub's namespace. Every such pod meets "baseline".
func (r *Runner) fitNamespace(ctx context.Context, client kubernetes.Interface, job *batchv1.Job) error {
	inHub, err := r.lent(ctx, client, job.Namespace)
	if err != nil {
		return err
	}
	if level, set := inHub.Labels[psa.EnforceLevelLabel]; set && level != string(psa.LevelBaseline) && level != string(psa.LevelPrivileged) {
		job.Spec.Template.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{
			RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false),
			Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		}
	}
	return nil
}

// lent returns the hub's namespace to which a cluster has lent its namespace of that name.
func (r *Runner) lent(ctx context.Context, client kubernetes.Interface, name string) (*corev1.Namespace, error) {
	inHub, err := r.cfg.Namespace(ctx, name)
	if apierrors.IsNotFound(err) {
		inHub, err = &corev1.Namespace{}, nil
	}
	if err != nil {
		return nil, err
	}
	there, err := client.CoreV1().Namespaces().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	if ours := (v1alpha1.HubNamespace{Name: name, UID: inHub.UID}); !ours.Has(there.Labels) {
		return nil, fmt.Errorf("%w: %s", errNotLent, ours.Refusal(there.Labels))
	}
	return inHub, nil
}
