package istio

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/hubprocess"
)

// destinationsOf describes where a route of the stored VirtualService leads.
func (f *fixture) destinationsOf(route string) string {
	path := `.spec.http[?(@.name=="` + route + `")]`
	return f.stored(kindVirtualService, routeName(f.service),
		strings.ReplaceAll(`{$.directResponse.status} {$.route[*].destination['host','subset']} {$.route[*].weight}`, "$", path))
}

func (f *fixture) subsets() string {
	return f.stored(kindDestinationRule, peersName(f.service), `{.spec.subsets[*].name}`)
}

func (f *fixture) awaitFailure(reason string) {
	f.t.Helper()
	f.await(reason)
	f.expect("the state with "+reason, string(f.status.State), "Failed")
}

// The steps share one API server, whose schemas reject any field that Istio does not define.
func TestLifecycleOfARouteWithIstiosCRDs(t *testing.T) {
	f := newFixture(t)
	name := routeName(f.service)
	token := func() string {
		return f.stored(kindVirtualService, name, `{.spec.http[0].headers.response.set.tripod-route}`)
	}
	var staleToken atomic.Pointer[string]
	f.startGatewayPod("10.200.1.1", token)
	f.startGatewayPod("10.200.1.2", func() string {
		if stale := staleToken.Load(); stale != nil {
			return *stale
		}
		return token()
	})
	f.awaitFailure("CRDMissing")
	must(t, f.driver.Remove(t.Context(), f.cluster.NewPass(f.service)))
	f.installCRDs()
	f.prerequisites(f.awaitFailure)
	f.expect("the addresses before the first proof", fmt.Sprint(f.status.Addresses), "[]")

	f.testWeightsAndRules()
	f.testLimits()
	f.testNearest()
	f.testActiveOnly()
	f.testKeys()
	f.testMisconfiguration()
	f.testOrderOfSubsets(func() (resume func()) {
		staleToken.Store(new(token()))
		return func() { staleToken.Store(nil) }
	})
	f.testPeerFailure()
	f.testRemoval()
}

func (f *fixture) testWeightsAndRules() {
	f.await(proven)
	f.expect("the report", fmt.Sprint(f.status.ProvenPods, f.status.GatewayPods, f.status.Addresses, f.status.BackendReady), "2 2 [10.200.3.1:9443] true")
	f.expect("weights", f.destinationsOf("default"), "local-north-1 peers peers north-2 south-1 6 3 1")
	f.expect("the header rule", f.destinationsOf("rule-1"), "peers south-1 1")
	f.expect("the cookie rule", f.destinationsOf("rule-2"), "peers north-2 3")
	f.expect("the peer server", f.destinationsOf("peer"), "local-north-1 1")
	f.expect("the matches of clients", f.stored(kindVirtualService, routeName(f.service), `{.spec.http[-1].match}`),
		`[{"gateways":["mesh"]},{"gateways":["edge/public"],"port":443}]`)
	f.expect("retries", f.stored(kindVirtualService, routeName(f.service), `{.spec.http[-1].retries.retryOn}`), "connect-failure,refused-stream")
	f.expect("addresses from reports", f.stored(kindServiceEntry, peersName(f.service), `{.spec.endpoints[*].address} {.spec.subjectAltNames[*]}`),
		"10.200.3.1 10.200.3.2 10.200.3.3 "+gatewayIdentity)
	f.expect("TLS", f.stored(kindDestinationRule, peersName(f.service), `{.spec.trafficPolicy.tls.mode}`), "ISTIO_MUTUAL")
}

func (f *fixture) testNearest() {
	f.decide(v1alpha1.Nearest, "north-1", "north-2", "south-1")
	f.service.Spec.Endpoints[1].State = v1alpha1.EndpointDrained
	f.await(proven)
	f.expect("Nearest", f.destinationsOf("default"), "peers nearest")
	f.expect("a drained cluster", f.stored(kindServiceEntry, peersName(f.service), `{.spec.endpoints[*].labels.tripod\.dev/eligible}`), "true false true")
	f.service.Spec.Endpoints[1].State = v1alpha1.EndpointServing
}

