package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

// ErrWiderAccess means that a NetworkPolicy of the namespace would admit clients to the restore that the original keeps out.
var ErrWiderAccess = errors.New("the restored database would accept more clients than the original")

func (c Cluster) policies(ctx context.Context, namespace string) (policies []*networkingv1.NetworkPolicy, _ error) {
	var list networkingv1.NetworkPolicyList
	if err := c.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("cannot list the NetworkPolicies in cluster %s: %w", c.Name, err)
	}
	for i := range list.Items {
		policies = append(policies, &list.Items[i])
	}
	return policies, nil
}

func (r Record) policy(suffix string, directions ...networkingv1.PolicyType) *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{ObjectMeta: r.meta(suffix),
		Spec: networkingv1.NetworkPolicySpec{PodSelector: metav1.LabelSelector{MatchLabels: r.selector()}, PolicyTypes: directions}}
}

// isolationPolicy allows no outgoing connection. A database admits the clients of the original, and its replica's guard
// to the transfer port. Any other pod admits nobody.
func (p *Plan) isolationPolicy(r Record) *networkingv1.NetworkPolicy {
	policy := r.policy("", networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress)
	if r.Purpose != PurposeDatabase {
		return policy
	}
	rules, isolated := p.Original.ingress()
	if !isolated { // The original admits everybody, and the restore only its namespace.
		rules = []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{}}}}}
	}
	for _, rule := range rules {
		policy.Spec.Ingress = append(policy.Spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: rule.From, Ports: ports(corev1.ProtocolTCP, r.Port)})
	}
	replica := &metav1.LabelSelector{MatchLabels: map[string]string{appsv1.StatefulSetPodNameLabel: p.Original.template.Labels[appsv1.StatefulSetPodNameLabel]}}
	policy.Spec.Ingress = append(policy.Spec.Ingress, networkingv1.NetworkPolicyIngressRule{From: []networkingv1.NetworkPolicyPeer{{PodSelector: replica}},
		Ports: ports(corev1.ProtocolTCP, v1alpha1.RestoreTransferPort)})
	return policy
}

// ingress returns the rules that admit clients to the original's port.
func (o *Original) ingress() (rules []networkingv1.NetworkPolicyIngressRule, isolated bool) {
	var name string
	for _, port := range o.database.Ports {
		if port.ContainerPort == o.port {
			name = port.Name
		}
	}
	for _, policy := range netpolicy.Isolating(o.policies, o.template.Labels, networkingv1.PolicyTypeIngress) {
		isolated = true
		for _, rule := range policy.Spec.Ingress {
			if netpolicy.CoversPort(rule.Ports, o.port, name) {
				rules = append(rules, rule)
			}
		}
	}
	return rules, isolated
}

// downloadPolicy allows DNS and the store's port. A policy cannot express a host name, so without StoreNetworks it allows that port everywhere.
func (p *Plan) downloadPolicy(r Record) *networkingv1.NetworkPolicy {
	const dnsPort, openShiftDNSPort = 53, 5353
	endpoint, _ := url.Parse(p.Job.Store.Endpoint) // archive.ParseStore has validated it.
	port := intstr.Parse(cmp.Or(endpoint.Port(), map[string]string{"http": "80", "https": "443"}[endpoint.Scheme]))
	store := networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, port.IntVal)}
	policy := r.policy(downloadSuffix, networkingv1.PolicyTypeEgress)
	if address, err := netip.ParseAddr(endpoint.Hostname()); err == nil {
		store.To = []networkingv1.NetworkPolicyPeer{{IPBlock: &networkingv1.IPBlock{CIDR: netip.PrefixFrom(address, address.BitLen()).String()}}}
		policy.Spec.Egress = append(policy.Spec.Egress, store)
		return policy
	}
	for _, network := range p.StoreNetworks {
		store.To = append(store.To, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: network}})
	}
	if parts := strings.Split(endpoint.Hostname(), "."); len(parts) > 2 && parts[2] == "svc" { // The port of a Service's pods may differ from its own.
		store = networkingv1.NetworkPolicyEgressRule{To: []networkingv1.NetworkPolicyPeer{
			{NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: parts[1]}}}}}
	}
	policy.Spec.Egress = append(policy.Spec.Egress, store, networkingv1.NetworkPolicyEgressRule{
		Ports: append(ports(corev1.ProtocolUDP, dnsPort, openShiftDNSPort), ports(corev1.ProtocolTCP, dnsPort, openShiftDNSPort)...)})
	return policy
}

func ports(protocol corev1.Protocol, numbers ...int32) (ports []networkingv1.NetworkPolicyPort) {
	for _, number := range numbers {
		ports = append(ports, networkingv1.NetworkPolicyPort{Protocol: &protocol, Port: new(intstr.FromInt32(number))})
	}
	return ports
}

// checkPolicies looks at the namespace's own policies, which add to those of the restore. It refuses one that admits further
// clients, and warns about each that allows outgoing connections.
func (p *Plan) checkPolicies(r Record, existing []*networkingv1.NetworkPolicy) (warnings []string, _ error) {
	pod := labels.Merge(r.meta("").Labels, labels.Set{appsv1.StatefulSetPodNameLabel: r.PodName(), appsv1.PodIndexLabel: "0"})
	allowed, isolated := p.Original.ingress()
	for _, policy := range netpolicy.Isolating(existing, pod, networkingv1.PolicyTypeIngress) {
		for _, rule := range policy.Spec.Ingress {
			known := slices.ContainsFunc(allowed, func(a networkingv1.NetworkPolicyIngressRule) bool {
				return len(a.From) == 0 || equality.Semantic.DeepEqual(a.From, rule.From)
			})
			if isolated && !known && netpolicy.CoversPort(rule.Ports, r.Port, "database") {
				return nil, fmt.Errorf("%w, because NetworkPolicy %s selects it. Exclude pods with the label %s from that policy", ErrWiderAccess, policy.Name, LabelName)
			}
		}
	}
	for _, policy := range netpolicy.Isolating(existing, pod, networkingv1.PolicyTypeEgress) {
		if len(policy.Spec.Egress) > 0 {
			warnings = append(warnings, fmt.Sprintf("NetworkPolicy %s allows outgoing connections of the restored database, such as those of a foreign table. "+
				"To prevent them, exclude pods with the label %s from that policy", policy.Name, LabelName))
		}
	}
	return warnings, nil
}
