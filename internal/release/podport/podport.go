// Package podport finds the port of a pod to which a Service sends requests.
package podport

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Resolve returns the number of a Service's target port in a pod, and whether a container declares that port. The
// number is 0 if no container has a port with the target's name.
func Resolve(pod *corev1.PodSpec, target intstr.IntOrString, protocol corev1.Protocol) (number int32, declared bool) {
	for _, container := range slices.Concat(pod.Containers, pod.InitContainers) {
		for _, port := range container.Ports {
			matches := target == intstr.FromInt32(port.ContainerPort) || target == intstr.FromString(port.Name)
			if matches && cmp.Or(port.Protocol, corev1.ProtocolTCP) == protocol {
				return port.ContainerPort, true
			}
		}
	}
	return target.IntVal, false
}
