package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// SliceManager is the value of the label endpointslice.kubernetes.io/managed-by on the EndpointSlices of routes.
const SliceManager = "traffic.tripod.dev"

// Endpoint is one port of a pod.
type Endpoint struct {
	// ID is the pod's UID, or its IP address if the EndpointSlice has no UID.
	ID      string
	Address netip.AddrPort
}

// ReadyEndpoints returns the ready endpoints behind one port of a Service, in all IP families.
func (p *Pass) ReadyEndpoints(ctx context.Context, service *corev1.Service, portName string) (ready []Endpoint, _ error) {
	all, err := List(ctx, p, &discoveryv1.EndpointSlice{}, service.Namespace, OfService(service.Name))
	for _, slice := range all {
		i := portIndex(slice, portName)
		for _, endpoint := range slice.Endpoints {
			if i < 0 || len(endpoint.Addresses) == 0 || !ptr.Deref(endpoint.Conditions.Ready, true) {
				continue
			}
			if ip, err := netip.ParseAddr(endpoint.Addresses[0]); err == nil {
				uid := ptr.Deref(endpoint.TargetRef, corev1.ObjectReference{}).UID
				ready = append(ready, Endpoint{ID: cmp.Or(string(uid), ip.String()), Address: netip.AddrPortFrom(ip, uint16(*slice.Ports[i].Port))})
			}
		}
	}
	return ready, err
}

func portIndex(slice *discoveryv1.EndpointSlice, name string) int {
	return slices.IndexFunc(slice.Ports, func(port discoveryv1.EndpointPort) bool { return ptr.Deref(port.Name, "") == name && port.Port != nil })
}

// ReadyAddresses returns the sorted, distinct addresses of ReadyEndpoints.
func (p *Pass) ReadyAddresses(ctx context.Context, service *corev1.Service, portName string) (ready []netip.AddrPort, _ error) {
	endpoints, err := p.ReadyEndpoints(ctx, service, portName)
	for _, endpoint := range endpoints {
		ready = append(ready, endpoint.Address)
	}
	slices.SortFunc(ready, netip.AddrPort.Compare)
	return slices.Compact(ready), err
}

// ReadyPods counts the ready pods of a Service. A pod with two IP addresses counts once.
func (p *Pass) ReadyPods(ctx context.Context, service *corev1.Service, portName string) (int, error) {
	addresses, err := p.ReadyAddresses(ctx, service, portName)
	ipv4 := len(slices.DeleteFunc(slices.Clone(addresses), func(a netip.AddrPort) bool { return !a.Addr().Is4() }))
	return max(ipv4, len(addresses)-ipv4), err
}

// PeerAddresses returns the addresses that another cluster's agent has reported for its backend.
func (p *Pass) PeerAddresses(cluster string) (addresses []netip.AddrPort) {
	for _, text := range p.Service.RouteIn(cluster).Addresses {
		if address, err := netip.ParseAddrPort(text); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// ApplyEndpoints points one port of a Service without a selector at addresses.
// The names of the slices do not depend on the addresses, so that a move from one cluster to
// another is a single write. hostname may be empty.
func (p *Pass) ApplyEndpoints(ctx context.Context, service string, port corev1.ServicePort, hostname string, addresses []netip.AddrPort) error {
	return p.applyEndpoints(ctx, service, port, addresses, func(_ netip.AddrPort, endpoint *discoveryv1.Endpoint) {
		if hostname != "" {
			endpoint.Hostname = &hostname
		}
	})
}

// ApplyPodEndpoints is ApplyEndpoints for addresses with the names of their nodes. With preferSameNode, kube-proxy
// uses an endpoint on its own node if there is one.
func (p *Pass) ApplyPodEndpoints(ctx context.Context, service string, port corev1.ServicePort, nodes map[netip.AddrPort]string, preferSameNode bool) error {
	addresses := slices.SortedFunc(maps.Keys(nodes), netip.AddrPort.Compare)
	return p.applyEndpoints(ctx, service, port, addresses, func(address netip.AddrPort, endpoint *discoveryv1.Endpoint) {
		if endpoint.NodeName = new(nodes[address]); preferSameNode {
			endpoint.Hints = &discoveryv1.EndpointHints{ForNodes: []discoveryv1.ForNode{{Name: nodes[address]}}}
		}
	})
}

func (p *Pass) applyEndpoints(ctx context.Context, service string, port corev1.ServicePort, addresses []netip.AddrPort,
	complete func(netip.AddrPort, *discoveryv1.Endpoint)) error {
	var wanted []*discoveryv1.EndpointSlice
	for _, address := range addresses {
		family, number := discoveryv1.AddressTypeIPv4, int32(address.Port())
		if address.Addr().Is6() {
			family = discoveryv1.AddressTypeIPv6
		}
		i := slices.IndexFunc(wanted, func(s *discoveryv1.EndpointSlice) bool {
			return s.AddressType == family && *s.Ports[0].Port == number && len(s.Endpoints) < maxSliceEndpoints
		})
		if i < 0 {
			i = len(wanted)
			wanted = append(wanted, newSlice(service, port, family, number, i))
		}
		endpoint := discoveryv1.Endpoint{Addresses: []string{address.Addr().String()}, Conditions: discoveryv1.EndpointConditions{Ready: new(true)}}
		complete(address, &endpoint)
		wanted[i].Endpoints = append(wanted[i].Endpoints, endpoint)
	}
	if len(wanted) == 0 {
		wanted = append(wanted, newSlice(service, port, discoveryv1.AddressTypeIPv4, port.Port, 0))
	}
	for _, slice := range wanted {
		if err := p.Apply(ctx, slice); err != nil {
			return err
		}
	}
	return p.pruneEndpoints(ctx, service, port.Name)
}

// pruneEndpoints deletes the slices of a port that this pass has not applied. They may point at a former primary,
// so they cannot wait for Prune, which a driver skips while any part of the route has a problem.
func (p *Pass) pruneEndpoints(ctx context.Context, service, portName string) error {
	all, err := List(ctx, p, &discoveryv1.EndpointSlice{}, p.Service.Namespace, OfService(service))
	for _, slice := range all {
		if p.Created(slice) && portIndex(slice, portName) >= 0 {
			id := dependency{discoveryv1.SchemeGroupVersion.WithKind("EndpointSlice"), slice.Namespace, slice.Name}
			err = cmp.Or(err, p.deleteUnlessKept(ctx, id, slice.UID))
		}
	}
	return err
}

// maxSliceEndpoints is the API server's limit.
const maxSliceEndpoints = 1000

func newSlice(service string, port corev1.ServicePort, family discoveryv1.AddressType, number int32, index int) *discoveryv1.EndpointSlice {
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{
			Name:   ObjectName(service, port.Name, string(family), fmt.Sprint(index)),
			Labels: map[string]string{discoveryv1.LabelServiceName: service, discoveryv1.LabelManagedBy: SliceManager},
		},
		AddressType: family, Endpoints: []discoveryv1.Endpoint{},
		Ports: []discoveryv1.EndpointPort{{Name: &port.Name, Port: &number, AppProtocol: port.AppProtocol}},
	}
	if port.Protocol != "" {
		slice.Ports[0].Protocol = &port.Protocol
	}
	return slice
}
