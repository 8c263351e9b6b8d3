package istio

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

func hasEndpoint(p *reconcile.Pass) bool {
	return len(p.Service.EndpointsIn([]string{p.Cluster.Name})) > 0
}

// applyBackend copies the backend Service under localName, and sets the status field BackendReady.
func applyBackend(ctx context.Context, p *reconcile.Pass) error {
	spec, backend := p.Service.Spec.HTTP, &corev1.Service{}
	name := p.Service.Namespace + "/" + spec.Backend.Name
	err := p.Get(ctx, p.Service.Namespace, spec.Backend.Name, backend)
	i := slices.IndexFunc(backend.Spec.Ports, func(port corev1.ServicePort) bool {
		return port.Port == spec.Backend.Port && port.Protocol == corev1.ProtocolTCP
	})
	switch {
	case apierrors.IsNotFound(err) && (p.Service.Spec.Mode.ServesEverywhere() || !hasEndpoint(p)):
		err = nil // The cluster only forwards requests.
	case apierrors.IsNotFound(err):
		err = reconcile.Failed("BackendMissing", "Service %s does not exist: deploy it to this cluster, or correct spec.http.backend", name)
	case err != nil:
		return err
	case backend.Spec.Type == corev1.ServiceTypeExternalName || len(backend.Spec.Selector) == 0:
		err = reconcile.Failed("BackendInvalid", "Service %s can point outside its namespace: use a Service that selects pods", name)
	case i < 0:
		err = reconcile.Failed("BackendInvalid", "Service %s has no TCP port %d: correct spec.http.backend.port", name, spec.Backend.Port)
	default:
		return applyLocalService(ctx, p, backend, backend.Spec.Ports[i])
	}
	p.Status.BackendReady = false
	return err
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
