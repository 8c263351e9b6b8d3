package plan

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// sliceWrites puts the deletions last, so that the Service has endpoints throughout.
func (p *Plan) sliceWrites() (writes []Write) {
	desired := p.podSlices()
	if p.clusterSetIP() != "" {
		for _, port := range p.spec.Ports {
			desired = append(desired, p.remoteSlices(port)...)
		}
	}
	for _, slice := range desired {
		writes = append(writes, diff(findSlice(p.local.Slices, slice.Name), slice)...)
	}
	for _, slice := range p.local.Slices {
		if findSlice(desired, slice.Name) == nil {
			writes = append(writes, diff(slice, nil)...)
		}
	}
	return writes
}

func findSlice(all []*discoveryv1.EndpointSlice, name string) *discoveryv1.EndpointSlice {
	if i := slices.IndexFunc(all, func(s *discoveryv1.EndpointSlice) bool { return s.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

func (l Local) draftSlice(name, service, sourceCluster string) *discoveryv1.EndpointSlice {
	slice := draft(l, name, findSlice(l.Slices, name))
	slice.Labels[discoveryv1.LabelManagedBy], slice.Labels[discoveryv1.LabelServiceName] = Manager, service
	slice.Labels[mcsv1.LabelServiceName], slice.Labels[mcsv1.LabelSourceCluster] = l.Name, sourceCluster
	return slice
}

// podSlices list the local pods for DNS servers and other readers of the MCS API. They become stale
// during a hub outage, so their labels make kube-proxy ignore them.
func (p *Plan) podSlices() (all []*discoveryv1.EndpointSlice) {
	l := p.local
	for _, source := range l.PodSlices {
		if p.own == nil || len(source.Endpoints) == 0 || string(source.AddressType) != string(p.spec.IPFamilies[0]) {
			continue
		}
		slice := l.draftSlice(derivedName(l.Name, "local", source.Name, string(source.AddressType)), derivedName(l.Name, "local"), l.Cluster)
		slice.Labels[corev1.IsHeadlessService] = ""
		slice.AddressType, slice.Ports, slice.Endpoints = source.AddressType, source.Ports, source.Endpoints
		all = append(all, slice)
	}
	return all
}

// remoteSlices returns one EndpointSlice for each other cluster that serves a port.
//
// While a local pod is ready, the remote endpoints are marked as serving and terminating. kube-proxy
// uses such endpoints only if no endpoint is ready (KEP-1669), so it fails over without the hub.
func (p *Plan) remoteSlices(port mcsv1.ServicePort) []*discoveryv1.EndpointSlice {
	l, listener := p.local, Listener{p.spec.IPFamilies[0], port.Protocol, port.Port}
	servedLocally := p.servedLocally(port)
	conditions := discoveryv1.EndpointConditions{Ready: new(!servedLocally), Serving: new(true), Terminating: new(servedLocally)}
	var healthy, unreadable []*discoveryv1.EndpointSlice
	for _, e := range p.exports {
		name, state := derivedName(l.Name, "remote", e.Cluster, fmt.Sprint(listener)), p.states[e.Cluster]
		backend := e.Backends[listener]
		if state == Syncing || state == Unreadable {
			backend = backendOf(findSlice(l.Slices, name))
		}
		if e.Cluster == l.Cluster || len(backend.Addresses) == 0 {
			continue
		}
		slice := l.draftSlice(name, l.ImportService.Name, e.Cluster)
		slice.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Service", Name: l.ImportService.Name, UID: l.ImportService.UID}}
		slice.AddressType, slice.Endpoints = discoveryv1.AddressType(listener.Family), nil
		slice.Ports = []discoveryv1.EndpointPort{{Name: &port.Name, Protocol: &port.Protocol, AppProtocol: port.AppProtocol, Port: &backend.Port}}
		for _, address := range backend.Addresses {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{address}, Conditions: conditions})
		}
		if state == Unreadable {
			unreadable = append(unreadable, slice)
		} else {
			healthy = append(healthy, slice)
		}
	}
	if len(healthy) == 0 {
		return unreadable
	}
	return healthy
}

func backendOf(slice *discoveryv1.EndpointSlice) (backend Backend) {
	if slice == nil || len(slice.Ports) == 0 {
		return backend
	}
	backend.Port = ptr.Deref(slice.Ports[0].Port, 0)
	for _, endpoint := range slice.Endpoints {
		backend.Addresses = append(backend.Addresses, endpoint.Addresses...)
	}
	return backend
}

func (p *Plan) servedLocally(port mcsv1.ServicePort) bool {
	return p.own != nil && len(p.local.readyPods(Listener{p.spec.IPFamilies[0], port.Protocol, port.Port})) > 0
}
