package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// maxAddresses bounds the EndpointSlice of a remote cluster. Each node forwards to the pods of all nodes.
const maxAddresses = 100

// Export is one cluster's valid ServiceExport, as other clusters see it.
type Export struct {
	Cluster string `json:"cluster"`
	// Created is in Unix seconds. The oldest export wins a conflict.
	Created     int64                   `json:"created"`
	Spec        mcsv1.ServiceImportSpec `json:"spec"`
	Labels      map[string]string       `json:"labels,omitempty"`
	Annotations map[string]string       `json:"annotations,omitempty"`
	// Backends has the ports with ready pods. It is not recorded, because whoever may edit a
	// ServiceImport could then put any address into an EndpointSlice (CVE-2021-25740).
	Backends map[Listener]Backend `json:"-"`
}

// Listener is a Service port in one IP family.
type Listener struct {
	Family   corev1.IPFamily
	Protocol corev1.Protocol
	Port     int32
}

// Backend is where other clusters connect: nodes and a node port, or a load balancer.
type Backend struct {
	Addresses []string
	Port      int32
}

// Export returns nil unless the cluster has a valid ServiceExport.
func (l Local) Export() *Export {
	if l.ServiceExport == nil || l.validity().Status != metav1.ConditionTrue {
		return nil
	}
	spec := l.Service.Spec
	e := &Export{
		Cluster: l.Cluster, Created: l.ServiceExport.CreationTimestamp.Unix(), Backends: map[Listener]Backend{},
		Labels: exportable(l.ServiceExport.Spec.ExportedLabels), Annotations: exportable(l.ServiceExport.Spec.ExportedAnnotations),
		Spec: mcsv1.ServiceImportSpec{
			Type: mcsv1.ClusterSetIP, IPFamilies: spec.IPFamilies, SessionAffinity: spec.SessionAffinity, SessionAffinityConfig: spec.SessionAffinityConfig,
			InternalTrafficPolicy: spec.InternalTrafficPolicy, TrafficDistribution: spec.TrafficDistribution,
		},
	}
	maps.DeleteFunc(e.Labels, func(_, value string) bool { return len(validation.IsValidLabelValue(value)) > 0 })
	if spec.ClusterIP == corev1.ClusterIPNone {
		e.Spec.Type = mcsv1.Headless
	}
	for _, port := range spec.Ports {
		e.Spec.Ports = append(e.Spec.Ports, mcsv1.ServicePort{Name: port.Name, Protocol: port.Protocol, AppProtocol: port.AppProtocol, Port: port.Port})
		for _, family := range spec.IPFamilies {
			listener := Listener{family, port.Protocol, port.Port}
			if backend := l.backend(listener); len(backend.Addresses) > 0 && backend.Port != 0 {
				e.Backends[listener] = backend
			}
		}
	}
	slices.SortFunc(e.Spec.Ports, func(a, b mcsv1.ServicePort) int { return cmp.Compare(a.Name, b.Name) })
	return e
}

func (l Local) validity() metav1.Condition {
	const valid = mcsv1.ServiceExportConditionValid
	switch {
	case foreign(l.ServiceImport):
		return condition(valid, false, "ForeignServiceImport",
			fmt.Sprintf("ServiceImport %s was not created by Tripod, so Tripod ignores this export: delete that ServiceImport to use Tripod", l.Name))
	case l.Excluded != "":
		return condition(valid, false, "NamespaceNotOptedIn", l.Excluded)
	case l.Service == nil:
		return condition(valid, false, mcsv1.ServiceExportReasonNoService, fmt.Sprintf("there is nothing to export, because namespace %s has no Service %s",
			l.Namespace, l.Name))
	case l.Service.Spec.Type == corev1.ServiceTypeExternalName || len(l.Service.Spec.IPFamilies) == 0:
		return condition(valid, false, mcsv1.ServiceExportReasonInvalidServiceType, "a Service of type ExternalName cannot be exported")
	case len(l.Service.Spec.Selector) == 0:
		return condition(valid, false, "NoSelector", "a Service without a selector cannot be exported")
	}
	return condition(valid, true, mcsv1.ServiceExportReasonValid, "the Service can be exported")
}

