package workload

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ServicePorts returns the ports of a Service, with Kubernetes' defaults.
func ServicePorts(service *unstructured.Unstructured) []corev1.ServicePort {
	ports := decode[corev1.ServiceSpec](field(service, "spec")).Ports
	for i, port := range ports {
		ports[i].Protocol, ports[i].TargetPort = cmp.Or(port.Protocol, corev1.ProtocolTCP), cmp.Or(port.TargetPort, intstr.FromInt32(port.Port))
	}
	return ports
}

// hasFixedAddress reports whether a Service claims an address or a node port that no other Service can have.
func hasFixedAddress(service *unstructured.Unstructured) bool {
	spec := decode[corev1.ServiceSpec](field(service, "spec"))
	return !slices.Contains([]string{"", corev1.ClusterIPNone, v1alpha1.DummyClusterIP}, spec.ClusterIP) || spec.LoadBalancerIP != "" ||
		slices.ContainsFunc(spec.Ports, func(port corev1.ServicePort) bool { return port.NodePort != 0 })
}

// PodSpec returns the specification of a workload's pods.
func PodSpec(m *unstructured.Unstructured) *corev1.PodSpec {
	return new(decode[corev1.PodSpec](field(m, "spec", "template", "spec")))
}

// decode returns the zero value for an invalid object, which the cluster's API server will reject.
func decode[T any](value any) (typed T) {
	fields, _ := value.(map[string]any)
	_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &typed)
	return typed
}
