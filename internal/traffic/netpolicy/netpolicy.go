// Package netpolicy evaluates parts of NetworkPolicies, as the API server returns them.
package netpolicy

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// LabelDrill marks the namespace of a drill, its copy of the database, and the policy that admits that copy to the standby.
const LabelDrill = "tripod.dev/drill"

// Isolating returns those of a namespace's policies that restrict a pod in one direction. It omits the policies that the
// agent has added for a proxy or a drill.
func Isolating(policies []*networkingv1.NetworkPolicy, pod map[string]string, direction networkingv1.PolicyType) []*networkingv1.NetworkPolicy {
	return slices.DeleteFunc(slices.Clone(policies), func(p *networkingv1.NetworkPolicy) bool {
		return p.Labels[v1alpha1.LabelTrafficDriver] != "" || p.Labels[LabelDrill] != "" ||
			!slices.Contains(p.Spec.PolicyTypes, direction) || !Matches(&p.Spec.PodSelector, pod)
	})
}

// Matches is true if a selector matches the labels. As in a policy's peer, a nil selector matches everything.
func Matches(selector *metav1.LabelSelector, set map[string]string) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return selector == nil || err == nil && parsed.Matches(labels.Set(set))
}

// CoversPod is true if the peers of a rule include a pod by its labels. namespace has the labels of the pod's namespace,
// including kubernetes.io/metadata.name.
func CoversPod(peers []networkingv1.NetworkPolicyPeer, policyNamespace string, namespace, pod map[string]string) bool {
	return len(peers) == 0 || slices.ContainsFunc(peers, func(peer networkingv1.NetworkPolicyPeer) bool {
		return peer.IPBlock == nil && Matches(peer.PodSelector, pod) && Matches(peer.NamespaceSelector, namespace) &&
			(peer.NamespaceSelector != nil || policyNamespace == namespace[corev1.LabelMetadataName])
	})
}

// CoversAddress is true if an address is in a block, and in none of its exceptions.
func CoversAddress(block *networkingv1.IPBlock, address netip.Addr) bool {
	contains := func(cidr string) bool {
		network, _ := netip.ParsePrefix(cidr) // An invalid network contains nothing.
		return network.Contains(address)
	}
	return contains(block.CIDR) && !slices.ContainsFunc(block.Except, contains)
}

// CoversPort is true if the ports of a rule include a container's TCP port. name may be empty.
func CoversPort(ports []networkingv1.NetworkPolicyPort, number int32, name string) bool {
	return len(ports) == 0 || slices.ContainsFunc(ports, func(p networkingv1.NetworkPolicyPort) bool {
		switch {
		case ptr.Deref(p.Protocol, corev1.ProtocolTCP) != corev1.ProtocolTCP:
			return false
		case p.Port == nil:
			return true
		case p.Port.Type == intstr.String:
			return p.Port.StrVal == name
		}
		return p.Port.IntVal <= number && number <= ptr.Deref(p.EndPort, p.Port.IntVal)
	})
}