// exportable omits Tripod's own keys, and invalid ones, which would make every cluster reject the ServiceImport.
func exportable(metadata map[string]string) map[string]string {
	metadata = maps.Clone(metadata)
	maps.DeleteFunc(metadata, func(key, _ string) bool {
		return strings.HasPrefix(key, "tripod.dev/") || len(validation.IsQualifiedName(key)) > 0
	})
	return metadata
}

func needsNodePorts(service *corev1.Service) bool {
	return service.Spec.Type == corev1.ServiceTypeClusterIP && service.Spec.ClusterIP != corev1.ClusterIPNone
}

func findPort(service *corev1.Service, protocol corev1.Protocol, number int32) (corev1.ServicePort, bool) {
	if service != nil {
		for _, port := range service.Spec.Ports {
			if port.Protocol == protocol && port.Port == number {
				return port, true
			}
		}
	}
	return corev1.ServicePort{}, false
}

func (l Local) readyPods(listener Listener) (pods []discoveryv1.Endpoint) {
	port, found := findPort(l.Service, listener.Protocol, listener.Port)
	for _, slice := range l.PodSlices {
		if !found || string(slice.AddressType) != string(listener.Family) ||
			!slices.ContainsFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool { return ptr.Deref(p.Name, "") == port.Name }) {
			continue
		}
		for _, endpoint := range slice.Endpoints {
			if ptr.Deref(endpoint.Conditions.Ready, true) {
				pods = append(pods, endpoint)
			}
		}
	}
	return pods
}

func (l Local) backend(listener Listener) Backend {
	pods, exposing := l.readyPods(listener), l.Service
	if needsNodePorts(exposing) && !foreign(l.ExportService) {
		exposing = l.ExportService
	}
	port, found := findPort(exposing, listener.Protocol, listener.Port)
	if !found || len(pods) == 0 {
		return Backend{}
	}
	inFamily := func(ip string) bool {
		return ip != "" && strings.Contains(ip, ":") == (listener.Family == corev1.IPv6Protocol)
	}
	backend := Backend{Port: port.Port}
	for _, ingress := range exposing.Status.LoadBalancer.Ingress {
		if inFamily(ingress.IP) {
			backend.Addresses = append(backend.Addresses, ingress.IP)
		}
	}
	if len(backend.Addresses) == 0 {
		backend.Port = port.NodePort
		for _, pod := range pods {
			ips := l.NodeIPs[ptr.Deref(pod.NodeName, "")]
			if i := slices.IndexFunc(ips, inFamily); i >= 0 {
				backend.Addresses = append(backend.Addresses, ips[i])
			}
		}
	}
	slices.Sort(backend.Addresses)
	unique := slices.Compact(backend.Addresses)
	backend.Addresses = unique[:min(len(unique), maxAddresses)]
	return backend
}

// renderExportService uses the traffic policy Cluster, so that a published node keeps forwarding
// when its pod moves during a hub outage.
func (l Local) renderExportService() *corev1.Service {
	service, source := draft(l, ExportServiceName(l.Name), l.ExportService), l.Service.Spec.DeepCopy()
	service.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: mcsv1.GroupVersion.String(), Kind: mcsv1.ServiceExportKindName, Name: l.Name, UID: l.ServiceExport.UID},
	}
	for i, port := range source.Ports {
		allocated, _ := findPort(l.ExportService, port.Protocol, port.Port)
		source.Ports[i].NodePort = allocated.NodePort
	}
	spec := &service.Spec
	spec.Type, spec.ExternalTrafficPolicy = corev1.ServiceTypeNodePort, corev1.ServiceExternalTrafficPolicyCluster
	spec.Selector, spec.Ports, spec.PublishNotReadyAddresses = source.Selector, source.Ports, source.PublishNotReadyAddresses
	spec.SessionAffinity, spec.SessionAffinityConfig = source.SessionAffinity, source.SessionAffinityConfig
	spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyPreferDualStack)
	return service
}
