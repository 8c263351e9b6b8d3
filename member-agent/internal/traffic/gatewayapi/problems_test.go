package gatewayapi

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/manual"
)

func (f *fleet) testHTTPS(t *testing.T) {
	f.south.setSecret(t, "other", selfSigned(t, "other.example.test", time.Hour))
	f.south.setSecret(t, "wildcard", selfSigned(t, "*.example.test", time.Hour))
	f.south.patchGateway(t, `[{op: add, path: /spec/listeners/-, value: {name: websecure, port: 8443, protocol: HTTPS, hostname: "*.example.test",
  allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {kubernetes.io/metadata.name: pay}}}}, tls: {certificateRefs: [{name: absent}]}}}]`)
	defer f.south.patchGateway(t, `[{op: remove, path: /spec/listeners/2}]`)
	f.await(t, "api", f.south, "Failed CertificateMissing")
	f.south.patchGateway(t, `[{op: replace, path: /spec/listeners/2/tls/certificateRefs, value: [{name: other}]}]`)
	f.await(t, "api", f.south, "Failed CertificateInvalid")
	f.south.patchGateway(t, `[{op: add, path: /spec/listeners/2/tls/certificateRefs/-, value: {name: wildcard}}]`)
	f.await(t, "api", f.south, proven)
	r := get("https://"+f.south.ip(1)+":8443/", testHost)
	if r.outcome != "north" || !strings.Contains(r.header.Get("Received"), "X-Forwarded-Proto:[https]") {
		t.Errorf("got %v", r)
	}
}

func (f *fleet) testWrongSpec(t *testing.T) {
	f.north.apply(t, "apiVersion: v1\nkind: Service\nmetadata: {namespace: pay, name: no-selector}\nspec: {ports: [{port: 80}]}")
	f.north.apply(t, "apiVersion: v1\nkind: Service\nmetadata: {namespace: pay, name: alias}\nspec: {type: ExternalName, externalName: a.invalid, ports: [{port: 80}]}")
	for _, c := range []struct {
		reason string
		edit   edit
	}{
		{"GatewayMissing", func(g *v1alpha1.GlobalService) { g.Spec.HTTP.Gateway.Name = "absent" }},
		{"ListenerMissing", func(g *v1alpha1.GlobalService) { g.Spec.HTTP.Gateway.Listener = "peer" }},
		{"BackendMissing", withBackend("absent")},
		{"BackendInvalid", withBackend("alias")},
		{"BackendInvalid", withBackend("no-selector")},
		{"BackendInvalid", func(g *v1alpha1.GlobalService) { g.Spec.HTTP.Backend.Port = 1 }},
		{"BackendInvalid", func(g *v1alpha1.GlobalService) { g.Spec.HTTP.Protocol = v1alpha1.RouteGRPC }},
	} {
		f.commit("api", c.edit)
		t.Log(f.await(t, "api", f.north, "Failed "+c.reason).Message)
	}
}

func (f *fleet) testBrokenPeerSide(t *testing.T) {
	for reason, patches := range map[string][2]string{
		"PeerListenerInvalid": {`[{op: add, path: /spec/listeners/1/hostname, value: a.test}]`, `[{op: remove, path: /spec/listeners/1/hostname}]`},
		"PeerAddressInvalid":  {`[{op: add, path: /metadata/annotations, value: {tripod.dev/peer-addresses: "a:1"}}]`, `[{op: remove, path: /metadata/annotations}]`},
		"RouteNotAllowed":     {`[{op: add, path: /spec/listeners/1/allowedRoutes/kinds, value: [{kind: GRPCRoute}]}]`, `[{op: remove, path: /spec/listeners/1/allowedRoutes/kinds}]`},
		"PeerListenerMissing": {`[{op: remove, path: /spec/listeners/1}]`,
			`[{op: add, path: /spec/listeners/-, value: {name: peer, port: 9443, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}}]`},
	} {
		f.north.patchGateway(t, patches[0])
		f.failOverDespite(t, reason)
		f.north.patchGateway(t, patches[1])
		f.route(t)
	}
	defer f.north.setSecret(t, peerSecretName, f.peerSecret)
	f.north.setSecret(t, peerSecretName, selfSigned(t, peerServerName, -time.Minute))
	f.failOverDespite(t, "CertificateInvalid")
}

func (f *fleet) failOverDespite(t *testing.T, reason string) {
	t.Helper()
	report := f.await(t, "api", f.north, "Failed "+reason)
	t.Log(report.Message)
	must(t, equal(len(report.Addresses), 1))
	f.commit("api", activeInSouth)
	eventually(t, func() error { return equal(f.north.get(1).outcome, "south") })
}

func (f *fleet) testInsecureListener(t *testing.T) {
	f.south.startPod(t, 2, "RequireAndVerifyClientCert", "VerifyClientCertIfGiven")
	defer f.south.setReadyPods(t, 1)
	f.south.setReadyPods(t, 1, 2)
	f.await(t, "api", f.south, "Failed PeerListenerInsecure")

	// A pod without the certificate files becomes ready for clients, and refuses all peers.
	f.south.startPod(t, 3, "/etc/traefik-peer/", t.TempDir()+"/")
	if requestHealth(t.Context(), netip.MustParseAddrPort(f.south.ip(3)+":9444"), &tls.Config{ServerName: peerServerName, InsecureSkipVerify: true}) == nil {
		t.Error("a pod without a CA accepts a client without a certificate")
	}
	for _, scheme := range []string{"http", "https"} {
		must(t, equal(get(scheme+"://"+f.south.ip(1)+":9444/", testHost).outcome, "404"))
	}
}

