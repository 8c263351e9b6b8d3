package istio

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

var istioBinaries = flag.String("istio", "", "absolute path of the directory with istiod and xdsclient")

const (
	xdsAddress = "127.0.0.1:15010"

	gatewayNode = `{"id": "router~10.200.1.1~gateway.edge~edge.svc.cluster.local",
"metadata": {"NAMESPACE": "edge", "CLUSTER_ID": "Kubernetes", "LABELS": {"istio": "ingressgateway"}}}`
	sidecarNode = `{"id": "sidecar~10.200.4.1~client.shop~shop.svc.cluster.local", "metadata": {"NAMESPACE": "shop", "CLUSTER_ID": "Kubernetes"}}`
	grpcNode    = `{"id": "sidecar~10.200.4.2~grpc.shop~shop.svc.cluster.local",
"metadata": {"GENERATOR": "grpc", "NAMESPACE": "shop", "CLUSTER_ID": "Kubernetes", "LABELS": {"app": "client"}}}`

	clientRoutes = "https.443.https.public.edge"
	peerRoutes   = "https.9443.peer.public.edge"

	listenerType = "envoy.config.listener.v3.Listener"
	routeType    = "envoy.config.route.v3.RouteConfiguration"
	clusterType  = "envoy.config.cluster.v3.Cluster"
	endpointType = "envoy.config.endpoint.v3.ClusterLoadAssignment"
)

// mesh adds a real istiod, and one channel of gRPC's xDS client that stays open during all changes.
type mesh struct {
	*fixture
	batches *json.Encoder
	results *json.Decoder
}

// replies counts calls by the server that has answered, or by their error code.
type replies map[string]int

func TestIstiod(t *testing.T) {
	if *istioBinaries == "" {
		t.Skip("run make test-istio")
	}
	m := &mesh{fixture: newFixture(t)}
	m.installCRDs()
	certFile, keyFile := m.writeFile("tls.crt", m.keys.certPEM), m.writeFile("tls.key", m.keys.keyPEM)
	m.startIstiod(certFile, keyFile)
	for _, ip := range []string{"10.200.1.1", "10.200.1.2"} {
		m.startGatewayPod(ip, func() string {
			return m.envoy(gatewayNode, routeType, clientRoutes, `{..routes[?(@.match.path=="`+proofPath+`")].responseHeadersToAdd[0].header.value}`)
		})
	}
	m.startGRPC("local", "10.200.2.1:8080")
	m.prerequisites(func(string) {})
	m.await(proven)
	m.testEnvoyConfiguration()

	m.service.Spec.HTTP.Protocol = v1alpha1.RouteGRPC
	m.service.Generation++
	m.await(proven)
	m.startClient(certFile, keyFile)
	m.testCallsByWeightAndRule()
	m.testCallsInActiveOnly()
	m.testLocalityFailover()
	m.testWrongIdentity(certFile, keyFile)
}

func (m *mesh) startIstiod(certFile, keyFile string) {
	kubeconfig := m.writeFile("kubeconfig", fmt.Appendf(nil, `
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: %q}}]`, m.config.Host, m.config.BearerToken))
	m.t.Setenv("INJECT_ENABLED", "false")
	m.t.Setenv("POD_NAME", "istiod")
	kubeapi.Run(m.t, filepath.Join(*istioBinaries, "istiod"), "discovery", "--kubeconfig", kubeconfig, "--grpcAddr", xdsAddress,
		"--httpAddr", "127.0.0.1:15080", "--httpsAddr", "127.0.0.1:15017", "--secureGRPCAddr=", "--monitoringAddr=", "--ctrlz_port=0",
		"--caCertFile", m.writeFile("ca.crt", m.keys.certPEM), "--tlsCertFile", certFile, "--tlsKeyFile", keyFile)
	m.apply(`{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: istiod}, webhooks: [{
name: validation.istio.io, sideEffects: None, admissionReviewVersions: [v1], failurePolicy: Fail,
rules: [{apiGroups: [networking.istio.io], apiVersions: ["*"], resources: ["*"], operations: [CREATE, UPDATE]}],
clientConfig: {url: "https://127.0.0.1:15017/validate", caBundle: "` + base64.StdEncoding.EncodeToString(m.keys.certPEM) + `"}}]}`)
	hubprocess.Eventually(m.t, time.Minute, "istiod rejects a VirtualService without routes", func(ctx context.Context) error {
		invalid := m.parse(`{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {namespace: pay, name: a}, spec: {hosts: [a.test]}}`)
		if result := fmt.Sprint(m.api.Create(ctx, invalid, client.DryRunAll)); !strings.Contains(result, "configuration is invalid") {
			return fmt.Errorf("got %s", result)
		}
		return nil
	})
}