func (f *fixture) testActiveOnly() {
	f.decide(v1alpha1.ActiveOnly, "north-1")
	f.await(proven)
	f.expect("a rule that names a standby", f.destinationsOf("rule-1"), "local-north-1 6")
	f.expect("the subsets of standbys", f.subsets(), "nearest north-1 north-2 south-1")
	f.service.Status.Suspended = true
	f.await(proven)
	f.expect("a suspended route", f.destinationsOf("default")+" "+f.destinationsOf("peer"), "503 503")
	f.decide(v1alpha1.ActiveOnly, "north-2")
	f.await(proven)
	f.expect("a moved route", f.destinationsOf("default"), "peers north-2 3")
	f.expect("the peer server of a standby", f.destinationsOf("peer"), "503")
}

func (f *fixture) testMisconfiguration() {
	for _, c := range []struct{ manifest, old, new, reason string }{
		{f.gateway, "pay/*", "./*", "ListenerMissing"},
		{f.gateway, "*.pay.", "*.cards.", "ListenerMissing"},
		{f.gateway, "SIMPLE", "MUTUAL", "ListenerMissing"},
		{f.gateway, "name: peer", "name: other", "PeerListenerMissing"},
		{f.gateway, "ISTIO_MUTUAL", "SIMPLE", "PeerListenerInsecure"},
		{f.gateway, `["*"]`, `["cards/*"]`, "PeerListenerInvalid"},
		{f.gateway, "spiffe://", "", "PeerIdentityMissing"},
		{backendService, "name: ledger-api", "name: ledger-api, labels: {" + v1alpha1.LabelTrafficDriver + ": Service}", "BackendInvalid"},
		{backendService, "8080", "8081", "BackendInvalid"},
		{backendService, "selector: {app: ledger-api},", "", "BackendInvalid"},
	} {
		f.apply(c.manifest, c.old, c.new)
		f.awaitFailure(c.reason)
		f.apply(c.manifest)
		f.await(proven)
	}
	const other = `{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {namespace: edge, name: old}, spec: {hosts: [` + testHost + `], gateways: [public]}}`
	f.apply(other)
	f.awaitFailure("HostConflict")
	f.apply(other, "public", "internal")
	must(f.t, f.api.Delete(f.t.Context(), f.parse(backendService)))
	f.awaitFailure("BackendMissing")
	f.apply(backendService)

	must(f.t, f.api.Delete(f.t.Context(), f.parse(f.gateway)))
	f.awaitFailure("GatewayMissing")
	f.restartDriver()
	f.decide(v1alpha1.ActiveOnly, "south-1")
	f.awaitFailure("GatewayMissing")
	f.expect("a failover of the mesh without a Gateway", f.destinationsOf("default"), "peers south-1 1")
	f.expect("the identities without a Gateway", f.stored(kindServiceEntry, peersName(f.service), `{.spec.subjectAltNames[*]}`), gatewayIdentity)
	f.apply(f.gateway)
	f.await(proven)
}

func (f *fixture) testOrderOfSubsets(freezeOnePod func() (resume func())) {
	resume, all, start := freezeOnePod(), f.service.Spec.Endpoints, time.Now()
	f.restartDriver()
	f.service.Spec.Endpoints = all[:2]
	f.decide(v1alpha1.AllHealthy, "north-1", "north-2")
	hubprocess.Eventually(f.t, time.Minute, "one pod lags for longer than the propagation delay", func(context.Context) error {
		if f.await("NotServed"); f.status.ProvenPods != 1 || time.Since(start) < propagationDelay+propagationRecheck {
			return fmt.Errorf("%d pods are proven", f.status.ProvenPods)
		}
		return nil
	})
	resume()
	f.await(proven)
	f.expect("subsets at the time of the proof", f.subsets(), "nearest north-1 north-2 south-1")
	f.reconcileUntil(f.driver.Apply, func(string) bool { return f.subsets() == "nearest north-1 north-2" })

	f.service.Spec.Endpoints = all
	f.decide(v1alpha1.AllHealthy, "north-1", "north-2", "south-1")
	f.reconcileUntil(f.driver.Apply, func(reason string) bool { return reason != proven })
	f.expect("subsets with a new cluster", f.subsets(), "nearest north-1 north-2 south-1")
	f.expect("the route while its subset propagates", f.destinationsOf("default"), "local-north-1 peers north-2 6 3")
	f.await(proven)
	f.expect("the route afterwards", f.destinationsOf("default"), "local-north-1 peers peers north-2 south-1 6 3 1")
}

