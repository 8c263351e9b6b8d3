package takeover

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

// maxNamedPods limits the length of a refusal.
const maxNamedPods = 5

// checkOtherPods refuses if a pod that the database's NetworkPolicies reject could connect to a replica in another cluster.
// That replica sees the same source addresses for all of a cluster's pods, so only the pod's own egress rules can stop it.
func (c *serviceConversion) checkOtherPods(ctx context.Context, restricting []string) {
	if c.AllowAllPods {
		return
	}
	const advice = "Restrict their egress with NetworkPolicies, or accept that with --allow-all-pods"
	for _, cluster := range c.all() {
		switch pods, err := c.bypassingPods(ctx, cluster); {
		case err != nil:
			c.miss("pods in cluster %s could bypass NetworkPolicy %s through another cluster's replica, and the command cannot check them (%v). %s",
				cluster, strings.Join(restricting, ", "), err, advice)
		case len(pods) > 0:
			c.miss("%d pods in cluster %s could bypass NetworkPolicy %s through another cluster's replica, including %s. %s",
				len(pods), cluster, strings.Join(restricting, ", "), strings.Join(pods[:min(len(pods), maxNamedPods)], ", "), advice)
		}
	}
}

// bypassingPods skips the pods of the cluster's administrators: those in the system namespaces, and those in a node's network.
func (c *serviceConversion) bypassingPods(ctx context.Context, cluster string) (names []string, _ error) {
	var pods corev1.PodList
	var namespaces corev1.NamespaceList
	api := c.clusters[cluster]
	policies, err := policiesIn(ctx, api, corev1.NamespaceAll)
	if err := errors.Join(err, api.List(ctx, &pods), api.List(ctx, &namespaces)); err != nil {
		return nil, err
	}
	byNamespace, namespaceLabels := map[string][]*networkingv1.NetworkPolicy{}, map[string]labels.Set{}
	for _, policy := range append(policies, c.restrictions[cluster].policies...) {
		byNamespace[policy.Namespace] = append(byNamespace[policy.Namespace], policy)
	}
	for _, namespace := range namespaces.Items {
		namespaceLabels[namespace.Name] = namespace.Labels
	}
	ingress := netpolicy.Isolating(byNamespace[c.Set.Namespace], databaseLabels(c.set), networkingv1.PolicyTypeIngress)
	for _, pod := range pods.Items {
		system := pod.Spec.HostNetwork || pod.Namespace == metav1.NamespaceSystem || pod.Namespace == v1alpha1.NamespaceSystem
		ended := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		own := pod.Namespace == c.Set.Namespace && (pod.Name == c.Set.Name+"-0" || pod.Labels[v1alpha1.LabelProxy] == c.Set.Name)
		namespace := labels.Merge(namespaceLabels[pod.Namespace], labels.Set{corev1.LabelMetadataName: pod.Namespace})
		if !system && !ended && !own && !c.admitsPod(ingress, namespace, pod.Labels) &&
			c.reachesReplicas(netpolicy.Isolating(byNamespace[pod.Namespace], pod.Labels, networkingv1.PolicyTypeEgress)) {
			names = append(names, fmt.Sprint(pod.Namespace, "/", pod.Name))
		}
	}
	return names, nil
}

// admitsPod is true if one of the policies admits a pod to the database's port.
func (c *serviceConversion) admitsPod(policies []*networkingv1.NetworkPolicy, namespace, pod labels.Set) bool {
	return slices.ContainsFunc(policies, func(policy *networkingv1.NetworkPolicy) bool {
		return slices.ContainsFunc(policy.Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
			return netpolicy.CoversPort(rule.Ports, portOf(c.set), portNameOf(c.set)) && netpolicy.CoversPod(rule.From, policy.Namespace, namespace, pod)
		})
	})
}

// reachesReplicas is true if a pod's egress policies let it connect to a replica's address. Any network could
// contain an address that is not assigned yet, or one of the nodes behind a firewall, which all forward the node port.
func (c *serviceConversion) reachesReplicas(policies []*networkingv1.NetworkPolicy) bool {
	coversReplica := func(peer networkingv1.NetworkPolicyPeer) bool {
		return peer.IPBlock != nil && slices.ContainsFunc(c.members, func(m v1alpha1.DatasetMember) bool {
			address, err := netip.ParseAddrPort(m.Address)
			return err != nil || c.NodePortFirewalled || netpolicy.CoversAddress(peer.IPBlock, address.Addr())
		})
	}
	return len(policies) == 0 || slices.ContainsFunc(policies, func(policy *networkingv1.NetworkPolicy) bool {
		return slices.ContainsFunc(policy.Spec.Egress, func(rule networkingv1.NetworkPolicyEgressRule) bool {
			return netpolicy.CoversPort(rule.Ports, c.Port, "") && (len(rule.To) == 0 || slices.ContainsFunc(rule.To, coversReplica))
		})
	})
}
