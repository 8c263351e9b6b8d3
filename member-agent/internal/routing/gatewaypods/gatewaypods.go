// Package gatewaypods finds a gateway's pods, and the addresses at which other clusters reach them.
package gatewaypods

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

// Annotations of a Gateway.
const (
	// AnnotationService names the Service of the gateway pods, as NAME or NAMESPACE/NAME.
	AnnotationService = "tripod.dev/gateway-service"
	// AnnotationPeerAddresses lists, with commas, the IP:PORT pairs at which other clusters reach the peer listener.
	AnnotationPeerAddresses = "tripod.dev/peer-addresses"
)

// Pod is one port of a gateway pod.
type Pod struct {
	// ID is the pod's UID, or its IP address if the EndpointSlice has no UID.
	ID      string
	Address netip.AddrPort
}

// ServicePort returns the port that leads to a listener. A listener's number is the Service's port in most
// implementations, and the container's port in Traefik. A named target port is matched by the listener's name.
func ServicePort(service *corev1.Service, listener string, number int32) (corev1.ServicePort, bool) {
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

// Ready returns the ready pods behind a port of a Service, in the Service's primary IP family.
func Ready(ctx context.Context, p *reconcile.Pass, service *corev1.Service, portName string) (pods []Pod, _ error) {
	all, err := reconcile.List(ctx, p, &discoveryv1.EndpointSlice{}, service.Namespace, reconcile.OfService(service.Name))
	for _, slice := range all {
		i := slices.IndexFunc(slice.Ports, func(port discoveryv1.EndpointPort) bool {
			return ptr.Deref(port.Name, "") == portName && port.Port != nil
		})
		if families := service.Spec.IPFamilies; i < 0 || len(families) > 1 && string(families[0]) != string(slice.AddressType) {
			continue
		}
		for _, endpoint := range slice.Endpoints {
			ip, err := netip.ParseAddr(endpoint.Addresses[0])
			if err != nil || !ptr.Deref(endpoint.Conditions.Ready, true) {
				continue
			}
			pod := Pod{ID: ip.String(), Address: netip.AddrPortFrom(ip, uint16(*slice.Ports[i].Port))}
			if endpoint.TargetRef != nil && endpoint.TargetRef.UID != "" {
				pod.ID = string(endpoint.TargetRef.UID)
			}
			pods = append(pods, pod)
		}
	}
	return pods, err
}

// PeerAddresses returns the addresses in a Gateway's annotation or, without one, those hosts that are IP addresses, with port.
func PeerAddresses(gateway client.Object, hosts []string, port int32) (addresses []string, _ error) {
	name := client.ObjectKeyFromObject(gateway)
	for text := range strings.FieldsSeq(strings.ReplaceAll(gateway.GetAnnotations()[AnnotationPeerAddresses], ",", " ")) {
		address, err := netip.ParseAddrPort(text)
		if err != nil || !address.Addr().IsGlobalUnicast() || address.Port() == 0 {
			return nil, reconcile.Failed("PeerAddressInvalid",
				"the annotation %s of Gateway %s contains %q: list IP:PORT pairs that other clusters can reach", AnnotationPeerAddresses, name, text)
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
			"Gateway %s has no IP address for other clusters: give its Service a load balancer, or annotate the Gateway with %s=IP:PORT", name, AnnotationPeerAddresses)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses), nil
}
