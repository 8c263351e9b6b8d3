// Package httproute interprets a GlobalService for the traffic drivers that route HTTP requests.
package httproute

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// Host returns spec.host in the form that gateways match.
func Host(service *v1alpha1.GlobalService) string {
	return strings.ToLower(strings.TrimSuffix(service.Spec.Host, "."))
}

// OnSharedHost returns a shallow copy of a cell's GlobalService that has the host of its KeySpace. It requires status.keys.
func OnSharedHost(service *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	shared := *service
	shared.Spec.Host = service.Status.Keys.Host
	return &shared
}

// HasEndpoint reports whether spec.endpoints lists a cluster.
func HasEndpoint(service *v1alpha1.GlobalService, cluster string) bool {
	return len(service.EndpointsIn([]string{cluster})) > 0
}

// Backend is the Service and the port that spec.http.backend names.
type Backend struct {
	// Service is nil if there is a Problem, or if the cluster only forwards requests.
	Service *corev1.Service
	Port    corev1.ServicePort
	Problem error
	// Split is set during a pod update.
	Split split.Split
}

// Copy returns a Service with the backend's selector and port. A pod update waits until the copy has its selector too.
func (b Backend) Copy(name string) *corev1.Service {
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{split.AnnotationCopyOf: b.Service.Name}},
		Spec:       corev1.ServiceSpec{Selector: b.Service.Spec.Selector, Ports: []corev1.ServicePort{b.Port}},
	}
	service.Spec.Ports[0].NodePort = 0
	if id := b.Service.Labels[split.LabelPodUpdate]; id != "" {
		service.Labels = map[string]string{split.LabelPodUpdate: id}
	}
	return service
}

// ReadBackend accepts only a Service that selects pods. It returns an error if the Service could not be read.
func ReadBackend(ctx context.Context, p *reconcile.Pass) (b Backend, _ error) {
	spec, service := p.Service.Spec.HTTP, &corev1.Service{}
	name := p.Service.Namespace + "/" + spec.Backend.Name
	err := p.Get(ctx, p.Service.Namespace, spec.Backend.Name, service)
	i := slices.IndexFunc(service.Spec.Ports, func(port corev1.ServicePort) bool {
		return port.Port == spec.Backend.Port && port.Protocol == corev1.ProtocolTCP
	})
	switch {
	case apierrors.IsNotFound(err) && (p.Service.Spec.Mode.ServesEverywhere() || !HasEndpoint(p.Service, p.Cluster.Name)):
		// The cluster only forwards requests.
	case apierrors.IsNotFound(err):
		b.Problem = reconcile.Failed("BackendMissing",
			"the backend Service %s does not exist. Deploy it to this cluster, or correct the GlobalService's spec.http.backend", name)
	case err != nil:
		return b, err
	case service.Spec.Type == corev1.ServiceTypeExternalName:
		b.Problem = reconcile.Failed("BackendInvalid",
			"Service %s cannot be the route's backend, because it has the type ExternalName, which can point outside its namespace. "+
				"Use a Service that selects pods", name)
	case service.Labels[v1alpha1.LabelTrafficDriver] != "":
		b.Problem = reconcile.Failed("BackendInvalid",
			"Service %s cannot be the route's backend, because Tripod manages that Service for its own routing. Use the application's own Service", name)
	case len(service.Spec.Selector) == 0:
		b.Problem = reconcile.Failed("BackendInvalid",
			"Service %s cannot be the route's backend, because it has no selector and could point outside its namespace. Use a Service that selects pods", name)
	case i < 0:
		b.Problem = reconcile.Failed("BackendInvalid", "the backend Service %s has no TCP port %d. Correct the GlobalService's spec.http.backend.port",
			name, spec.Backend.Port)
	default:
		b.Service, b.Port = service, service.Spec.Ports[i]
		published, err := split.Read(service)
		b.Split, p.Split.ID = published.Split, published.ID
		p.Split.Await(err)
	}
	p.Split.BackendUnused = b.Service == nil
	return b, nil
}
