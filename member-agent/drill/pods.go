package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// errPodTimeout means that a pod has not reached the awaited state in its time, while the drill still has time.
var errPodTimeout = errors.New("timed out")

// objectClient is the part of a typed client that ensure uses.
type objectClient[T metav1.Object] interface {
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Get(context.Context, string, metav1.GetOptions) (T, error)
}

// ensure creates an object, or returns the one that an earlier attempt has created.
func ensure[T metav1.Object](ctx context.Context, client objectClient[T], object T) (T, error) {
	created, err := client.Create(ctx, object, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		created, err = client.Get(ctx, object.GetName(), metav1.GetOptions{})
	}
	if err != nil {
		return created, fmt.Errorf("cannot create %s %s in the drill's namespace: %w", strings.TrimPrefix(fmt.Sprintf("%T", object), "*v1."), object.GetName(), err)
	}
	return created, nil
}

// createPod repeats a forbidden request, because a namespace gets its service account a moment after its creation.
func (c *Center) createPod(ctx context.Context, o Order, pod *corev1.Pod) (*corev1.Pod, error) {
	for {
		if _, over := c.stopped.Load(o.Place()); over {
			return nil, errRemoved
		}
		created, err := ensure(ctx, c.client.CoreV1().Pods(o.Place()), pod)
		if !apierrors.IsForbidden(err) || wait(ctx) != nil {
			return created, err
		}
	}
}

// awaitPod returns the pod once it has ended or reached is true. With errPodTimeout, it returns the pod's last state.
// A zero deadline leaves only that of ctx.
func (c *Center) awaitPod(ctx context.Context, o Order, name string, deadline time.Time, reached func(*corev1.Pod) bool) (*corev1.Pod, error) {
	for {
		pod, err := c.client.CoreV1().Pods(o.Place()).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err) || err == nil && pod.DeletionTimestamp != nil:
			return nil, errRemoved
		case err != nil:
		case hasEnded(pod) || reached(pod):
			return pod, nil
		case !deadline.IsZero() && time.Now().After(deadline):
			return pod, errPodTimeout
		case pod.Spec.NodeName == "": // For example, a quota rejects its claim.
			err = errors.New(describe(pod, strings.Clone))
		}
		if ended := wait(ctx); ended != nil {
			return nil, fmt.Errorf("gave up waiting for the drill's pod %s in namespace %s: %w", name, o.Place(), errors.Join(ended, err))
		}
	}
}

// deleteApplicationPods returns when the pods with a role are gone. Before Kubernetes 1.33, deleting a namespace can
// remove its NetworkPolicies while its pods still run.
func (c *Center) deleteApplicationPods(ctx context.Context, namespace string) error {
	pods := c.client.CoreV1().Pods(namespace)
	for {
		list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: roleLabel})
		if err != nil || len(list.Items) == 0 {
			return err
		}
		for _, pod := range list.Items {
			if pod.DeletionTimestamp != nil {
				continue
			}
			if err := pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
				return err
			}
		}
		if err := wait(ctx); err != nil {
			return fmt.Errorf("pod %s is still terminating: %w", list.Items[0].Name, err)
		}
	}
}

func hasEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

func isReady(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

func containerStatuses(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
}

// lastExit returns how a container last ended, or nil.
func lastExit(pod *corev1.Pod, container string) *corev1.ContainerStateTerminated {
	for _, status := range containerStatuses(pod) {
		if status.Name == container && status.State.Terminated != nil {
			return status.State.Terminated
		} else if status.Name == container {
			return status.LastTerminationState.Terminated
		}
	}
	return nil
}

// describe says why a pod is not ready. For a container that has failed, it has the last line of the log after redact.
func describe(pod *corev1.Pod, redact func(string) string) string {
	for _, status := range containerStatuses(pod) {
		if exit := lastExit(pod, status.Name); exit != nil && exit.ExitCode != 0 {
			log := strings.TrimSpace(redact(exit.Message))
			return fmt.Sprintf("container %s exited with code %d: %.300s", status.Name, exit.ExitCode, log[strings.LastIndexByte(log, '\n')+1:])
		}
		if waiting := status.State.Waiting; waiting != nil && waiting.Message != "" {
			return fmt.Sprintf("container %s is waiting (%s): %.300s", status.Name, waiting.Reason, redact(waiting.Message))
		}
	}
	for _, condition := range pod.Status.Conditions {
		if condition.Status == corev1.ConditionFalse && condition.Message != "" {
			return fmt.Sprintf("%.300s", condition.Message)
		}
	}
	return strings.TrimSpace(fmt.Sprintf("the pod is %s %s", pod.Status.Phase, pod.Status.Message))
}
