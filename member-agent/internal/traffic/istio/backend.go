package istio

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// applyBackend copies the backend Service under localName, and sets the status field BackendReady. It also writes the
// pools of a pod update, and sets known.split. That field keeps its value after an error.
func applyBackend(ctx context.Context, p *reconcile.Pass, g *gateway, known *destinations) error {
	backend, err := httproute.ReadBackend(ctx, p)
	if err != nil {
		return err
	}
	if backend.Service == nil {
		p.Status.BackendReady, known.split = false, split.Split{}
		return backend.Problem
	}
	known.split = backend.ApplyPools(ctx, p, func(pool *corev1.Service) error { return applyLocalService(ctx, p, g, pool) })
	p.Split.Preloaded = known.split.Preload != "" && known.preloading.Elapsed(p, known.split.Preload, propagationDelay)
	local := backend.Copy(localName(p.Service, p.Cluster.Name))
	if err := applyLocalService(ctx, p, g, local); err != nil {
		return err
	}
	pods, err := p.ReadyAddresses(ctx, local, backend.Port.Name)
	if err == nil {
		p.Status.BackendReady = len(pods) > 0
	}
	return err
}

// applyLocalService writes a Service that has one port of the backend, and its DestinationRule.
func applyLocalService(ctx context.Context, p *reconcile.Pass, g *gateway, service *corev1.Service) error {
	// The port keeps its name and appProtocol, from which Istio derives the protocol of the pods.
	port := &service.Spec.Ports[0]
	port.Port, port.NodePort = servicePort, 0
	if port.AppProtocol == nil && p.Service.Spec.HTTP.Protocol == v1alpha1.RouteGRPC {
		port.AppProtocol = new("grpc")
	}
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, "networking.istio.io/exportTo", "*")
	if err := p.Apply(ctx, service); err != nil {
		return err
	}
	limits, err := limitsOf(ctx, p, g, service)
	if err != nil {
		return err
	}
	if service.Labels[split.LabelPool] == "" {
		p.Status.Limits = limits
	}
	policy := backendPolicy(limits, p.Service.Spec.HTTP.CircuitBreaker)
	return p.Apply(ctx, newObject(kindDestinationRule, service.Name, fields{"host": service.Name, "trafficPolicy": policy}))
}

// poolsPropagated reports whether sidecars, which cannot be probed, have had time to stop using the previous pools.
// It must be called after the VirtualService is written.
func (d *destinations) poolsPropagated(p *reconcile.Pass) bool {
	elapsed := d.pools.Elapsed(p, d.split.Main+d.split.Canary, propagationDelay)
	if !elapsed {
		p.Split.Await(errors.New("Istio's sidecars may still be loading the route"))
	}
	return elapsed
}
