package applier

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/member-agent/internal/release/podupdate"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxState bounds the status that is reported of one object; a larger one is cut to its conditions.
const maxState = 16 << 10

// examine reports an object's health, its status, and the cause of what is wrong. It is true while
// that cause may change without the object.
func (p *placing) examine(ctx context.Context, live *unstructured.Unstructured) (waits bool) {
	r := p.result
	r.State = stateOf(live)
	if r.Healthy, r.Message = health(live); r.Healthy {
		return p.checkPorts(ctx, live)
	}
	if awaitsController(live) {
		return false
	}
	if live.GetKind() == "PersistentVolumeClaim" && p.waitsForItsPod(ctx, live) {
		r.Healthy, r.Message = true, ""
		return false
	}
	var pods []corev1.Pod
	selector := podSelector(live)
	if waits = selector != nil && live.GetKind() != "Job"; waits {
		pods, _ = p.cluster.pods(ctx, live.GetNamespace(), selector) // without them the count stands alone
	}
	cause := cmp.Or(condition(live, "ReplicaFailure", "True"), p.whyPodsWait(ctx, pods), condition(live, "Progressing", "False"),
		condition(live, "Failed", "True"))
	if r.Stuck = cause != ""; r.Stuck && cause != r.Message {
		r.Message += "; " + cause
	}
	p.deleteAbandonedPods(ctx, live, pods)
	return waits
}

func stateOf(live *unstructured.Unstructured) []byte {
	status, has := live.Object["status"].(map[string]any)
	for _, told := range []any{status, map[string]any{"conditions": status["conditions"], "observedGeneration": status["observedGeneration"]}} {
		state, err := json.Marshal(map[string]any{
			"metadata": map[string]any{"generation": live.GetGeneration()}, "spec": map[string]any{"replicas": number(live, 1, "spec", "replicas")}, "status": told,
		})
		if has && err == nil && len(state) <= maxState {
			return state
		}
	}
	return nil
}

// waitsForItsPod is true for a claim whose class binds it only when a pod has been given a node.
func (p *placing) waitsForItsPod(ctx context.Context, claim *unstructured.Unstructured) bool {
	if text(claim, "status", "phase") != "Pending" || text(claim, "spec", "volumeName")+claim.GetAnnotations()["volume.kubernetes.io/selected-node"] != "" {
		return false
	}
	class, err := p.cluster.get(ctx, &agentv1.ObjectKey{ApiVersion: "storage.k8s.io/v1", Kind: "StorageClass", Name: text(claim, "spec", "storageClassName")})
	return err == nil && text(class, "volumeBindingMode") == "WaitForFirstConsumer"
}

// podSelector is nil for an object that has none.
func podSelector(live *unstructured.Unstructured) labels.Selector {
	var written metav1.LabelSelector
	fields, _, _ := unstructured.NestedMap(live.Object, "spec", "selector")
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &written) // of another form it stays empty
	if selector, err := metav1.LabelSelectorAsSelector(&written); err == nil && !selector.Empty() {
		return selector
	}
	return nil
}

// whyPodsWait is the first cause that a pod's status tells. The kubelet tells of a volume that it
// cannot mount only in an Event, so such a pod's ConfigMaps and Secrets are looked up.
func (p *placing) whyPodsWait(ctx context.Context, pods []corev1.Pod) string {
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			if host, failure := podupdate.HostOf(&pod), installationFailure(c); host != "" && failure != "" {
				return fmt.Sprintf("host %s, which pod %s represents, is not ready: %s", host, pod.Name, failure)
			}
			if w := c.State.Waiting; w != nil && w.Reason != "ContainerCreating" && w.Reason != "PodInitializing" {
				return fmt.Sprintf("container %s of pod %s is waiting with %s: %s", c.Name, pod.Name, w.Reason, w.Message)
			}
		}
		for _, c := range pod.Status.Conditions {
			if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
				return fmt.Sprintf("pod %s is not scheduled: %s", pod.Name, c.Message)
			}
		}
	}
	if i := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Status.Phase == corev1.PodPending }); i >= 0 {
		for _, key := range mountedBy(&pods[i]) {
			if _, err := p.cluster.get(ctx, key); apierrors.IsNotFound(err) {
				return fmt.Sprintf("pod %s mounts %s %s, which does not exist in the cluster. Create that object on the hub, and add it to the Placement",
					pods[i].Name, key.Kind, key.Name)
			}
		}
	}
	return ""
}

// installationFailure returns the termination message of a container that has failed and is not ready again.
func installationFailure(c corev1.ContainerStatus) string {
	if exit := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated); exit != nil && !c.Ready {
		return strings.TrimSpace(exit.Message)
	}
	return ""
}

func mountedBy(pod *corev1.Pod) (keys []*agentv1.ObjectKey) {
	need := func(kind, name string, optional *bool) {
		if optional == nil || !*optional {
			keys = append(keys, &agentv1.ObjectKey{ApiVersion: "v1", Kind: kind, Namespace: pod.Namespace, Name: name})
		}
	}
	for _, v := range pod.Spec.Volumes {
		switch {
		case v.ConfigMap != nil:
			need("ConfigMap", v.ConfigMap.Name, v.ConfigMap.Optional)
		case v.Secret != nil:
			need("Secret", v.Secret.SecretName, v.Secret.Optional)
		case v.Projected != nil:
			for _, s := range v.Projected.Sources {
				if s.ConfigMap != nil && s.ConfigMap.Name != "kube-root-ca.crt" {
					need("ConfigMap", s.ConfigMap.Name, s.ConfigMap.Optional)
				} else if s.Secret != nil {
					need("Secret", s.Secret.Name, s.Secret.Optional)
				}
			}
		}
	}
	return keys
}

// pods are a few that are pending or, if there is none, a few that run.
func (k *kube) pods(ctx context.Context, namespace string, selector labels.Selector) ([]corev1.Pod, error) {
	for _, phase := range []string{"Pending", "Running"} {
		options := metav1.ListOptions{LabelSelector: selector.String(), FieldSelector: "status.phase=" + phase, Limit: 20}
		found, err := k.typed.CoreV1().Pods(namespace).List(ctx, options)
		if err != nil || len(found.Items) > 0 {
			return found.Items, err
		}
	}
	return nil, nil
}
