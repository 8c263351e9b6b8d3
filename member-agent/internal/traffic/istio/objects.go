package istio

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

var (
	apiVersion = schema.GroupVersion{Group: "networking.istio.io", Version: "v1"}

	kindGateway         = apiVersion.WithKind("Gateway")
	kindVirtualService  = apiVersion.WithKind("VirtualService")
	kindDestinationRule = apiVersion.WithKind("DestinationRule")
	kindServiceEntry    = apiVersion.WithKind("ServiceEntry")
)

const (
	// servicePort is the port of every destination, and the port at which clients in the mesh call the host.
	servicePort     = 80
	servicePortName = "http"
)

// fields is a JSON object. Istio's Go types would add its modules and their dependencies to the agent.
type fields = map[string]any

// newObject exports the object explicitly, because the mesh's default may hide it from the gateway's namespace.
func newObject(kind schema.GroupVersionKind, name string, spec fields) *unstructured.Unstructured {
	spec["exportTo"] = []string{"*"}
	return reconcile.NewObject(kind, name, spec)
}

func routeName(g *v1alpha1.GlobalService) string { return reconcile.ObjectName(g.Name) }

func peersName(g *v1alpha1.GlobalService) string { return reconcile.ObjectName(g.Name, "peers") }

// peersHost names the gateways of all clusters. It differs from spec.host, because a proxy that lacks the
// VirtualService would otherwise balance the host's requests over all of them, standbys included.
func peersHost(g *v1alpha1.GlobalService) string {
	return peersName(g) + "." + g.Namespace + ".tripod.internal"
}

// localName differs in each cluster, because a multi-cluster mesh merges the endpoints of Services with equal names.
func localName(g *v1alpha1.GlobalService, cluster string) string {
	return reconcile.ObjectName(g.Name, "local", cluster)
}

func subsetName(cluster string) string { return reconcile.ObjectName(cluster) }

// serviceEntry declares a host with static endpoints. It gets no virtual IP address, so that the host's other
// ports stay reachable from pods that use Istio's DNS proxy.
func serviceEntry(g *v1alpha1.GlobalService, name, host string, spec fields) *unstructured.Unstructured {
	protocol := "HTTP"
	if g.Spec.HTTP.Protocol == v1alpha1.RouteGRPC {
		protocol = "GRPC"
	}
	spec["hosts"], spec["location"], spec["resolution"] = []string{host}, "MESH_INTERNAL", "STATIC"
	spec["ports"] = []fields{{"name": servicePortName, "number": servicePort, "protocol": protocol}}
	entry := newObject(kindServiceEntry, name, spec)
	entry.SetLabels(map[string]string{"networking.istio.io/enable-autoallocate-ip": "false"})
	return entry
}

// trafficPolicy holds the settings that all destinations share. docs/istio.md publishes them.
func trafficPolicy() fields {
	return fields{
		"connectionPool": fields{"tcp": fields{"connectTimeout": "1s"}},
		// Outlier detection would otherwise enable the mesh's default preference for the proxy's zone.
		"loadBalancer": fields{"localityLbSetting": fields{"enabled": false}},
		"outlierDetection": fields{
			"consecutiveGatewayErrors": 3,
			"consecutive5xxErrors":     0, // An application's 500 says nothing about the endpoint.
			"interval":                 "1s",
			"baseEjectionTime":         "5s",
			"maxEjectionPercent":       100,
			"minHealthPercent":         1, // If all endpoints are ejected, Envoy uses all of them instead of none.
		},
	}
}
