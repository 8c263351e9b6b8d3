package istio

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/routing/httproute"
	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

// applyBackend copies the backend Service under localName, and sets the status field BackendReady.
func applyBackend(ctx context.Context, p *reconcile.Pass) error {
	backend, err := httproute.ReadBackend(ctx, p)
	if err != nil {
		return err
	}
	if backend.Service == nil {
		p.Status.BackendReady = false
		return backend.Problem
	}
	return applyLocalService(ctx, p, backend.Service, backend.Port)
}

func applyLocalService(ctx context.Context, p *reconcile.Pass, backend *corev1.Service, port corev1.ServicePort) error {
	name := localName(p.Service, p.Cluster.Name)
	// The port keeps its name and appProtocol, from which Istio derives the protocol of the pods.
	port.Port, port.NodePort = servicePort, 0
	if port.AppProtocol == nil && p.Service.Spec.HTTP.Protocol == v1alpha1.RouteGRPC {
		port.AppProtocol = new("grpc")
	}
	local := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"networking.istio.io/exportTo": "*"}},
		Spec:       corev1.ServiceSpec{Selector: backend.Spec.Selector, Ports: []corev1.ServicePort{port}},
	}
	if err := p.Apply(ctx, local); err != nil {
		return err
	}
	pods, err := p.ReadyAddresses(ctx, local, port.Name)
	if err != nil {
		return err
	}
	p.Status.BackendReady = len(pods) > 0
	return p.Apply(ctx, newObject(kindDestinationRule, name, fields{"host": name, "trafficPolicy": trafficPolicy()}))
}