func (m *mesh) startClient(certFile, keyFile string) {
	command := exec.CommandContext(m.t.Context(), filepath.Join(*istioBinaries, "xdsclient"), "call", "xds:///"+testHost+":80")
	command.Stderr, command.Env = os.Stderr, append(os.Environ(), fmt.Sprintf(`GRPC_XDS_BOOTSTRAP_CONFIG={"node": %s,
"xds_servers": [{"server_uri": %q, "channel_creds": [{"type": "insecure"}], "server_features": ["xds_v3"]}],
"certificate_providers": {"default": {"plugin_name": "file_watcher", "config": {"certificate_file": %q, "ca_certificate_file": %q, "private_key_file": %q}}}}`,
		grpcNode, xdsAddress, certFile, certFile, keyFile))
	input, err := command.StdinPipe()
	must(m.t, err)
	output, err := command.StdoutPipe()
	must(m.t, err)
	must(m.t, command.Start())
	m.t.Cleanup(func() { command.Wait() })
	m.batches, m.results = json.NewEncoder(input), json.NewDecoder(output)
}

// envoy evaluates a JSONPath template on the resources that istiod sends to a proxy. An empty name requests all of them.
func (m *mesh) envoy(node, resourceType, name, template string) string {
	args := append([]string{"fetch", xdsAddress, node, resourceType}, strings.Fields(name)...)
	output, err := exec.CommandContext(m.t.Context(), filepath.Join(*istioBinaries, "xdsclient"), args...).CombinedOutput()
	var response any
	if err != nil || json.Unmarshal(output, &response) != nil {
		return fmt.Sprint(err, string(output))
	}
	return query(response, template)
}

func (m *mesh) call(calls int, headers ...string) (got replies) {
	must(m.t, m.batches.Encode(fields{"Calls": calls, "Headers": headers}))
	must(m.t, m.results.Decode(&got))
	return got
}

// awaitReplies waits until 50 consecutive calls have the same outcome.
func (m *mesh) awaitReplies(want string, headers ...string) {
	m.t.Helper()
	hubprocess.Eventually(m.t, time.Minute, "all calls get "+want, func(context.Context) error {
		if got := m.call(50, headers...); got[want] != 50 {
			return fmt.Errorf("got %v", got)
		}
		return nil
	})
}

func (m *mesh) envoyCluster(subset string) string {
	return "outbound|80|" + subset + "|" + peersHost(m.service)
}

func (m *mesh) testEnvoyConfiguration() {
	const local = "outbound|80||local-north-1.pay.svc.cluster.local"
	const weighted = local + " outbound|80|north-2|peers outbound|80|south-1|peers 6 3 1"
	m.expect("the peer listener", m.envoy(gatewayNode, listenerType, "",
		`{range .resources[?(@.name=="0.0.0.0_9444")]}{..requireClientCertificate} {..routeConfigName} {..serverNames}{end}`), "true "+peerRoutes)
	m.expect("the routes of peers", m.envoy(gatewayNode, routeType, peerRoutes, `{..routes[*].name} {..route.cluster} {..weightedClusters}`), "proof peer "+local)
	m.expect("the routes of clients", m.envoy(gatewayNode, routeType, clientRoutes, `{..routes[*].name} {..clusters[*]['name','weight']}`),
		"proof rule-1 rule-2 default "+weighted)
	m.expect("the routes of a sidecar", m.envoy(sidecarNode, routeType, "80",
		`{range ..virtualHosts[?(@.name=="`+testHost+`:80")]}{.routes[*].name} {..clusters[*]['name','weight']}{end}`), "rule-1 rule-2 default "+weighted)
	for _, routes := range []string{clientRoutes, peerRoutes} {
		m.expect("the retries of "+routes, m.envoy(gatewayNode, routeType, routes, `{..routes[-1].route.retryPolicy['retryOn','retriableStatusCodes']}`),
			"connect-failure,refused-stream")
	}
	for _, subset := range []string{subsetName("north-2"), nearestSubset} {
		cluster := `{range .resources[?(@.name=="` + m.envoyCluster(subset) + `")]}`
		m.expect("TLS of "+subset, m.envoy(gatewayNode, clusterType, "", cluster+`{..sni} {..tlsCertificateSdsSecretConfigs[*].name} {..matchSubjectAltNames[*].exact}{end}`),
			testHost+" default "+gatewayIdentity)
		m.expect("outlier detection of "+subset, m.envoy(gatewayNode, clusterType, "",
			cluster+`{.outlierDetection['consecutiveGatewayFailure','enforcingConsecutive5xx','maxEjectionPercent']} {..healthyPanicThreshold.value}{end}`), "3 0 100 1")
	}
	const addresses = `{..socketAddress['address','portValue']}`
	m.expect("the endpoints of a subset", m.envoy(gatewayNode, endpointType, m.envoyCluster(subsetName("north-2")), addresses), "10.200.3.2 9443")
	m.expect("the endpoints of the host", m.envoy(sidecarNode, endpointType, "outbound|80||"+testHost, addresses), "")
}

