package restore

import (
	"context"
	"fmt"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The fence is a ResourceQuota of no pods. It holds against whatever would undo a scaling to
// zero: a pipeline, an operator, an autoscaler, a restore that is still at work. A namespace's
// own administrators cannot remove it.
const (
	fenceName                     = "tripod-fence"
	podCount  corev1.ResourceName = "count/pods"
)

func fenceOf(namespace string) *corev1.ResourceQuota {
	return &corev1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fenceName, Labels: map[string]string{velerov1.ExcludeFromBackupLabel: "true"}},
		Spec:       corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{podCount: resource.MustParse("0")}},
	}
}

// stopper brings a namespace to where no pod runs in it and none can start.
type stopper struct {
	*Driver
	namespace string
	// restores are the Velero Restores of the last try in this cluster.
	restores []string
	// empty is true when the look before this one found the fence closed and no pod.
	empty bool
}

// step says what the stop still waits for.
func (s *stopper) step(ctx context.Context) (waits string, _ error) {
	namespace, err := s.namespaceNamed(ctx, s.namespace)
	switch {
	case err != nil:
		return "", err
	case namespace == nil:
		return s.restoreAtWork(ctx)
	case !optedIn(namespace):
		return s.foreignPods(ctx)
	}
	fence, err := velero.Ensure(ctx, s.cluster, fenceOf(s.namespace))
	if err != nil {
		return "", fmt.Errorf("cannot block new pods in namespace %s: %w", s.namespace, err)
	}
	// Admission goes by the quota's status, and learns of it a moment later.
	most, counted := fence.Status.Hard[podCount]
	if err := s.tryPod(ctx, s.namespace); !counted || !most.IsZero() || !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
		return fmt.Sprintf("is waiting for ResourceQuota %s/%s to block new pods",
			s.namespace, fenceName), nil
	}
	var pods corev1.PodList
	if err := s.cluster.List(ctx, &pods, client.InNamespace(s.namespace)); err != nil {
		return "", fmt.Errorf("cannot list the pods: %w", err)
	}
	for i := range pods.Items {
		// The object goes when its kubelet has seen the containers end.
		if pod := &pods.Items[i]; pod.DeletionTimestamp == nil {
			if err := s.cluster.Delete(ctx, pod); client.IgnoreNotFound(err) != nil {
				return "", fmt.Errorf("cannot delete pod %s: %w", pod.Name, err)
			}
		}
	}
	before := s.empty
	switch s.empty = len(pods.Items) == 0; {
	case !s.empty:
		return fmt.Sprintf("is waiting for pod %s on node %q to terminate", pods.Items[0].Name, pods.Items[0].Spec.NodeName), nil
	case !before: // a pod that was admitted before the fence closed may be stored after the list
		return "is confirming that all pods in the namespace have stopped", nil
	}
	return "", nil
}

// Unused implements driver.Onlooker.
func (d *Driver) Unused(ctx context.Context, set driver.Dataset) (string, error) {
	var pods corev1.PodList
	if err := d.cluster.List(ctx, &pods, client.InNamespace(set.Namespace), client.Limit(1)); err != nil {
		return "", fmt.Errorf("cannot list the pods: %w", err)
	}
	if len(pods.Items) > 0 {
		return "", fmt.Errorf("pod %s/%s still exists", set.Namespace, pods.Items[0].Name)
	}
	return fmt.Sprintf("no pods remain in namespace %s", set.Namespace), nil
}

// restoreAtWork waits for a restore that is about to make the namespace.
func (s *stopper) restoreAtWork(ctx context.Context) (string, error) {
	if len(s.restores) == 0 {
		return "", nil
	}
	for _, name := range s.restores {
		if r, err := s.cluster.FindRestore(ctx, name); err != nil {
			return "", err
		} else if r != nil && !velero.Ended(r) {
			return fmt.Sprintf("is waiting for Velero's restore %s, which may still start pods. Let the restore finish, or delete the restore", name), nil
		}
	}
	// It may have ended since the namespace was looked for.
	if namespace, err := s.namespaceNamed(ctx, s.namespace); namespace == nil {
		return "", err
	}
	return fmt.Sprintf("is checking whether Velero's restore %s has started any pods", s.restores[0]), nil
}

// foreignPods leaves a namespace alone that the cluster does not lend to the hub.
func (s *stopper) foreignPods(ctx context.Context) (string, error) {
	var pods corev1.PodList
	if err := s.cluster.List(ctx, &pods, client.InNamespace(s.namespace), client.Limit(1)); err != nil || len(pods.Items) == 0 {
		return "", err
	}
	return "still has running pods, and Tripod has no permission to stop them: " + notOptedIn(s.namespace), nil
}

// tryPod asks the API server whether it would take a pod that the strictest PodSecurity allows.
func (d *Driver) tryPod(ctx context.Context, namespace string) error {
	return d.cluster.Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: fenceName + "-"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "trial", Image: "trial", SecurityContext: &corev1.SecurityContext{
			RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		}}}},
	}, client.DryRunAll)
}

// namespaceNamed is nil for one that does not exist.
func (d *Driver) namespaceNamed(ctx context.Context, name string) (*corev1.Namespace, error) {
	namespace := &corev1.Namespace{}
	if err := d.cluster.Get(ctx, client.ObjectKey{Name: name}, namespace); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return namespace, nil
}

// optedIn checks only that the label is present. The hub compared its value when it accepted the Dataset.
func optedIn(namespace *corev1.Namespace) bool {
	return namespace.Labels[v1alpha1.LabelHubNamespace] != "" && !v1alpha1.ReservedNamespace(namespace.Name) && namespace.Name != velero.Namespace
}

func notOptedIn(namespace string) string { return v1alpha1.HubNamespace{Name: namespace}.Refusal(nil) }
