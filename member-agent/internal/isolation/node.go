package isolation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/member-agent/internal/isolation/plan"
)

func (i *isolator) advanceNode(ctx context.Context, r *record.Record) error {
	node, err := i.client.CoreV1().Nodes().Get(ctx, r.Spec.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) || err == nil && node.UID != r.TargetUID:
		record.Finish(&r.Status, v1alpha1.IsolationEnded, reasonDeleted, "the node was deleted")
		return nil
	case err != nil:
		return fmt.Errorf("cannot read node %s: %w", r.Spec.Name, err)
	case node.Labels[record.LabelIsolated] != r.ID:
		if abandon(r) {
			return nil
		}
		if node, err = i.patchNode(ctx, node, true, &r.ID, new(fmt.Sprint(node.Spec.Unschedulable))); err != nil {
			return err
		}
	}
	if r.Status.IsolatedAt == nil {
		r.Status.Phase, r.Status.IsolatedAt = v1alpha1.IsolationIsolated, new(metav1.NowMicro())
	}
	reason, message := i.whyUncordon(r, node)
	if reason == "" {
		return i.drain(ctx, r)
	}
	if _, err := i.patchNode(ctx, node, record.StaysCordoned(node), nil, nil); err != nil {
		return err
	}
	record.Finish(&r.Status, v1alpha1.IsolationEnded, reason, message)
	return nil
}

// whyUncordon ignores a condition that clears, because a restart of node-problem-detector resets its conditions.
func (i *isolator) whyUncordon(r *record.Record, node *corev1.Node) (reason, message string) {
	p := i.progressOf(r)
	if m := i.nodes[node.UID]; m != nil && m.reachability.Suspect || conditionOf(node, corev1.NodeReady).Status != corev1.ConditionTrue {
		p.faultyAt = time.Now()
	}
	switch {
	case r.Spec.State == v1alpha1.IsolationReleased || !node.Spec.Unschedulable:
		return reasonReleased, "a user released or uncordoned the node"
	case r.Status.Reason == plan.NodeUnreachable && time.Since(p.faultyAt) > stableTime:
		return reasonNodeRecovered, "the node is ready, and renews its Lease again"
	}
	return "", ""
}

// patchNode removes the label and the annotation if their values are nil.
func (i *isolator) patchNode(ctx context.Context, node *corev1.Node, cordoned bool, id, wasCordoned *string) (*corev1.Node, error) {
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"unschedulable": cordoned}, "metadata": map[string]any{
		"resourceVersion": node.ResourceVersion,
		"labels":          map[string]any{record.LabelIsolated: id},
		"annotations":     map[string]any{record.AnnotationWasCordoned: wasCordoned},
	}})
	if err != nil {
		return nil, err
	}
	patched, err := i.client.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot cordon or uncordon node %s: %w", node.Name, err)
	}
	return patched, nil
}

// drain replaces a node's stateless pods. It never forces a deletion or detaches a volume, because an unreachable node
// may still run.
func (i *isolator) drain(ctx context.Context, r *record.Record) error {
	pods, err := i.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + r.Spec.Name, ResourceVersion: "0"})
	if err != nil {
		return fmt.Errorf("cannot list the pods of node %s: %w", r.Spec.Name, err)
	}
	unreachable := i.nodes[r.TargetUID] != nil && i.nodes[r.TargetUID].reachability.Faulty()
	var remaining []string
	for _, pod := range pods.Items {
		var err error
		switch {
		case pod.DeletionTimestamp != nil || whyIrreplaceable(&pod) != "" || pod.Labels[record.LabelIsolated] != "":
		case pod.CreationTimestamp.After(r.Status.IsolatedAt.Add(recheckInterval)): // The pod tolerates the cordon, and would return.
		case unreachable: // The pod serves nobody, so a PodDisruptionBudget would only delay its replacement.
			err = i.client.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID)))
		case pod.Namespace != i.Namespace: // The agent is needed for the switchover of the node's primaries.
			err = i.evict(ctx, &pod)
		}
		if err != nil && !apierrors.IsNotFound(err) {
			remaining = append(remaining, fmt.Sprintf("%s/%s (%v)", pod.Namespace, pod.Name, err))
		}
	}
	r.Status.Message = "the node is cordoned, and its stateless pods were evicted"
	if slices.Sort(remaining); len(remaining) > 0 {
		r.Status.Message = fmt.Sprintf("the node is cordoned, but %d of its stateless pods cannot be evicted yet: %.900s",
			len(remaining), strings.Join(remaining, ", "))
	}
	return nil
}

// evict respects PodDisruptionBudgets, and leaves a ReplicaSet its last ready pod.
func (i *isolator) evict(ctx context.Context, pod *corev1.Pod) error {
	if isReady(pod) {
		options := metav1.ListOptions{}
		if hash := pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]; hash != "" {
			options.LabelSelector = appsv1.DefaultDeploymentUniqueLabelKey + "=" + hash
		}
		peers, err := i.client.CoreV1().Pods(pod.Namespace).List(ctx, options)
		if err != nil {
			return err
		}
		isolated := i.outOfService()
		if !slices.ContainsFunc(peers.Items, func(peer corev1.Pod) bool {
			return peer.UID != pod.UID && controllerOf(&peer) == controllerOf(pod) && isReady(&peer) && !isolated[peer.UID]
		}) {
			return errors.New("it is the last ready pod; to move it, run `kubectl rollout restart`")
		}
	}
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod.Name}, DeleteOptions: metav1.NewPreconditionDeleteOptions(string(pod.UID))}
	// A refusal can have a Retry-After header, for which the typed client would block the loop.
	return i.client.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("eviction").
		MaxRetries(0).Body(eviction).Do(ctx).Error()
}