func (f *fleet) testHostConflict(t *testing.T) {
	const manifest = `apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: edge, name: legacy}
spec: {parentRefs: [{name: public}], hostnames: [api.example.test], rules: [{matches: [{path: {value: %s}}]}]}`
	f.north.apply(t, fmt.Sprintf(manifest, "/"))
	f.await(t, "api", f.north, "Failed HostConflict")
	f.north.apply(t, fmt.Sprintf(manifest, "/static"))
	f.await(t, "api", f.north, proven)
}

// testPortable validates the objects against the real CRDs. No gateway serves them.
func (f *fleet) testPortable(t *testing.T) {
	f.north.apply(t, "apiVersion: gateway.networking.k8s.io/v1\nkind: GatewayClass\nmetadata: {name: example}\nspec: {controllerName: example.test/gateway}")
	f.north.apply(t, strings.Replace(manual.Manifests(t, "gateway-api", "Other implementations")[0], "name: public",
		"name: standard, annotations: {tripod.dev/gateway-service: edge/public, tripod.dev/peer-addresses: '10.9.1.200:9443'}", 1))
	standard := func(g *v1alpha1.GlobalService) {
		g.Spec.HTTP.Gateway.Name = "standard"
		g.Status.Keys = &v1alpha1.KeyRoute{Cell: "a", Host: "shared.example.test", KeyLocation: v1alpha1.KeyLocation{Header: "x-user"}, Modulus: 10, Slots: "3"}
		g.Spec.HTTP.Rules = []v1alpha1.RoutingRule{{Cookie: "a", Value: "b", Clusters: []string{"south"}}}
	}
	f.commit("portable", standard, weights(1, 1), func(g *v1alpha1.GlobalService) { g.Status.Clusters = f.service("pay/api").Status.Clusters })
	f.await(t, "portable", f.north, "Pending NotServed")
	must(t, equal(f.north.objects(t, "portable"), strings.Repeat("HTTPRoute ", 4)+"BackendTLSPolicy ConfigMap Service Service EndpointSlice"))
	f.commit("portable", standard, weights(1, 1), withGRPC)
	f.await(t, "portable", f.north, "Pending NotServed")
	eventually(t, func() error { // The copy for the former port stays until the route is proven.
		return equal(f.north.objects(t, "portable"), strings.Repeat("GRPCRoute ", 4)+"BackendTLSPolicy ConfigMap Service Service Service EndpointSlice")
	})

	route := reconcile.NewObject(grpcRouteKind, reconcile.ObjectName("portable", peerRole), nil)
	route.SetNamespace("pay")
	must(t, f.north.api.Status().Patch(t.Context(), route, client.RawPatch(types.MergePatchType, []byte(`{"status":{"parents":[{
"parentRef":{"name":"standard"},"controllerName":"example.test/gateway","conditions":[{"type":"Accepted","status":"False",
"reason":"UnsupportedValue","message":"","observedGeneration":1,"lastTransitionTime":"2026-01-01T00:00:00Z"}]}]}}`))))
	f.await(t, "portable", f.north, "Failed RouteNotAccepted")
	f.commit("portable", standard, withGRPC, deleted)
	eventually(t, func() error { return equal(f.north.objects(t, "portable"), "") })
}

func checkPeerSecret(data map[string][]byte) error {
	return certificates.Secret{PeerName: peerServerName}.Parse(data).Check(peerServerName)
}

func TestAnUnusablePeerCertificateIsRejected(t *testing.T) {
	withCA := func(ca []byte) map[string][]byte {
		data := selfSigned(t, peerServerName, time.Hour)
		data[certificates.CAKey] = ca
		return data
	}
	for want, data := range map[string]map[string][]byte{
		"PEM":                      nil,
		"expired":                  selfSigned(t, peerServerName, -time.Minute),
		"not peer.tripod.internal": selfSigned(t, "other.test", time.Hour),
		"clientAuth":               selfSigned(t, peerServerName, time.Hour, x509.ExtKeyUsageServerAuth),
		"no CA":                    withCA(nil),
		"unknown authority":        withCA(selfSigned(t, "other.test", time.Hour)[certificates.CAKey]),
	} {
		if err := checkPeerSecret(data); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheEntryRouteUsesTheListenersThatReceiveItsHost(t *testing.T) {
	g, service := &gateway{}, &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{Host: "API.example.test", HTTP: &v1alpha1.HTTPRouting{}}}
	g.Spec.Listeners = []listener{
		{Name: "any", Port: 80, Protocol: "HTTP"},
		{Name: "other", Port: 81, Protocol: "HTTP", Hostname: new(gatewayv1.Hostname("*.api.example.test"))},
		{Name: "shadowed", Port: 443, Protocol: "HTTPS", Hostname: new(gatewayv1.Hostname("*.example.test"))},
		{Name: "exact", Port: 443, Protocol: "HTTPS", Hostname: new(gatewayv1.Hostname(testHost))},
		{Name: "tcp", Port: 5432, Protocol: "TCP"},
		{Name: "peer", Port: 9443, Protocol: "HTTPS"},
		{Name: "beside-peer", Port: 9443, Protocol: "HTTPS", Hostname: new(gatewayv1.Hostname(testHost))},
	}
	listeners, err := g.clientListeners(service)
	must(t, err)
	must(t, equal(fmt.Sprint(listeners), fmt.Sprint([]listener{g.listener("any"), g.listener("exact")})))
	service.Namespace = "pay"
	if _, err := g.clientListeners(service); !strings.Contains(fmt.Sprint(err), "allowedRoutes") {
		t.Errorf("a route from another namespace gave %v", err)
	}
}
