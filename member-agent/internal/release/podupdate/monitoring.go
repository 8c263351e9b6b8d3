package podupdate

import (
	"context"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

// exposeToMonitoring gives each gated Service a headless twin for the ready pods that it omits, while a canary is kept out of
// the Services. The twin has the labels, ports and Prometheus annotations by which monitoring finds the original.
func (p *pass) exposeToMonitoring(ctx context.Context) error {
	if canary := p.Share.Canary; p.candidateVersion() == "" || canary == nil || canary.TrafficPercent == nil && canary.Header == nil {
		return nil
	}
	for _, original := range p.services.toGate {
		twin := p.monitoringTwin(original)
		if len(list(p.cache, func(s *corev1.Service) bool { return s.Name == twin.Name })) > 0 {
			continue
		}
		created, err := p.config.Client.CoreV1().Services(twin.Namespace).Create(ctx, twin, metav1.CreateOptions{})
		if err != nil {
			return fmt.Errorf("cannot create the temporary Service %s, through which monitoring finds the canary: %w", twin.Name, err)
		}
		p.wrote(created)
	}
	return nil
}

func (u *update) monitoringTwin(original *corev1.Service) *corev1.Service {
	twin := &corev1.Service{
		ObjectMeta: u.temporaryMeta(fmt.Sprintf("%.48s-idle-%.8s", original.Name, digest(original.Name, u.State.ID))),
		Spec:       corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: labels.Merge(original.Spec.Selector, labels.Set{ownership.LabelIdle: "true"})},
	}
	delete(twin.Spec.Selector, split.LabelServing)
	for key, value := range original.Labels {
		if !strings.Contains(key, "tripod.dev/") {
			twin.Labels[key] = value
		}
	}
	twin.Annotations = maps.Clone(original.Annotations)
	maps.DeleteFunc(twin.Annotations, func(key, _ string) bool { return !strings.HasPrefix(key, "prometheus.io/") })
	for _, port := range original.Spec.Ports {
		port.NodePort = 0
		twin.Spec.Ports = append(twin.Spec.Ports, port)
	}
	return twin
}
