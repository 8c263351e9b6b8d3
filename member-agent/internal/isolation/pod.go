package isolation

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
)

// annotationLabels holds the labels that a pod had before its isolation.
const annotationLabels = "tripod.dev/labels-before-isolation"

func (i *isolator) advancePod(ctx context.Context, r *record.Record) error {
	pods := i.client.CoreV1().Pods(r.Namespace)
	pod, err := pods.Get(ctx, r.Spec.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err) || err == nil && pod.UID != r.TargetUID:
		record.Finish(&r.Status, v1alpha1.IsolationEnded, reasonDeleted, "the pod was deleted")
		return nil
	case err != nil:
		return fmt.Errorf("cannot read pod %s: %w", r.Spec.Name, err)
	case pod.Labels[record.LabelIsolated] != r.ID:
		if abandon(r) {
			return nil
		}
		if err := i.detach(ctx, r, pod); err != nil {
			return err
		}
	}
	if r.Status.IsolatedAt == nil {
		r.Status.Phase, r.Status.IsolatedAt = v1alpha1.IsolationIsolated, new(metav1.NowMicro())
		r.Status.ExpiresAt = &metav1.MicroTime{Time: r.DecidedAt.Add(time.Duration(r.Keep.Hours) * time.Hour)}
	}
	if reason, message := i.whyDelete(r); reason != "" {
		if err := pods.Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID))); err != nil {
			return fmt.Errorf("cannot delete the isolated pod %s: %w", pod.Name, err)
		}
		record.Finish(&r.Status, v1alpha1.IsolationEnded, reason, "the pod was deleted, because "+message)
		return nil
	}
	i.ensureEvidence(r, pod)
	r.Status.Message = "the pod is out of service, and is kept for diagnosis"
	if slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.LivenessProbe != nil }) {
		r.Status.Message += ". Its liveness probe can still restart it"
	}
	return nil
}

func (i *isolator) whyDelete(r *record.Record) (reason, message string) {
	newer := i.countRecords(func(other *record.Record) bool {
		return other.Status.Phase == v1alpha1.IsolationIsolated && other.Namespace == r.Namespace &&
			other.Status.Application == r.Status.Application && other.DecidedAt.After(r.DecidedAt)
	})
	switch {
	case r.Spec.State == v1alpha1.IsolationReleased:
		return reasonReleased, "a user released it"
	case time.Now().After(r.Status.ExpiresAt.Time):
		return reasonRetentionExpired, "keep.hours have passed"
	case newer >= int(r.Keep.Pods):
		return reasonRetentionExceeded, "newer isolations have reached the limit keep.pods"
	}
	return "", ""
}

// detach replaces all of a pod's labels. Its Services drop it, its ReplicaSet replaces it, and its PodDisruptionBudget no
// longer counts it. The pod also leaves its NetworkPolicies, which would open it up, so it first gets one that allows nothing.
func (i *isolator) detach(ctx context.Context, r *record.Record, pod *corev1.Pod) error {
	policy := &networkingv1.NetworkPolicy{ObjectMeta: dependentOf(pod, r), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{record.LabelIsolated: r.ID}},
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
	}}
	_, err := i.client.NetworkingV1().NetworkPolicies(pod.Namespace).Create(ctx, policy, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create the NetworkPolicy for pod %s: %w", pod.Name, err)
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid":         pod.UID,
		"labels":      map[string]string{"$patch": "replace", record.LabelIsolated: r.ID},
		"annotations": map[string]string{annotationLabels: labels.Set(pod.Labels).String()},
	}})
	if err == nil {
		_, err = i.client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{})
	}
	if err != nil {
		return fmt.Errorf("cannot replace the labels of pod %s: %w", pod.Name, err)
	}
	return nil
}

// dependentOf returns the metadata of an object that Kubernetes deletes with an isolated pod. The label keeps it out of restores.
func dependentOf(pod *corev1.Pod, r *record.Record) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: r.ConfigMapName(), Labels: map[string]string{record.LabelIsolated: r.ID},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: pod.Name, UID: pod.UID}}}
}
