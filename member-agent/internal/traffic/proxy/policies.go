package proxy

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/netpolicy"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// applyPolicies keeps the effect of the namespace's NetworkPolicies: the proxy admits the clients that the local
// replica admits, and the replica admits the proxy.
func applyPolicies(ctx context.Context, p *reconcile.Pass, local Replica) error {
	all, err := reconcile.List(ctx, p, &networkingv1.NetworkPolicy{}, p.Service.Namespace, reconcile.AllPolicies)
	if err != nil {
		return err
	}
	if port := p.Service.Spec.Proxy.Port; len(all) > 0 && len(local.Addresses) > 0 && int32(local.Addresses[0].Port()) != port {
		return fmt.Errorf("the namespace's NetworkPolicies cannot be carried over to the proxy, because spec.proxy.port is %d. Set it to the database's port %d",
			port, local.Addresses[0].Port())
	}
	var replicas corev1.PodList
	if len(all) > 0 && len(local.Selector) > 0 {
		if err := p.Cluster.Client.List(ctx, &replicas, client.InNamespace(p.Service.Namespace), client.MatchingLabels(local.Selector)); err != nil {
			return fmt.Errorf("cannot list the database's pods: %w", err)
		}
	}
	var replica *corev1.Pod
	applied := slices.ContainsFunc(all, func(policy *networkingv1.NetworkPolicy) bool { return p.Created(policy) })
	if len(replicas.Items) > 0 {
		replica = &replicas.Items[0]
	} else if applied && len(p.Service.EndpointsIn([]string{p.Cluster.Name})) > 0 {
		return nil // The replica's labels are unknown while its pod is being replaced.
	}
	for _, policy := range derivePolicies(p.Service, p.Cluster.AgentNamespace, all, replica, local.Selector) {
		if err := p.Apply(ctx, policy); err != nil {
			return err
		}
	}
	return p.Prune(ctx, &networkingv1.NetworkPolicy{})
}

// derivePolicies returns the proxy's policy before the replica's, which relies on it. It isolates no pod and no
// direction unnecessarily. replica may be nil.
func derivePolicies(g *v1alpha1.GlobalService, agentNamespace string, all []*networkingv1.NetworkPolicy, replica *corev1.Pod,
	database map[string]string) (derived []*networkingv1.NetworkPolicy) {
	spec, proxyPods, proxyLabels := g.Spec.Proxy, metav1.LabelSelector{MatchLabels: Selector(g)}, podTemplate(g, false).Labels
	listening := tcpPorts(Port(spec, v1alpha1.ServicePrimary), Port(spec, v1alpha1.ServiceRead))
	own := networkingv1.NetworkPolicySpec{PodSelector: proxyPods}
	var restricting []*networkingv1.NetworkPolicy
	if replica != nil {
		restricting = netpolicy.Isolating(all, replica.Labels, networkingv1.PolicyTypeIngress)
	}
	switch {
	case len(restricting) > 0:
		own.PolicyTypes, own.Ingress = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}, clientRules(restricting, spec, listening)
		pods := restricting[0].Spec.PodSelector.DeepCopy()
		pods.MatchLabels = labels.Merge(pods.MatchLabels, database)
		derived = append(derived, &networkingv1.NetworkPolicy{
			ObjectMeta: metav1.ObjectMeta{Name: reconcile.ObjectName(g.Name, "from-proxy")},
			Spec: networkingv1.NetworkPolicySpec{PodSelector: *pods, PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
				Ingress: []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{PodSelector: &proxyPods}}, Ports: tcpPorts(spec.Port)}}},
		})
	case len(netpolicy.Isolating(all, proxyLabels, networkingv1.PolicyTypeIngress)) > 0:
		own.PolicyTypes, own.Ingress = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}, []networkingv1.NetworkPolicyIngressRule{{Ports: listening}}
	}
	if len(own.PolicyTypes) > 0 && (spec.Mode != v1alpha1.ProxyPerNode || spec.Pooler != nil) { // The agent probes these pods, and asks poolers.
		agents := &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: agentNamespace}}
		own.Ingress = append(own.Ingress, networkingv1.NetworkPolicyIngressRule{
			From: []networkingv1.NetworkPolicyPeer{{NamespaceSelector: agents}}, Ports: tcpPorts(healthPort(spec))})
	}
	if len(netpolicy.Isolating(all, proxyLabels, networkingv1.PolicyTypeEgress)) > 0 {
		// The ports of all clusters are open in advance, so that a failover waits for no policy.
		ports := []int32{spec.Port}
		for _, e := range g.Spec.Endpoints {
			ports = append(ports, e.Port)
		}
		own.PolicyTypes, own.Egress = append(own.PolicyTypes, networkingv1.PolicyTypeEgress), []networkingv1.NetworkPolicyEgressRule{{Ports: tcpPorts(ports...)}}
	}
	if len(own.PolicyTypes) == 0 {
		return nil
	}
	return slices.Insert(derived, 0, &networkingv1.NetworkPolicy{ObjectMeta: objectMeta(g), Spec: own})
}

// clientRules moves the rules that admit clients to the database's port to the proxy's ports.
func clientRules(policies []*networkingv1.NetworkPolicy, spec *v1alpha1.ServiceProxy, ports []networkingv1.NetworkPolicyPort) (
	rules []networkingv1.NetworkPolicyIngressRule) {
	for _, policy := range policies {
		for _, rule := range policy.Spec.Ingress {
			if netpolicy.CoversPort(rule.Ports, spec.Port, spec.PortName) {
				rules = append(rules, networkingv1.NetworkPolicyIngressRule{From: rule.From, Ports: ports})
			}
		}
	}
	return rules
}

func tcpPorts(numbers ...int32) (ports []networkingv1.NetworkPolicyPort) {
	slices.Sort(numbers)
	for _, number := range slices.Compact(numbers) {
		ports = append(ports, networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(number))})
	}
	return ports
}
