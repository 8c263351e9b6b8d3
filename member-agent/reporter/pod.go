package reporter

import (
	"encoding/json/v2"

	corev1 "k8s.io/api/core/v1"
	podresource "k8s.io/component-helpers/resource"

	"tripod.dev/tripod/syncer/rawjson"
)

// podFields are the fields of a pod that its requests and its wants are computed from.
type podFields struct {
	Spec struct {
		NodeName       string                       `json:"nodeName"`
		InitContainers []containerFields            `json:"initContainers"`
		Containers     []containerFields            `json:"containers"`
		Overhead       corev1.ResourceList          `json:"overhead"`
		Resources      *corev1.ResourceRequirements `json:"resources"`
	} `json:"spec"`
	Status struct {
		Phase                 corev1.PodPhase `json:"phase"`
		InitContainerStatuses []statusFields  `json:"initContainerStatuses"`
		ContainerStatuses     []statusFields  `json:"containerStatuses"`
		Conditions            []struct {
			Type   corev1.PodConditionType `json:"type"`
			Status corev1.ConditionStatus  `json:"status"`
			Reason string                  `json:"reason"`
		} `json:"conditions"`
	} `json:"status"`
}

type containerFields struct {
	Name          string                         `json:"name"`
	Image         string                         `json:"image"`
	RestartPolicy *corev1.ContainerRestartPolicy `json:"restartPolicy"`
	Resources     struct {
		Requests corev1.ResourceList `json:"requests"`
	} `json:"resources"`
}

type statusFields struct {
	Name  string `json:"name"`
	State struct {
		Waiting *corev1.ContainerStateWaiting `json:"waiting"`
	} `json:"state"`
}

func decodePod(text []byte) (*podFields, error) {
	p := &podFields{}
	return p, json.Unmarshal(text, p, rawjson.Lenient)
}

// requests are the pod's as the scheduler counts them.
func (p *podFields) requests() amount {
	pod := corev1.Pod{Spec: corev1.PodSpec{
		InitContainers: containersOf(p.Spec.InitContainers), Containers: containersOf(p.Spec.Containers),
		Overhead: p.Spec.Overhead, Resources: p.Spec.Resources,
	}}
	return amountOf(podresource.PodRequests(&pod, podresource.PodResourcesOptions{}))
}

func containersOf(fields []containerFields) []corev1.Container {
	containers := make([]corev1.Container, len(fields))
	for i, c := range fields {
		containers[i].RestartPolicy, containers[i].Resources.Requests = c.RestartPolicy, c.Resources.Requests
	}
	return containers
}