func (f *fixture) testPeerFailure() {
	if checkPeer(f.t.Context(), netip.MustParseAddrPort("10.200.1.1:8443")) == nil {
		f.t.Error("a server without mutual TLS passes the health check")
	}
	f.servers["south-1"].Stop()
	f.servers["north-1"].Stop()
	f.servers["10.200.1.2"].Stop()
	f.reconcileUntil(f.driver.Apply, func(string) bool { return f.destinationsOf("default") == "local-north-1 peers north-2 6 3" })
	f.decide(v1alpha1.Nearest, "north-1", "north-2")
	f.reconcileUntil(f.driver.Apply, func(string) bool { return f.destinationsOf("default") == "local-north-1 6" })
	f.decide(v1alpha1.ActiveOnly, "south-1")
	f.awaitFailure("PeerListenerInvalid")
	f.expect("an unreachable active cluster", f.destinationsOf("default"), "peers south-1 1")
}

func (f *fixture) testRemoval() {
	counts := func() string {
		var services corev1.ServiceList
		must(f.t, f.api.List(f.t.Context(), &services, client.InNamespace("pay")))
		counts := fmt.Sprint("Service=", len(services.Items))
		for _, kind := range []schema.GroupVersionKind{kindVirtualService, kindServiceEntry, kindDestinationRule} {
			list := &unstructured.UnstructuredList{Object: reconcile.Empty(apiVersion.WithKind(kind.Kind + "List")).Object}
			must(f.t, f.api.List(f.t.Context(), list, client.InNamespace("pay")))
			counts += fmt.Sprint(" ", kind.Kind, "=", len(list.Items))
		}
		return counts
	}
	f.reconcileUntil(f.driver.Remove, func(string) bool { return true })
	f.expect("objects during removal", counts(), "Service=2 VirtualService=0 ServiceEntry=2 DestinationRule=2")
	f.reconcileUntil(f.driver.Remove, func(reason string) bool { return reason == proven })
	f.expect("objects after removal", counts(), "Service=1 VirtualService=0 ServiceEntry=0 DestinationRule=0")
	f.driver.Forget("pay/ledger-api")

	// A cluster that only has clients needs no peer server.
	f.apply(f.gateway, "name: peer", "name: other")
	f.service.Spec.Endpoints, f.service.Spec.ClientClusters = f.service.Spec.Endpoints[1:], []string{"north-1"}
	f.await(proven)
	f.expect("objects of a client cluster", counts(), "Service=1 VirtualService=1 ServiceEntry=2 DestinationRule=1")
}

func TestACookieRuleMatchesOnlyTheWholeCookie(t *testing.T) {
	pattern := regexp.MustCompile(headerMatch(v1alpha1.RoutingRule{Cookie: "release", Value: "v1.2"})["cookie"].(fields)["regex"].(string))
	for cookie, want := range map[string]bool{
		"release=v1.2": true, "a=b; release=v1.2; c=d": true, "prerelease=v1.2": false, "release=v1.22": false, "release=v1x2": false, "a=release=v1.2": false,
	} {
		if pattern.MatchString(cookie) != want {
			t.Errorf("%s: want %t", cookie, want)
		}
	}
}

func TestACertificateMustBeCurrentAndCoverTheHost(t *testing.T) {
	for name, pair := range map[string]keyPair{
		"valid": newKeyPair(t, "*.pay.example.test", time.Hour), "expired": newKeyPair(t, testHost, -time.Minute),
		"for another host": newKeyPair(t, "cards.example.test", time.Hour), "empty": {},
	} {
		err := certificates.Secret{IstioKeys: true}.Parse(map[string][]byte{"cert": pair.certPEM, "key": pair.keyPEM}).Check(testHost)
		if problem, ok := errors.AsType[*reconcile.Problem](err); ok == (name == "valid") || ok && problem.Reason != "CertificateInvalid" {
			t.Errorf("a certificate that is %s: got %v", name, err)
		}
	}
}
