package services

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// backend is the application in this cluster.
type backend struct {
	// addresses are the verified endpoints, at which other clusters connect.
	addresses []string
	// services expose those endpoints, and pods are their ready pods.
	services []string
	pods     []netip.AddrPort
	// selector selects those pods, whether or not they are ready.
	selector map[string]string
}

// findBackend verifies that this cluster's endpoints belong to Services in the GlobalService's namespace. Without
// that check, the author of a GlobalService could put any address into an EndpointSlice (CVE-2021-25740).
// A *reconcile.Problem comes with the part of the backend that is usable.
func findBackend(ctx context.Context, p *reconcile.Pass) (found backend, problem error) {
	for _, e := range p.Service.Preferred(p.Service.EndpointsIn([]string{p.Cluster.Name})) {
		ip, _ := netip.ParseAddr(e.Address) // An invalid address matches nothing.
		service, port, err := exposingService(ctx, p, ip, e.Port)
		if err != nil {
			return backend{}, err
		}
		if service == nil {
			problem = reconcile.Failed("BackendMissing",
				"endpoint %s is not a node port or load balancer of a Service in namespace %s. "+
					"Create that Service, or correct the GlobalService's spec.endpoints",
				e.Target(), p.Service.Namespace)
			continue
		}
		pods, err := p.ReadyAddresses(ctx, service, port.Name)
		if err != nil {
			return backend{}, err
		}
		found.services, found.pods = append(found.services, service.Name), append(found.pods, pods...)
		found.selector = service.Spec.Selector
		switch known, err := isClusterAddress(ctx, p, service, ip); {
		case err != nil:
			return backend{}, err
		case known:
			found.addresses = append(found.addresses, e.Target())
		default:
			problem = reconcile.Failed("UnknownAddress",
				"endpoint address %s belongs to no node of this cluster. Correct the GlobalService's spec.endpoints. "+
					"If the address is a virtual IP, add it to the annotation %s of namespace %s",
				e.Address, v1alpha1.AnnotationExternalAddresses, p.Cluster.AgentNamespace)
		}
	}
	slices.SortFunc(found.pods, netip.AddrPort.Compare)
	found.pods = slices.Compact(found.pods)
	return found, problem
}

// exposingService returns the Service with a load balancer at ip and port, or else the one with that node port, or nil.
func exposingService(ctx context.Context, p *reconcile.Pass, ip netip.Addr, number int32) (*corev1.Service, corev1.ServicePort, error) {
	for _, selector := range []reconcile.Selector{reconcile.WithAddress(ip.String()), reconcile.WithNodePort(number)} {
		services, err := reconcile.List(ctx, p, &corev1.Service{}, p.Service.Namespace, selector)
		if err != nil {
			return nil, corev1.ServicePort{}, err
		}
		for _, service := range services {
			for _, port := range service.Spec.Ports {
				if port.Protocol == corev1.ProtocolTCP && (port.NodePort == number || port.Port == number && hasLoadBalancer(service, ip)) {
					return service, port, nil
				}
			}
		}
	}
	return nil, corev1.ServicePort{}, nil
}

func hasLoadBalancer(service *corev1.Service, ip netip.Addr) bool {
	return slices.ContainsFunc(service.Status.LoadBalancer.Ingress, func(i corev1.LoadBalancerIngress) bool { return i.IP == ip.String() })
}

// isClusterAddress accepts the Service's load balancer, a node, and what the cluster's administrator has listed.
func isClusterAddress(ctx context.Context, p *reconcile.Pass, service *corev1.Service, ip netip.Addr) (bool, error) {
	if hasLoadBalancer(service, ip) {
		return true, nil
	}
	if nodes, err := reconcile.List(ctx, p, &corev1.Node{}, "", reconcile.WithAddress(ip.String())); err != nil || len(nodes) > 0 {
		return len(nodes) > 0, err
	}
	namespace := &corev1.Namespace{}
	if err := p.Get(ctx, "", p.Cluster.AgentNamespace, namespace); err != nil {
		return false, err
	}
	listed := strings.Fields(strings.ReplaceAll(namespace.Annotations[v1alpha1.AnnotationExternalAddresses], ",", " "))
	return slices.ContainsFunc(listed, func(text string) bool {
		network, _ := netip.ParsePrefix(text)
		address, err := netip.ParseAddr(text)
		return network.Contains(ip) || err == nil && address == ip
	}), nil
}
