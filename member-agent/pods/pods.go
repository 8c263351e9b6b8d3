// Package pods tells whether a database's pod is as its StatefulSet wants it, and replaces
// the pod. The hub says when: see failover/internal/protection/rollout.go.
package pods

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/internal/archive/sidecar"
	"tripod.dev/tripod/internal/isolation/record"
)

// annotationCredentials is set on a pod so that the kubelet mounts its Secrets anew at once.
const annotationCredentials = "tripod.dev/credentials-changed"

// State of the one pod of a StatefulSet.
type State struct {
	UID types.UID
	// Outdated names the change for which the pod is to be replaced, or is empty.
	Outdated string
	// Down says why the pod runs no container except the archiver, or is empty.
	Down string
	// Unordered is true when Kubernetes replaces the pod by itself at a change.
	Unordered bool
	// IsolatedNode is the name of the pod's node if that node is isolated, or is empty.
	IsolatedNode string
	// Node is the name of the pod's node.
	Node string
	// HasArchiver is true if the pod or its template has the archiver sidecar.
	HasArchiver bool
}

// Cluster reads from the cache of its API server. It is safe for concurrent use.
type Cluster struct {
	client kubernetes.Interface
	// nodes holds the nodes' addresses, once they have been listed.
	nodes *nodeAddresses
}

// New asks nothing yet.
func New(client kubernetes.Interface) *Cluster {
	return &Cluster{client: client, nodes: &nodeAddresses{}}
}

var cached = metav1.GetOptions{ResourceVersion: "0"}

func podName(set types.NamespacedName) string { return set.Name + "-0" }

// State fails with NotFound when the StatefulSet or its pod is missing.
func (c *Cluster) State(ctx context.Context, name types.NamespacedName) (State, error) {
	pod, err := c.client.CoreV1().Pods(name.Namespace).Get(ctx, podName(name), cached)
	if err != nil {
		return State{}, err
	}
	set, err := c.client.AppsV1().StatefulSets(name.Namespace).Get(ctx, name.Name, cached)
	if err != nil {
		return State{}, err
	}
	s := State{UID: pod.UID, Node: pod.Spec.NodeName, Down: down(pod), Unordered: set.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType}
	s.HasArchiver = sidecar.Of(&pod.Spec) != nil || sidecar.Of(&set.Spec.Template.Spec) != nil
	node, err := c.client.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, cached)
	cordoned := err == nil && node.Spec.Unschedulable
	if cordoned && node.Labels[record.LabelIsolated] != "" {
		s.IsolatedNode = node.Name
	}
	switch {
	case s.Unordered, set.Status.ObservedGeneration != set.Generation, !metav1.IsControlledBy(pod, set):
	case pod.Labels[appsv1.StatefulSetRevisionLabel] != set.Status.UpdateRevision:
		s.Outdated = "a new pod template"
	case cordoned && s.IsolatedNode == "" && c.hasBudget(ctx, name): // An isolation must not strand a replica that has a local volume.
		s.Outdated = "the drain of node " + pod.Spec.NodeName
	}
	return s, nil
}

// hasBudget is true when a PodDisruptionBudget of the StatefulSet's name leaves the eviction to Tripod.
func (c *Cluster) hasBudget(ctx context.Context, set types.NamespacedName) bool {
	_, err := c.client.PolicyV1().PodDisruptionBudgets(set.Namespace).Get(ctx, set.Name, cached)
	return err == nil
}

func down(pod *corev1.Pod) string {
	statuses := slices.DeleteFunc(slices.Clone(pod.Status.ContainerStatuses), func(c corev1.ContainerStatus) bool {
		return c.Name == sidecar.Name && sidecar.Of(&pod.Spec) != nil
	})
	if slices.ContainsFunc(statuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil }) {
		return ""
	}
	why := string(pod.Status.Phase)
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, statuses) {
		if c.State.Waiting != nil {
			why = c.State.Waiting.Reason
			break
		}
	}
	return fmt.Sprintf("has a pod that is not running (%s). In that cluster, run kubectl -n %s describe pod %s", why, pod.Namespace, pod.Name)
}

// Replace deletes the pod, if it still is the one of uid.
func (c *Cluster) Replace(ctx context.Context, set types.NamespacedName, uid types.UID) error {
	if err := c.client.CoreV1().Pods(set.Namespace).Delete(ctx, podName(set), *metav1.NewPreconditionDeleteOptions(string(uid))); err != nil {
		return fmt.Errorf("replace the pod of StatefulSet %s: %w", set, err)
	}
	return nil
}

// Remount spares the pod the minute that a changed Secret takes to reach it.
func (c *Cluster) Remount(ctx context.Context, set types.NamespacedName) error {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, annotationCredentials, time.Now().UTC().Format(time.RFC3339Nano))
	_, err := c.client.CoreV1().Pods(set.Namespace).Patch(ctx, podName(set), types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}
