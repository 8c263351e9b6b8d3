package drill

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/traffic/netpolicy"
)

// admitToStandby lets the drill's copy connect to a standby that NetworkPolicies isolate. The drill's namespace owns the
// new policy, so Kubernetes deletes both together. Any other standby gets no policy, because that would isolate it.
func (c *Center) admitToStandby(ctx context.Context, o Order, standby netip.AddrPort, space *corev1.Namespace) error {
	policies := c.client.NetworkingV1().NetworkPolicies(o.Namespace)
	list, err := policies.List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list the NetworkPolicies in %s: %w", o.Namespace, err)
	}
	existing := make([]*networkingv1.NetworkPolicy, len(list.Items))
	for i := range list.Items {
		existing[i] = &list.Items[i]
	}
	pods, err := c.client.CoreV1().Pods(o.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("cannot list the pods in %s: %w", o.Namespace, err)
	}
	i := slices.IndexFunc(pods.Items, func(pod corev1.Pod) bool {
		owner := metav1.GetControllerOf(&pod)
		return owner != nil && owner.Name == o.StatefulSet && slices.Contains(pod.Status.PodIPs, corev1.PodIP{IP: standby.Addr().String()})
	})
	if i < 0 || len(netpolicy.Isolating(existing, pods.Items[i].Labels, networkingv1.PolicyTypeIngress)) == 0 {
		return nil
	}
	if _, err := policies.Create(ctx, standbyPolicy(&pods.Items[i], standby, space), metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create the NetworkPolicy %s/%s, which admits the drill to the standby: %w", o.Namespace, space.Name, err)
	}
	return nil
}

func standbyPolicy(pod *corev1.Pod, standby netip.AddrPort, space *corev1.Namespace) *networkingv1.NetworkPolicy {
	drillCopy := networkingv1.NetworkPolicyPeer{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: space.Name}},
		PodSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{drillLabel: "true"}},
	}
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: "Namespace", Name: space.Name, UID: space.UID, Controller: new(true)}
	return &networkingv1.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: space.Name, Labels: map[string]string{drillLabel: "true"}, OwnerReferences: []metav1.OwnerReference{owner}},
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: pod.Labels},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{drillCopy}, Ports: tcpPort(int32(standby.Port()))}},
		},
	}
}
