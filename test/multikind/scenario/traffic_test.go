package scenario

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/center/pki"
	"tripod.dev/tripod/test/multikind/internal/httpload"
)

const apiRoute = ledger.Namespace + "/" + ledger.APIService

// gatewayFleet is the shared fleet while the ledger's API is behind gateways.
type gatewayFleet struct{ *Fleet }

// fleetWithGateways restores the plain ledger and stops the gateways when the test ends.
func fleetWithGateways(t *testing.T) gatewayFleet {
	t.Helper()
	skipWithoutTraefik(t)
	f := gatewayFleet{fleet(t)}
	noError(t, FindTraefik(f.config.BinDir))
	// Applying all manifests again would undo what earlier scenarios have changed, such as passwords.
	const placement, app = "placements.tripod.dev/ledger", "applications.tripod.dev/ledger"
	clusters := f.inPay(t, "get", placement, "-o", "jsonpath={.spec.clusters}")
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		if t.Failed() {
			f.logGateways(ctx, t)
			noError(t, f.Repair(ctx))
		}
		f.patchSpec(t, app, "services", `["ledger"]`)
		f.patchSpec(t, placement, "clusters", clusters)
		f.inPay(t, "delete", "globalservice", ledger.APIService, "--ignore-not-found")
		f.stopGateways(t)
	})
	f.patchSpec(t, placement, "clusters", `{"names":["north-1","north-2","south-1"]}`)
	noError(t, f.AddGateways(t.Context()))
	noError(t, f.applyLedger(t.Context(), ledger.Params{Gateways: true}, "app=ledger-api-route"))
	f.patchSpec(t, app, "services", `["ledger","ledger-api"]`)
	noError(t, f.AwaitRoute(t.Context(), ledger.APIService))
	noError(t, f.AwaitApplication(t.Context(), time.Minute))
	_, err := f.OpenBusiness(t.Context(), t.TempDir(), t.Name()) // This creates the tables.
	noError(t, err)
	return f
}

func skipWithoutTraefik(t *testing.T) {
	t.Helper()
	if err := FindTraefik(binDir(t)); err != nil && !traefikRequired() {
		t.Skipf("this scenario needs gateways, but %v", err)
	}
}

func (f *Fleet) stopGateways(t *testing.T) {
	for _, cluster := range f.others() {
		f.kubectlIn(t, cluster, "", "-n", "edge", "delete", "deployment", "traefik", "--ignore-not-found", "--wait=false")
	}
}

func (f gatewayFleet) logGateways(ctx context.Context, t *testing.T) {
	t.Log(f.Tripodctl(ctx, "traffic", apiRoute))
	for _, cluster := range f.others() {
		for _, command := range []string{"get pods,httproutes -A", "-n edge logs deployment/traefik --tail 15"} {
			t.Log(f.Kubectl(ctx, nil, strings.Fields("--request-timeout 5s --context direct-"+cluster+" "+command)...))
		}
	}
}

// patchSpec sets fields below the spec of an object in the hub. It takes pairs of a path and a JSON value.
func (f *Fleet) patchSpec(t *testing.T, object string, pairs ...string) {
	t.Helper()
	var operations []string
	for pair := range slices.Chunk(pairs, 2) {
		operations = append(operations, fmt.Sprintf(`{"op":"add","path":"/spec/%s","value":%s}`, pair[0], pair[1]))
	}
	f.inPay(t, "patch", object, "--type", "json", "-p", "["+strings.Join(operations, ",")+"]")
}

// changeRoute patches the GlobalService and waits for the proof. Requests that follow are not retried, so a premature proof fails the test.
func (f gatewayFleet) changeRoute(t *testing.T, pairs ...string) {
	t.Helper()
	f.patchSpec(t, "globalservice/"+ledger.APIService, pairs...)
	noError(t, f.AwaitRoute(t.Context(), ledger.APIService))
}

func expectAnsweredBy(t *testing.T, cluster string, requests ...httpload.Request) {
	t.Helper()
	if wrong, _ := checkAnsweredBy(cluster, requests...)(t.Context()); wrong != "" {
		t.Error(wrong)
	}
}

