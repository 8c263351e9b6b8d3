package clusterjob

import (
	"context"
	"errors"
	"fmt"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	psa "k8s.io/pod-security-admission/api"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ErrNotOptedIn means that the hub may not act in a cluster's namespace.
var ErrNotOptedIn = errors.New("the hub has no permissions in the namespace")

// CheckOptIn returns nil if a cluster has opted its namespace in to the hub's namespace of the same name.
func CheckOptIn(ctx context.Context, cluster kubernetes.Interface, inHub *corev1.Namespace) error {
	inCluster, err := cluster.CoreV1().Namespaces().Get(ctx, inHub.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if ours := (v1alpha1.HubNamespace{Name: inHub.Name, UID: inHub.UID}); !ours.Has(inCluster.Labels) {
		return fmt.Errorf("%w, because %s", ErrNotOptedIn, ours.Refusal(inCluster.Labels))
	}
	return nil
}

// FitPodSecurity makes a Job's only container meet the Pod Security level of the hub's namespace. The Job must already
// meet the level baseline.
func FitPodSecurity(job *batchv1.Job, inHub *corev1.Namespace) {
	if level, set := inHub.Labels[psa.EnforceLevelLabel]; set && level != string(psa.LevelBaseline) && level != string(psa.LevelPrivileged) {
		job.Spec.Template.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{
			RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false),
			Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		}
	}
}
