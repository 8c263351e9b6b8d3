package cnpgprotect

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/cnpg"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

// checkNodePort refuses a node port that would admit clients that cannot connect today, unless a flag allows that.
func (p *plan) checkNodePort(ctx context.Context) error {
	if slices.ContainsFunc(p.AllowFrom, func(network string) bool { return network != "0.0.0.0/0" && network != "::/0" }) {
		return fmt.Errorf("--allow-from cannot restrict node port %d of a Cluster. Use a firewall, and pass --node-port-firewalled", p.Port)
	}
	api, service := p.clusters[p.Cluster], p.nodePort()
	if p.NodePortFirewalled || api.Get(ctx, client.ObjectKeyFromObject(service), &corev1.Service{}) == nil { // An earlier run has opened the port.
		return nil
	}
	var pods corev1.PodList
	var list networkingv1.NetworkPolicyList
	if err := api.List(ctx, &pods, client.InNamespace(p.Set.Namespace), client.MatchingLabels(cnpg.PrimarySelector(p.Set.Name))); err != nil {
		return fmt.Errorf("cannot list the Cluster's pods: %w", err)
	}
	if err := api.List(ctx, &list, client.InNamespace(p.Set.Namespace)); err != nil {
		return fmt.Errorf("cannot list the NetworkPolicies: %w", err)
	}
	for _, policy := range list.Items {
		if slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
			return len(netpolicy.Isolating([]*networkingv1.NetworkPolicy{&policy}, pod.Labels, networkingv1.PolicyTypeIngress)) > 0
		}) {
			return fmt.Errorf("any host that reaches a node could bypass NetworkPolicy %s through node port %d. "+
				"Let a firewall admit only the clusters' nodes to that port, and pass --node-port-firewalled", policy.Name, p.Port)
		}
	}
	return p.CheckOpenNodePort(false)
}
