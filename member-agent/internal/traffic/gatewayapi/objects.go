package gatewayapi

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

var (
	gatewayAPI = schema.GroupVersion(gatewayv1.GroupVersion)

	gatewayKind        = gatewayAPI.WithKind("Gateway")
	gatewayClassKind   = gatewayAPI.WithKind("GatewayClass")
	httpRouteKind      = gatewayAPI.WithKind("HTTPRoute")
	grpcRouteKind      = gatewayAPI.WithKind("GRPCRoute")
	tlsPolicyKind      = gatewayAPI.WithKind("BackendTLSPolicy")
	traefikServiceKind = schema.GroupVersionKind{Group: "traefik.io", Version: "v1alpha1", Kind: "TraefikService"}
	middlewareKind     = traefikServiceKind.GroupVersion().WithKind("Middleware")
)

// fields is a JSON object in a manifest.
type fields = map[string]any

func traefikServiceRef(name string) fields {
	return fields{"group": traefikServiceKind.Group, "kind": traefikServiceKind.Kind, "name": name}
}

// explainMissingCRD returns any other error unchanged.
func explainMissingCRD(kind schema.GroupVersionKind, err error) error {
	if meta.IsNoMatchError(err) {
		return reconcile.Failed("CRDMissing",
			"the cluster does not serve the kind %s of %s. Install its CRD, as docs/gateway-api.md describes",
			kind.Kind, kind.GroupVersion())
	}
	return err
}