func (f gatewayFleet) awaitWritesIn(t *testing.T, cluster string) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, "every gateway writes in "+cluster, checkAnsweredBy(cluster, f.throughEveryGateway(f.apiWrite)...)))
}

// S104: each part starts from the route that the previous one left.
func TestS104GatewaysRouteTheAPI(t *testing.T) {
	f := fleetWithGateways(t)
	t.Run("mutual TLS", f.testMutualTLS)
	t.Run("switchover", f.testSwitchover)
	t.Run("weights", f.testWeights)
	t.Run("shift", f.testShift)
	t.Run("rules", f.testRules)
	t.Run("nearest", f.testNearest)
	t.Run("manual", f.testManual)
}

// peerRequest is what one gateway sends to another. Its client certificate comes from issuer, which may be nil.
func (f gatewayFleet) peerRequest(t *testing.T, gateway string, issuer *pki.Authority) httpload.Request {
	config := &tls.Config{ServerName: gatewayPeerName, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(f.ca(t).Certificate)
	if issuer != nil {
		pair, err := issuePeerCertificate(issuer, "test")
		noError(t, err)
		certificate, err := tls.X509KeyPair(pair.Certificate, pair.Key)
		noError(t, err)
		config.Certificates = []tls.Certificate{certificate}
	}
	return httpload.Request{Address: net.JoinHostPort(f.address(gateway), gatewayPeerPort), Host: ledger.APIHost, TLS: config}
}

func (f gatewayFleet) ca(t *testing.T) *pki.Authority {
	ca, err := f.gatewayCA()
	noError(t, err)
	return ca
}

func (f gatewayFleet) testMutualTLS(t *testing.T) {
	primary, _, _ := f.pair(t)
	f.awaitWritesIn(t, primary)
	valid := f.peerRequest(t, primary, f.ca(t))
	expectAnsweredBy(t, primary, valid)
	otherCA, err := pki.OpenAuthority(t.TempDir(), "ca")
	noError(t, err)
	for name, r := range map[string]httpload.Request{
		"without TLS":                      {Address: valid.Address, Host: valid.Host},
		"without a client certificate":     f.peerRequest(t, primary, nil),
		"with a certificate of another CA": f.peerRequest(t, primary, otherCA),
	} {
		if result := r.Send(t.Context(), 1)[0]; result.Err == nil {
			t.Errorf("%s answered a request %s", result.Node, name)
		}
	}
}

// testSwitchover adds a gateway pod that is ready but serves nothing, like one that has not loaded its routes yet.
func (f gatewayFleet) testSwitchover(t *testing.T) {
	_, standby, _ := f.pair(t)
	removePod := func() {
		f.kubectlIn(t, remoteCenter, "", "-n", "edge", "delete", "pod", "new", "--ignore-not-found", "--wait=false")
	}
	defer removePod()
	f.kubectlIn(t, remoteCenter, "", "-n", "edge", "run", "new", "--image=tripod.dev/pause:dev", "--labels=app.kubernetes.io/name=traefik")
	noError(t, f.awaitGlobalService(t.Context(), ledger.APIService, "is not proven for the new pod", hasRemoteReport(v1alpha1.RoutePending, 1, 2)))

	run := f.order(t, "switchover", application, "--to", standby)
	f.awaitRunReason(t, run, v1alpha1.RunVerifying, "RouteUnproven", remoteCenter)
	noError(t, f.Throughout(t.Context(), 2*time.Second, "the run waits for the proof", func(ctx context.Context) (string, error) {
		return f.phaseMissing(ctx, run, v1alpha1.RunVerifying)
	}))
	removePod()
	f.comesTo(t, run, v1alpha1.RunCompleted)
	expectAnsweredBy(t, standby, f.throughEveryGateway(f.apiRead)[:2]...) // kube-proxy in the third center may still list the deleted pod.
	f.awaitWritesIn(t, standby)
	says(t, must(t)(f.Tripodctl(t.Context(), "traffic", apiRoute)), ledger.APIHost, standby, "Proven")
}

// hasRemoteReport matches the remote center's report on the current generation.
func hasRemoteReport(state v1alpha1.RouteState, provenPods, pods int32) func(*v1alpha1.GlobalService) bool {
	return func(g *v1alpha1.GlobalService) bool {
		r := g.RouteIn(remoteCenter)
		return r.ObservedGeneration == g.Generation && r.State == state && r.ProvenPods == provenPods && r.GatewayPods == pods
	}
}

func (f gatewayFleet) testWeights(t *testing.T) {
	f.changeRoute(t, "mode", `"AllHealthy"`, "endpoints/0/weight", "3", "endpoints/2/weight", "0")
	want := map[string]int{"north-1": 60, "north-2": 20}
	// Traefik restarts its round robin whenever it reloads.
	roughly := func(a, b int) bool { return max(a-b, b-a) <= 6 }
	for _, gateway := range f.others() {
		if results := f.apiRead(gateway).Send(t.Context(), 80); results.Err() != nil || !maps.EqualFunc(results.ByNode(), want, roughly) {
			t.Errorf("the gateway of %s sent the requests to %v, want %v (error: %v)", gateway, results.ByNode(), want, results.Err())
		}
		// A request that has been forwarded once stays where it is, whatever the weights say.
		expectAnsweredBy(t, gateway, f.peerRequest(t, gateway, f.ca(t)))
	}
}

func (f gatewayFleet) testShift(t *testing.T) {
	requests := f.throughEveryGateway(f.apiRead)
	stopStreams, load := httpload.HoldStreams(t.Context(), requests...), httpload.Start(t.Context(), 60, requests...)
	out, err := f.Tripodctl(t.Context(), "traffic", "shift", apiRoute, "--to", "north-2", "--steps", "3", "--interval", "500ms")
	expectAnsweredBy(t, "north-2", requests...)
	results := append(load.Stop(), stopStreams()...)
	t.Log(must(t)(out, err))
	noError(t, results.Err())
}

func (f gatewayFleet) testRules(t *testing.T) {
	f.changeRoute(t, "http/rules", `[{"header":"x-beta","value":"true","clusters":["south-1"]},{"cookie":"site","value":"a.1","clusters":["north-1"]}]`)
	for _, c := range []struct{ beta, cookie, want string }{
		{"true", "", "south-1"}, {"false", "", "north-2"},
		{"", "site=a.1", "north-1"}, {"", "user=7; site=a.1; theme=dark", "north-1"},
		{"", "site=a.10", "north-2"}, {"", "website=a.1", "north-2"}, {"", "site=ax1", "north-2"},
		{"true", "site=a.1", "south-1"},
	} {
		t.Run(c.beta+","+c.cookie, func(t *testing.T) {
			for _, r := range f.throughEveryGateway(f.apiRead) {
				r.Header = http.Header{"X-Beta": {c.beta}, "Cookie": {c.cookie}}
				expectAnsweredBy(t, c.want, r)
			}
		})
	}
}

func (f gatewayFleet) testNearest(t *testing.T) {
	f.changeRoute(t, "mode", `"Nearest"`, "endpoints/0/weight", "1", "endpoints/1/weight", "1", "endpoints/2/weight", "1")
	for _, gateway := range f.others() {
		expectAnsweredBy(t, gateway, f.apiRead(gateway))
	}
	f.changeRoute(t, "endpoints/0/state", `"Drained"`)
	expectAnsweredBy(t, "north-2", f.apiRead("north-1"))
}

func (f gatewayFleet) testManual(t *testing.T) {
	var addresses []string
	for i, cluster := range f.others() {
		addresses = append(addresses, fmt.Sprintf("192.0.2.%d, port: 80", 11+i), f.address(cluster)+", port: "+ledger.GatewayPort)
	}
	example := manual.Substitute(t, manual.Manifests(t, "gateway-api", "Route an application")[0], addresses...)
	must(t)(f.Kubectl(t.Context(), strings.NewReader(example), "--context", "hub", "apply", "--server-side", "--force-conflicts", "-f", "-"))
	noError(t, f.AwaitRoute(t.Context(), ledger.APIService))
	says(t, f.follows(t, "gateway-api", "Check the route"), "north-1 Proven", "north-2 Proven", "south-1 Proven")
	r := f.apiRead(remoteCenter)
	r.Header = http.Header{"Cookie": {"site=north"}}
	expectAnsweredBy(t, "north-1", r)
}
