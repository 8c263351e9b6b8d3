package gatewayapi

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/gatewaypods"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const traefikController = "traefik.io/gateway-controller"

// gateway is a Gateway, with what the driver knows about its controller.
type gateway struct {
	gatewayv1.Gateway
	object *unstructured.Unstructured
	// traefik selects the rendering for Traefik, which ignores spec.tls.
	traefik bool
	// separatesNamespaces is true if the controller is known never to confuse the Services of two namespaces.
	separatesNamespaces bool
	// routeNamespace holds the labels of the GlobalService's namespace, for allowedRoutes.
	routeNamespace labels.Set
}

func (g *gateway) String() string { return g.Namespace + "/" + g.Name }

func readGateway(ctx context.Context, p *reconcile.Pass) (*gateway, error) {
	if p.Service.Spec.HTTP == nil {
		return nil, reconcile.Failed("GatewayMissing", "HTTP requests cannot be routed, because the GlobalService names no Gateway. Set spec.http.gateway")
	}
	ref, g := p.Service.Spec.HTTP.Gateway, &gateway{object: reconcile.Empty(gatewayKind)}
	switch err := p.Get(ctx, ref.Namespace, ref.Name, g.object); {
	case apierrors.IsNotFound(err):
		return nil, reconcile.Failed("GatewayMissing", "Gateway %s/%s does not exist. Create it, or correct the GlobalService's spec.http.gateway",
			ref.Namespace, ref.Name)
	case err != nil:
		return nil, explainMissingCRD(gatewayKind, err)
	}
	if err := reconcile.Decode(g.object, &g.Gateway); err != nil {
		return nil, err
	}
	class, namespace := reconcile.Empty(gatewayClassKind), &corev1.Namespace{}
	switch err := p.Get(ctx, "", string(g.Spec.GatewayClassName), class); {
	case apierrors.IsNotFound(err):
		return nil, reconcile.Failed("GatewayMissing", "GatewayClass %s of Gateway %s does not exist: install the gateway's controller", g.Spec.GatewayClassName, g)
	case err != nil:
		return nil, explainMissingCRD(gatewayClassKind, err)
	}
	controller, _, _ := unstructured.NestedString(class.Object, "spec", "controllerName")
	err := p.Get(ctx, "", p.Service.Namespace, namespace)
	g.traefik, g.separatesNamespaces, g.routeNamespace = controller == traefikController, slices.Contains(separatingControllers, controller), namespace.Labels
	return g, err
}

// routeKind returns the kind of the route with a role. A GRPCRoute of Traefik cannot present a client certificate
// to a backend or refer to a limiter, so an HTTPRoute carries the gRPC calls that need either.
func (g *gateway) routeKind(service *v1alpha1.GlobalService, role string) schema.GroupVersionKind {
	plainPeer := (role == peerRole || role == peerKeysRole) && !service.Spec.HTTP.ProtectsBackend()
	if service.Spec.HTTP.Protocol == v1alpha1.RouteGRPC && (plainPeer || !g.traefik) {
		return grpcRouteKind
	}
	return httpRouteKind
}

// pods returns at least one ready pod of a listener, and the listener's port number in the gateway's Service.
func (g *gateway) pods(ctx context.Context, p *reconcile.Pass, l listener) ([]gatewaypods.Pod, int32, error) {
	finder := gatewaypods.Finder{Gateway: g.object, FallbackService: g.Name + "-" + string(g.Spec.GatewayClassName), ListenerTerm: "listener"}
	return finder.Pods(ctx, p, string(l.Name), l.Port)
}

// clientCertificate returns the Secret that the Gateway presents to backends, or nil.
func (g *gateway) clientCertificate() *gatewayv1.SecretObjectReference {
	if g.Spec.TLS == nil || g.Spec.TLS.Backend == nil {
		return nil
	}
	return g.Spec.TLS.Backend.ClientCertificateRef
}
