package services

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/serviceselector"
	"tripod.dev/tripod/member-agent/internal/traffic/proxy"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// targetPort is that of a Service that the agent creates. It has no effect until the Service selects the proxy.
func targetPort(g *v1alpha1.GlobalService, spec v1alpha1.ClusterService) intstr.IntOrString {
	if g.Spec.Proxy == nil {
		return intstr.FromInt32(spec.Port)
	}
	return intstr.FromInt32(proxy.Port(g.Spec.Proxy, spec.Role))
}

// canSelectProxy is true if a selector would send all of a Service's ports to the right port of the proxy.
func canSelectProxy(g *v1alpha1.GlobalService, spec v1alpha1.ClusterService, service *corev1.Service) bool {
	if len(service.Spec.Ports) != 1 || service.Spec.PublishNotReadyAddresses {
		return false
	}
	target := service.Spec.Ports[0].TargetPort
	return target == targetPort(g, spec) || spec.Role != v1alpha1.ServiceRead && target == intstr.FromString(g.Spec.Proxy.PortName)
}

// routeToProxy points one port of a Service at the proxy's ready pods. It returns the selector that the Service should
// have. With a selector, Kubernetes follows the pods without the agent, and kubectl port-forward works.
func routeToProxy(ctx context.Context, p *reconcile.Pass, spec v1alpha1.ClusterService, service *corev1.Service, port corev1.ServicePort,
	via proxy.State) (selector map[string]string, _ error) {
	endpoints := via.Endpoints(proxy.Port(p.Service.Spec.Proxy, spec.Role))
	if via.Selectable && canSelectProxy(p.Service, spec, service) {
		selector = proxy.Selector(p.Service)
		all, err := reconcile.List(ctx, p, &discoveryv1.EndpointSlice{}, service.Namespace, reconcile.OfService(service.Name))
		if err != nil {
			return nil, err
		}
		// The agent's own slices bridge the time until Kubernetes has noticed the selector.
		if serviceselector.SelectsProxy(service) && slices.ContainsFunc(all, func(s *discoveryv1.EndpointSlice) bool { return derived(s) && len(s.Endpoints) > 0 }) {
			return selector, deleteSlices(ctx, p, service, func(s *discoveryv1.EndpointSlice) bool { return p.Created(s) })
		}
	}
	return selector, p.ApplyPodEndpoints(ctx, service.Name, port, endpoints, p.Service.Spec.Proxy.Mode == v1alpha1.ProxyPerNode)
}
