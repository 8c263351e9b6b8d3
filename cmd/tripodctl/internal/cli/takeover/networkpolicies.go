package takeover

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

const (
	// agentPort is where a guard connects to the agent.
	agentPort = 7443
	// dnsPort is the usual port of a cluster's DNS pods, and openShiftDNSPort is OpenShift's.
	dnsPort, openShiftDNSPort = 53, 5353
)

var policyDirections = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress}

// policySuffix ends the name of one direction's NetworkPolicy and of its Placement.
func policySuffix(direction networkingv1.PolicyType) string {
	return "-tripod-" + strings.ToLower(string(direction))
}

// policyManifests are the NetworkPolicies that allow Tripod's own connections from and to the database's pod, and their
// Placements. A cluster gets a policy only for a direction that it already restricts, because the policy would otherwise
// block the pod's other connections.
func (c *serviceConversion) policyManifests(ctx context.Context) (objects []client.Object) {
	for _, direction := range policyDirections {
		clusters := slices.DeleteFunc(c.all(), func(cluster string) bool {
			policies, _ := policiesIn(ctx, c.clusters[cluster], c.Set.Namespace) // checkIngressPolicies has reported an error.
			return len(netpolicy.Isolating(append(policies, c.restrictions[cluster].policies...), databaseLabels(c.set), direction)) == 0
		})
		if len(clusters) == 0 {
			continue
		}
		policy := c.databasePolicy(direction)
		placement := c.placement(policy.Name, clusters, []v1alpha1.ResourceSelector{{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy", Name: policy.Name}})
		placement.Spec.WhenRemoved = v1alpha1.WhenRemovedKeepData
		objects = append(objects, policy, placement)
	}
	return objects
}

func (c *serviceConversion) databasePolicy(direction networkingv1.PolicyType) *networkingv1.NetworkPolicy {
	policy := &networkingv1.NetworkPolicy{ObjectMeta: c.named(c.Set.Name + policySuffix(direction)), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{appsv1.StatefulSetPodNameLabel: c.Set.Name + "-0"}},
		PolicyTypes: []networkingv1.PolicyType{direction}}}
	agent := []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: v1alpha1.NamespaceSystem}},
		PodSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{"app.kubernetes.io/name": "tripod-agent"}}}}
	if direction == networkingv1.PolicyTypeIngress {
		policy.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{
			{From: append(agent, networkPeers(c.AllowFrom)...), Ports: policyPorts(corev1.ProtocolTCP, portOf(c.set))}}
		return policy
	}
	policy.Spec.Egress = []networkingv1.NetworkPolicyEgressRule{
		{To: agent, Ports: policyPorts(corev1.ProtocolTCP, agentPort)},
		{To: networkPeers(replicaNetworks(c.members)), Ports: policyPorts(corev1.ProtocolTCP, c.Port)},
		// The DNS rule has no peers, because a node-local cache is not a pod.
		{Ports: append(policyPorts(corev1.ProtocolUDP, dnsPort, openShiftDNSPort), policyPorts(corev1.ProtocolTCP, dnsPort, openShiftDNSPort)...)},
	}
	return policy
}

// replicaNetworks returns nil if a replica's address is a host name, which a policy cannot express.
func replicaNetworks(members []v1alpha1.DatasetMember) (networks []string) {
	for _, m := range members {
		address, err := netip.ParseAddrPort(m.Address)
		if err != nil {
			return nil
		}
		networks = append(networks, netip.PrefixFrom(address.Addr(), address.Addr().BitLen()).String())
	}
	return networks
}

func networkPeers(networks []string) (peers []networkingv1.NetworkPolicyPeer) {
	for _, network := range networks {
		peers = append(peers, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: network}})
	}
	return peers
}

func policyPorts(protocol corev1.Protocol, numbers ...int32) (ports []networkingv1.NetworkPolicyPort) {
	for _, number := range numbers {
		ports = append(ports, networkingv1.NetworkPolicyPort{Protocol: &protocol, Port: new(intstr.FromInt32(number))})
	}
	return ports
}

// PolicyObjects returns those objects of the hub that a takeover has created for the NetworkPolicies of a StatefulSet.
// Deleting them deletes the policies in the clusters.
func PolicyObjects(ctx context.Context, hub client.Reader, set client.ObjectKey) (objects []client.Object, err error) {
	for _, direction := range policyDirections {
		meta := Request{Set: set}.named(set.Name + policySuffix(direction))
		placement := &v1alpha1.Placement{ObjectMeta: meta}
		err = errors.Join(err, client.IgnoreNotFound(hub.Get(ctx, client.ObjectKeyFromObject(placement), placement)))
		if CreatedByProtect(placement) {
			objects = append(objects, &networkingv1.NetworkPolicy{ObjectMeta: meta}, placement)
		}
	}
	return objects, err
}
