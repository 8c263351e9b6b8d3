package hook

import (
	"context"
	"errors"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/internal/controller/clusterjob"
)

// refused reports whether an error is permanent.
func refused(err error) bool {
	return errors.Is(err, clusterjob.ErrNameTaken) || errors.Is(err, clusterjob.ErrNotOptedIn) || errors.Is(err, errPlacedReplicas) ||
		apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err)
}

// ownJob returns the attempt's Job, and creates it if necessary.
func (r *Runner) ownJob(ctx context.Context, client kubernetes.Interface, job *batchv1.Job, judged bool) (*batchv1.Job, error) {
	return clusterjob.Ensure(ctx, client, r.cfg.SealKey, job, func(job *batchv1.Job) error {
		if !judged {
			return nil
		}
		return r.fitNamespace(ctx, client, job)
	})
}

// fitNamespace refuses a namespace that is not opted in, and applies the Pod Security level of the hub's namespace.
func (r *Runner) fitNamespace(ctx context.Context, client kubernetes.Interface, job *batchv1.Job) error {
	inHub, err := r.optedIn(ctx, client, job.Namespace)
	if err == nil {
		clusterjob.FitPodSecurity(job, inHub)
	}
	return err
}

// optedIn returns the hub's namespace to which a cluster has opted in its namespace of that name.
func (r *Runner) optedIn(ctx context.Context, client kubernetes.Interface, name string) (*corev1.Namespace, error) {
	inHub, err := r.cfg.Namespace(ctx, name)
	if apierrors.IsNotFound(err) {
		inHub, err = &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, nil
	}
	if err != nil {
		return nil, err
	}
	return inHub, clusterjob.CheckOptIn(ctx, client, inHub)
}
