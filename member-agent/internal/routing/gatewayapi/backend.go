package gatewayapi

import (
	"context"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/routing/httproute"
	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

const appProtocolH2C = "kubernetes.io/h2c"

// localBackend is the application's Service in this cluster.
type localBackend struct {
	// ref is nil if routes must not refer to the Service.
	ref     fields
	ready   bool
	problem error
}

func readBackend(ctx context.Context, p *reconcile.Pass, g *gateway) (b localBackend, _ error) {
	if !httproute.HasEndpoint(p.Service, p.Cluster.Name) {
		return b, nil
	}
	backend, err := httproute.ReadBackend(ctx, p)
	if err != nil || backend.Service == nil {
		return localBackend{problem: backend.Problem}, err
	}
	service, port := backend.Service, backend.Port
	if g.traefik && p.Service.Spec.HTTP.Protocol == v1alpha1.RouteGRPC && ptr.Deref(port.AppProtocol, "") == "" {
		b.problem = reconcile.Failed("BackendInvalid",
			"gRPC calls would fail, because Traefik would send them to Service %s/%s over HTTP/1.1. Set appProtocol to %s on the Service's port %d",
			service.Namespace, service.Name, appProtocolH2C, port.Port)
		return b, nil
	}
	pods, err := p.ReadyAddresses(ctx, service, port.Name)
	return localBackend{ref: fields{"name": service.Name, "port": port.Port}, ready: len(pods) > 0}, err
}