func (m *mesh) testCallsByWeightAndRule() {
	m.awaitReplies("south-1", "x-canary", "true")
	m.awaitReplies("north-2", "cookie", "a=b; release=v1.2")
	got := m.call(2000)
	m.t.Logf("weights 6:3:1 gave %v", got)
	for server, want := range (replies{"local": 1200, "north-2": 600, "south-1": 200}) {
		if len(got) != 3 || got[server] < want-110 || got[server] > want+110 { // This is at least five standard deviations.
			m.t.Errorf("%s should get about %d calls, and none should fail: %v", server, want, got)
		}
	}
	m.call(10, "fail", "true")
	m.expect("executions of 10 calls that fail with UNAVAILABLE", fmt.Sprint(m.failedCalls.Load()), "10")
}

func (m *mesh) testCallsInActiveOnly() {
	m.decide(v1alpha1.ActiveOnly, "north-1")
	m.await(proven)
	m.awaitReplies("local", "x-canary", "true")
	m.service.Status.Suspended = true
	m.await(proven)
	m.awaitReplies("Unavailable")
	m.decide(v1alpha1.ActiveOnly, "north-2")
	m.await(proven)
	m.awaitReplies("north-2")
	m.expect("the peer routes of a standby", m.envoy(gatewayNode, routeType, peerRoutes, `{..directResponse.status} {..route.cluster}`), "200 503")
	m.servers["north-2"].Stop()
	m.expect("calls while the active cluster is down", fmt.Sprint(m.call(200)), "map[Unavailable:200]")
	m.startPeer("north-2", peerAddress["north-2"])
	m.awaitReplies("north-2")
}

// testLocalityFailover runs no pass after a server stops, so the client alone fails over.
func (m *mesh) testLocalityFailover() {
	m.decide(v1alpha1.Nearest, "north-1", "north-2", "south-1")
	m.await(proven)
	m.awaitReplies("north-1")
	m.expect("priorities", m.envoy(gatewayNode, endpointType, m.envoyCluster(nearestSubset), `{range .resources[0].endpoints[*]}{.locality.subZone} {.priority} {end}`),
		"north-1 north-2 1 south-1 2")
	m.servers["north-1"].Stop()
	m.awaitReplies("north-2")
	m.servers["north-2"].Stop()
	m.awaitReplies("south-1")
	m.startPeer("north-1", peerAddress["north-1"])
	m.awaitReplies("north-1")
}

func (m *mesh) testWrongIdentity(certFile, keyFile string) {
	const other = "spiffe://cluster.local/ns/edge/sa/other"
	m.decide(v1alpha1.ActiveOnly, "south-1")
	for _, c := range []struct{ identity, want string }{{other, "Unavailable"}, {gatewayIdentity, "south-1"}} {
		m.apply(m.gateway, gatewayIdentity, c.identity)
		m.reconcileUntil(m.driver.Apply, func(reason string) bool {
			return reason == proven && m.stored(kindServiceEntry, peersName(m.service), `{.spec.subjectAltNames[*]}`) == c.identity
		})
		m.startClient(certFile, keyFile) // Only a new connection is verified again.
		m.awaitReplies(c.want)
	}
}
