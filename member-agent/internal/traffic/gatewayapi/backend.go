package gatewayapi

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const appProtocolH2C = "kubernetes.io/h2c"

// localBackend is the application's Service in this cluster.
type localBackend struct {
	// ref is nil if routes must not refer to the Service.
	ref     fields
	ready   bool
	problem error
	// During a pod update, ref and canaryRef may name the pools of split.
	split     split.Split
	canaryRef fields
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
		p.Split.BackendUnused = true
		return b, nil
	}
	pods, err := p.ReadyAddresses(ctx, service, port.Name)
	b = localBackend{ref: fields{"name": service.Name, "port": port.Port}, ready: len(pods) > 0}
	b.split = backend.ApplyPools(ctx, p, func(pool *corev1.Service) error {
		pool.Spec.ClusterIP = corev1.ClusterIPNone
		return p.Apply(ctx, pool)
	})
	if b.split.Main != "" {
		b.ref = poolRef(p.Service, b.split.Main)
	}
	if b.split.Canary != "" {
		b.canaryRef = poolRef(p.Service, b.split.Canary)
	}
	return b, err
}
