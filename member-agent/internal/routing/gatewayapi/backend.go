package gatewayapi

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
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

func hasEndpoints(service *v1alpha1.GlobalService, cluster string) bool {
	return len(service.EndpointsIn([]string{cluster})) > 0
}

func readBackend(ctx context.Context, p *reconcile.Pass, g *gateway) (b localBackend, _ error) {
	if !hasEndpoints(p.Service, p.Cluster.Name) {
		return b, nil
	}
	spec, service := p.Service.Spec.HTTP, &corev1.Service{}
	name := p.Service.Namespace + "/" + spec.Backend.Name
	err := p.Get(ctx, p.Service.Namespace, spec.Backend.Name, service)
	i := slices.IndexFunc(service.Spec.Ports, func(port corev1.ServicePort) bool {
		return port.Port == spec.Backend.Port && port.Protocol == corev1.ProtocolTCP
	})
	switch {
	case apierrors.IsNotFound(err) && p.Service.Spec.Mode.ServesEverywhere(): // The cluster only forwards requests.
	case apierrors.IsNotFound(err):
		b.problem = reconcile.Failed("BackendMissing", "Service %s does not exist: deploy it to this cluster, or correct spec.http.backend", name)
	case err != nil:
		return b, err
	case service.Spec.Type == corev1.ServiceTypeExternalName:
		b.problem = reconcile.Failed("BackendInvalid",
			"Service %s has the type ExternalName, which can point outside its namespace: use a Service that selects pods", name)
	case service.Labels[v1alpha1.LabelTrafficDriver] != "":
		b.problem = reconcile.Failed("BackendInvalid", "Service %s forwards to other clusters: use a Service that selects pods", name)
	case i < 0:
		b.problem = reconcile.Failed("BackendInvalid", "Service %s has no TCP port %d: correct spec.http.backend.port", name, spec.Backend.Port)
	case g.traefik && spec.Protocol == v1alpha1.RouteGRPC && ptr.Deref(service.Spec.Ports[i].AppProtocol, "") == "":
		b.problem = reconcile.Failed("BackendInvalid",
			"Traefik would send gRPC calls to Service %s over HTTP/1.1: set appProtocol to %s on its port %d", name, appProtocolH2C, spec.Backend.Port)
	default:
		pods, err := p.ReadyAddresses(ctx, service, service.Spec.Ports[i].Name)
		return localBackend{ref: fields{"name": service.Name, "port": spec.Backend.Port}, ready: len(pods) > 0}, err
	}
	return b, nil
}
