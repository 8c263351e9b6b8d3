package arrive

import (
	"context"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// brokenImage makes a Job's pod fail, and cannot be pulled for other pods.
const brokenImage = "broken"

// pulls lets the pods of an image start.
func (s *server) pulls(namespace, image string) { s.pulled.Store(namespace+"/"+image, true) }

// runKubelet stands in for a node: it writes the statuses of pods, and runs nothing.
func (s *server) runKubelet(t *testing.T) {
	room := corev1.ResourceList{"cpu": resource.MustParse("1k"), "memory": resource.MustParse("1Pi"), "pods": resource.MustParse("10k")}
	must(t, client.IgnoreAlreadyExists(s.Create(t.Context(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "node"},
		Status:     corev1.NodeStatus{Capacity: room, Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	})))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		// The next round repeats a request that fails.
		wait.UntilWithContext(t.Context(), func(ctx context.Context) {
			var pods corev1.PodList
			_ = s.List(ctx, &pods, client.MatchingFields{"status.phase": "Pending"})
			for _, pod := range pods.Items {
				if _, ok := s.pulled.Load(pod.Namespace + "/" + pod.Spec.Containers[0].Image); ok && s.start(ctx, &pod) {
					_ = s.Status().Update(ctx, &pod)
				}
			}
		}, 200*time.Millisecond)
	})
}

// start sets a pending pod's status, and reports whether that is news.
func (s *server) start(ctx context.Context, pod *corev1.Pod) bool {
	container, status := pod.Spec.Containers[0], &pod.Status
	waits := func(reason, message string) bool {
		news := len(status.ContainerStatuses) == 0
		status.ContainerStatuses = []corev1.ContainerStatus{{Name: container.Name, Image: container.Image,
			State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}}
		return news
	}
	for _, source := range container.EnvFrom {
		if err := s.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: source.ConfigMapRef.Name}, &corev1.ConfigMap{}); err != nil {
			return apierrors.IsNotFound(err) && waits("CreateContainerConfigError", `configmap "`+source.ConfigMapRef.Name+`" not found`)
		}
	}
	switch ends := pod.Spec.RestartPolicy != corev1.RestartPolicyAlways; {
	case ends && container.Image == brokenImage:
		status.Phase = corev1.PodFailed
	case ends:
		status.Phase = corev1.PodSucceeded
	case container.Image == brokenImage:
		return waits("ImagePullBackOff", `Back-off pulling image "broken"`)
	default:
		status.Phase, status.ContainerStatuses = corev1.PodRunning, nil
		status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}}
	}
	return true
}

func (s *server) awaitPod(t *testing.T, namespace, image string) {
	t.Helper()
	eventually(t, "pods in "+s.name, func() error {
		var pods corev1.PodList
		must(t, s.List(t.Context(), &pods, client.InNamespace(namespace)))
		images := ""
		for _, pod := range pods.Items {
			images += pod.Spec.Containers[0].Image + " "
		}
		return says(images, image)
	})
}
