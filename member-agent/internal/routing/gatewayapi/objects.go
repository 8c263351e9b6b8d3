package gatewayapi

import (
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

var (
	gatewayAPI = schema.GroupVersion{Group: "gateway.networking.k8s.io", Version: "v1"}

	gatewayKind        = gatewayAPI.WithKind("Gateway")
	gatewayClassKind   = gatewayAPI.WithKind("GatewayClass")
	httpRouteKind      = gatewayAPI.WithKind("HTTPRoute")
	grpcRouteKind      = gatewayAPI.WithKind("GRPCRoute")
	tlsPolicyKind      = gatewayAPI.WithKind("BackendTLSPolicy")
	traefikServiceKind = schema.GroupVersionKind{Group: "traefik.io", Version: "v1alpha1", Kind: "TraefikService"}
)

// fields is a JSON object in a manifest.
type fields = map[string]any

// reference names an object. An empty namespace is that of the object that holds the reference.
type reference struct{ Namespace, Name string }

func empty(kind schema.GroupVersionKind) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	return object
}

func newObject(kind schema.GroupVersionKind, name string, spec fields) *unstructured.Unstructured {
	object := empty(kind)
	object.SetName(name)
	object.Object["spec"] = spec
	return object
}

// decode fills a struct that has some of an object's fields, under their names in any letter case.
func decode(object *unstructured.Unstructured, into any) error {
	data, err := json.Marshal(object.Object)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("decode %s %s: %w", object.GetKind(), object.GetName(), err)
	}
	return nil
}

// explainMissingCRD returns any other error unchanged.
func explainMissingCRD(kind schema.GroupVersionKind, err error) error {
	if meta.IsNoMatchError(err) {
		return reconcile.Failed("CRDMissing", "the cluster does not serve the kind %s of %s: install its CRD, as docs/gateway-api.md describes",
			kind.Kind, kind.GroupVersion())
	}
	return err
}
