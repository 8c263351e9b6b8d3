package applier

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/portcheck"
)

// This file has what the applier does for a Deployment or StatefulSet of a staged Placement, with or without pod updates.

// stagedWorkloads is what they need from the cluster.
type stagedWorkloads interface {
	// shareReplicas gives a workload's replica count a second owner, so that an apply without the count keeps it.
	shareReplicas(ctx context.Context, live *unstructured.Unstructured) error
	// answering is portcheck.Answering.
	answering(ctx context.Context, namespace string, ports []portcheck.Port) []portcheck.Port
}

// portBaseline lists the ports on which a workload's Services answered before a change of its pods, until the new pods have too.
type portBaseline struct {
	change [sha256.Size]byte
	ports  []portcheck.Port
}

// prepareStaged runs before a staged workload is written. live is nil for a new one.
func (p *placing) prepareStaged(ctx context.Context, live *unstructured.Unstructured) error {
	if p.order.workload == nil {
		return nil
	}
	p.ports = p.takeBaseline(ctx, live)
	if _, declared, _ := unstructured.NestedInt64(p.wanted.Object, "spec", "replicas"); declared {
		return nil
	}
	switch initial := p.order.workload.GetInitialReplicas(); {
	case live == nil && initial > 1: // The autoscaler would raise the count only after the workload has counted as healthy.
		return unstructured.SetNestedField(p.wanted.Object, int64(initial), "spec", "replicas")
	case live != nil && number(live, 1, "spec", "replicas") > 1 && onlyApplierOwnsReplicas(live):
		return p.cluster.shareReplicas(ctx, live)
	}
	return nil
}

// onlyApplierOwnsReplicas reports whether an apply without the replica count would reset it to 1.
func onlyApplierOwnsReplicas(live *unstructured.Unstructured) bool {
	owners := slices.DeleteFunc(live.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Subresource == "status" || entry.FieldsV1 == nil || !bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:replicas"`))
	})
	return len(owners) == 1 && owners[0].Manager == v1alpha1.FieldManager
}

func (k *kube) shareReplicas(ctx context.Context, live *unstructured.Unstructured) error {
	shared := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"replicas": number(live, 1, "spec", "replicas")}}}
	shared.SetGroupVersionKind(live.GroupVersionKind())
	shared.SetName(live.GetName())
	shared.SetUID(live.GetUID())
	objects, err := k.objects(live.GetAPIVersion(), live.GetKind(), live.GetNamespace())
	if err == nil {
		_, err = objects.Apply(ctx, live.GetName(), shared, metav1.ApplyOptions{FieldManager: ownership.PodUpdateManager})
	}
	if err != nil {
		return fmt.Errorf("cannot keep the replica count for the autoscaler: %w", err)
	}
	return nil
}

func (k *kube) answering(ctx context.Context, namespace string, ports []portcheck.Port) []portcheck.Port {
	return portcheck.Answering(ctx, k.typed, namespace, ports)
}

// takeBaseline returns the ports on which the workload's new pods must accept connections. It dials once for each change.
func (p *placing) takeBaseline(ctx context.Context, live *unstructured.Unstructured) []portcheck.Port {
	var ports []portcheck.Port
	for _, port := range p.order.workload.GetPorts() {
		ports = append(ports, portcheck.Port{Service: port.GetService(), Name: port.GetName(), Target: port.GetTargetPort()})
	}
	candidate := p.order.podUpdate.GetCandidateTemplate()
	data, _ := json.Marshal([]any{podTemplate(p.wanted), candidate, ports}) // These are JSON values.
	p.mu.Lock()
	last := p.baselines[p.id]
	p.mu.Unlock()
	next := portBaseline{change: sha256.Sum256(data)}
	if next.change == last.change {
		return last.ports
	}
	if live == nil || p.updating || len(candidate)+len(last.ports) > 0 || !covers(podTemplate(live), podTemplate(p.wanted)) {
		// The pods of a failed release may have replaced those that answered.
		answered := append(p.cluster.answering(ctx, p.id.namespace, ports), last.ports...)
		next.ports = slices.DeleteFunc(ports, func(port portcheck.Port) bool {
			return !slices.ContainsFunc(answered, func(other portcheck.Port) bool { return other.Service == port.Service && other.Name == port.Name })
		})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.baselines[p.id] = next
	return next.ports
}

func podTemplate(workload *unstructured.Unstructured) any {
	template, _, _ := unstructured.NestedFieldNoCopy(workload.Object, "spec", "template")
	return template
}

// checkPorts makes a workload whose rollout is complete unhealthy while its pods do not answer on the ports of its baseline.
func (p *placing) checkPorts(ctx context.Context, live *unstructured.Unstructured) (waits bool) {
	selector := podSelector(live)
	if len(p.ports) == 0 || selector == nil {
		return false
	}
	pods, err := p.cluster.pods(ctx, live.GetNamespace(), selector)
	for i := 0; err == nil && i < len(pods); i++ {
		if isReady(&pods[i]) {
			err = portcheck.Check(ctx, &pods[i], p.ports)
		}
	}
	if err != nil {
		p.result.Healthy, p.result.Message = false, err.Error()
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.baselines[p.id] = portBaseline{change: p.baselines[p.id].change}
	return false
}

func isReady(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil &&
		slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

// deleteAbandonedPods deletes a staged StatefulSet's unready pods of a template that has been replaced before its rollout
// completed. Kubernetes waits for such a pod forever, even after a rollback.
func (p *placing) deleteAbandonedPods(ctx context.Context, live *unstructured.Unstructured, pods []corev1.Pod) {
	if p.order.workload == nil || live.GetKind() != "StatefulSet" || text(live, "spec", "updateStrategy", "type") == "OnDelete" {
		return
	}
	wanted := []string{text(live, "status", "currentRevision"), text(live, "status", "updateRevision")}
	for _, pod := range pods {
		if isReady(&pod) || pod.DeletionTimestamp != nil || !metav1.IsControlledBy(&pod, live) ||
			slices.Contains(wanted, pod.Labels[appsv1.StatefulSetRevisionLabel]) {
			continue
		}
		object := &unstructured.Unstructured{}
		object.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
		object.SetNamespace(pod.Namespace)
		object.SetName(pod.Name)
		object.SetUID(pod.UID)
		object.SetResourceVersion(pod.ResourceVersion)
		if err := p.cluster.remove(ctx, object); err != nil {
			p.result.Message += fmt.Sprintf("; the agent cannot delete pod %s, which still has the template of a failed release (%v)", pod.Name, err)
		}
	}
}
