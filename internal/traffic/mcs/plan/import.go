package plan

import (
	"encoding/json"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// No pod has this label or this port name. Removing a Service's selector instead would leave its
// last EndpointSlices in use, because Kubernetes does not delete them.
const (
	labelOfNoPod = "tripod.dev/not-exported"
	portOfNoPod  = "not-exported"
)

// clusterSetIP is empty until the cluster has allocated it.
func (p *Plan) clusterSetIP() string {
	service := p.local.ImportService
	if p.spec.Type != mcsv1.ClusterSetIP || service == nil || foreign(service) || !slices.Equal(service.Spec.IPFamilies, p.spec.IPFamilies) {
		return ""
	}
	return service.Spec.ClusterIP
}

// renderImportService selects the locally exported pods, so that Kubernetes tracks them without the hub.
func (p *Plan) renderImportService() *corev1.Service {
	service := draft(p.local, ImportServiceName(p.local.Name), p.local.ImportService)
	spec := &service.Spec
	spec.Type, spec.IPFamilies = corev1.ServiceTypeClusterIP, p.spec.IPFamilies
	spec.SessionAffinity, spec.SessionAffinityConfig = p.spec.SessionAffinity, p.spec.SessionAffinityConfig
	spec.InternalTrafficPolicy, spec.TrafficDistribution = p.spec.InternalTrafficPolicy, p.spec.TrafficDistribution
	spec.Selector, spec.PublishNotReadyAddresses, spec.Ports = map[string]string{labelOfNoPod: p.local.Name}, false, nil
	if p.own != nil {
		spec.Selector, spec.PublishNotReadyAddresses = p.local.Service.Spec.Selector, p.local.Service.Spec.PublishNotReadyAddresses
	}
	for _, port := range p.spec.Ports {
		target := intstr.FromString(portOfNoPod)
		if exported, found := findPort(p.local.Service, port.Protocol, port.Port); found && p.own != nil {
			target = exported.TargetPort
		}
		spec.Ports = append(spec.Ports,
			corev1.ServicePort{Name: port.Name, Protocol: port.Protocol, AppProtocol: port.AppProtocol, Port: port.Port, TargetPort: target})
	}
	return service
}

// renderServiceImport returns nil if no cluster exports the Service.
func (p *Plan) renderServiceImport() *mcsv1.ServiceImport {
	if len(p.exports) == 0 {
		return nil
	}
	desired := draft(p.local, p.local.Name, p.local.ServiceImport)
	var previous Export
	if recorded := RecordedExports(desired); len(recorded) > 0 {
		previous = recorded[0]
	}
	desired.Labels = replaceKeys(desired.Labels, previous.Labels, p.exports[0].Labels)
	desired.Annotations = replaceKeys(desired.Annotations, previous.Annotations, p.exports[0].Annotations)
	record, _ := json.Marshal(p.exports) // Strings and numbers cannot fail.
	desired.Annotations[annotationExports] = string(record)
	desired.Spec = p.spec
	if ip := p.clusterSetIP(); ip != "" {
		desired.Spec.IPs = []string{ip}
	}
	return desired
}

func replaceKeys(metadata map[string]string, previous, current labels.Set) map[string]string {
	maps.DeleteFunc(metadata, func(key, _ string) bool { return previous.Has(key) })
	return labels.Merge(metadata, current)
}
