package podupdate

import (
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// hostsIn returns the hosts that the annotations of a pod or a pod template list.
func hostsIn(annotations map[string]string) []string {
	return strings.FieldsFunc(annotations[v1alpha1.AnnotationRepresentedHosts], func(r rune) bool { return r == ',' })
}

// hosts returns the hosts that the workload's pods represent.
func (w *workload) hosts() []string {
	hosts := hostsIn(w.template.Annotations)
	return hosts[:min(len(hosts), w.replicas)]
}

// HostOf returns the host that a pod represents, or an empty string.
func HostOf(pod *corev1.Pod) string {
	ordinal, err := strconv.Atoi(pod.Name[strings.LastIndex(pod.Name, "-")+1:])
	if hosts := hostsIn(pod.Annotations); err == nil && ordinal < len(hosts) {
		return hosts[ordinal]
	}
	return ""
}
