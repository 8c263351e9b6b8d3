// Package gatewaypods finds a gateway's pods, and the addresses at which other clusters reach them.
package gatewaypods

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// Annotations of a Gateway.
const (
	// AnnotationService names the Service of the gateway pods, as NAME or NAMESPACE/NAME.
	AnnotationService = "tripod.dev/gateway-service"
	// AnnotationPeerAddresses lists, with commas, the IP:PORT pairs at which other clusters reach the peer listener.
	AnnotationPeerAddresses = "tripod.dev/peer-addresses"
)

// Pod is one port of a gateway pod.
type Pod = reconcile.Endpoint

// Finder finds the Service and the pods of one Gateway.
type Finder struct {
	Gateway client.Object
	// FallbackService is optional. Without AnnotationService, it is tried after the Service with the Gateway's name.
	FallbackService string
	// ListenerTerm is what the Gateway's API calls a listener. Messages use it.
	ListenerTerm string
}

func (f Finder) serviceNames() (namespace string, names []string) {
	switch before, after, qualified := strings.Cut(f.Gateway.GetAnnotations()[AnnotationService], "/"); {
	case qualified:
		return before, []string{after}
	case before == "" && f.FallbackService != "":
		return f.Gateway.GetNamespace(), []string{f.Gateway.GetName(), f.FallbackService}
	default:
		return f.Gateway.GetNamespace(), []string{cmp.Or(before, f.Gateway.GetName())}
	}
}

// ServiceNamespace returns the namespace of the Service and its pods.
func (f Finder) ServiceNamespace() string {
	namespace, _ := f.serviceNames()
	return namespace
}

// Service returns the Service of the gateway pods, and its port that leads to a listener.
func (f Finder) Service(ctx context.Context, p *reconcile.Pass, listener string, number int32) (*corev1.Service, corev1.ServicePort, error) {
	namespace, names := f.serviceNames()
	for _, name := range names {
		service := &corev1.Service{}
		err := p.Get(ctx, namespace, name, service)
		if apierrors.IsNotFound(err) {
			continue
		}
		port, found := servicePort(service, listener, number)
		if err == nil && !found {
			err = reconcile.Failed("GatewayPodsMissing", "Service %s/%s does not expose %s %s of Gateway %s: add port %d to the Service",
				namespace, name, f.ListenerTerm, listener, client.ObjectKeyFromObject(f.Gateway), number)
		}
		return service, port, err
	}
	return nil, corev1.ServicePort{}, reconcile.Failed("GatewayPodsMissing",
		"Service %s/%s does not exist, so the agent cannot find the pods of Gateway %s. Name the Gateway's Service in the Gateway annotation %s=NAMESPACE/NAME",
		namespace, names[0], client.ObjectKeyFromObject(f.Gateway), AnnotationService)
}

// servicePort returns the port that leads to a listener. A listener's number is the Service's port in most
// implementations, and the container's port in Traefik. A named target port is matched by the listener's name.
func servicePort(service *corev1.Service, listener string, number int32) (corev1.ServicePort, bool) {
	for _, matches := range []func(corev1.ServicePort) bool{
		func(port corev1.ServicePort) bool { return port.Port == number },
		func(port corev1.ServicePort) bool { return port.TargetPort.IntVal == number },
		func(port corev1.ServicePort) bool { return port.TargetPort.StrVal == listener },
	} {
		for _, port := range service.Spec.Ports {
			if port.Protocol == corev1.ProtocolTCP && matches(port) {
				return port, true
			}
		}
	}
	return corev1.ServicePort{}, false
}

// Pods returns at least one ready pod of a listener, in the Service's primary IP family, and the listener's port number in the Service.
func (f Finder) Pods(ctx context.Context, p *reconcile.Pass, listener string, number int32) ([]Pod, int32, error) {
	service, port, err := f.Service(ctx, p, listener, number)
	if err != nil {
		return nil, 0, err
	}
	pods, err := p.ReadyEndpoints(ctx, service, port.Name)
	if families := service.Spec.IPFamilies; len(families) > 1 {
		pods = slices.DeleteFunc(pods, func(pod Pod) bool { return pod.Address.Addr().Is6() != (families[0] == corev1.IPv6Protocol) })
	}
	if err == nil && len(pods) == 0 {
		err = reconcile.Failed("GatewayPodsMissing", "Gateway %s has no ready pod: check the pods of Service %s",
			client.ObjectKeyFromObject(f.Gateway), client.ObjectKeyFromObject(service))
	}
	return pods, port.Port, err
}

// PeerAddresses returns the addresses in a Gateway's annotation or, without one, those hosts that are IP addresses, with port.
func PeerAddresses(gateway client.Object, hosts []string, port int32) (addresses []string, _ error) {
	name := client.ObjectKeyFromObject(gateway)
	for text := range strings.FieldsSeq(strings.ReplaceAll(gateway.GetAnnotations()[AnnotationPeerAddresses], ",", " ")) {
		address, err := netip.ParseAddrPort(text)
		if err != nil || !address.Addr().IsGlobalUnicast() || address.Port() == 0 {
			return nil, reconcile.Failed("PeerAddressInvalid",
				"the annotation %s of Gateway %s contains %q, which is not a usable address. List IP:PORT pairs that other clusters can reach",
				AnnotationPeerAddresses, name, text)
		}
		addresses, hosts = append(addresses, address.String()), nil
	}
	for _, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil && ip.IsGlobalUnicast() {
			addresses = append(addresses, netip.AddrPortFrom(ip, uint16(port)).String())
		}
	}
	if len(addresses) == 0 {
		return nil, reconcile.Failed("PeerAddressMissing",
			"Gateway %s has no IP address that other clusters can connect to. Give its Service a load balancer, or annotate the Gateway with %s=IP:PORT",
			name, AnnotationPeerAddresses)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses), nil
}
