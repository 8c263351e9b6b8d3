package istio

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/jsonpath"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const (
	testHost = "api.pay.example.test"
	proven   = "Proven"

	gatewayService = `{apiVersion: v1, kind: Service, metadata: {namespace: edge, name: istio-ingressgateway}, spec: {type: LoadBalancer,
selector: {istio: ingressgateway}, ports: [{name: https, port: 443, targetPort: 8443}, {name: tls-peer, port: 9443, targetPort: 9444}]}}`
	gatewayEndpoints = `{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
metadata: {namespace: edge, name: pods, labels: {kubernetes.io/service-name: istio-ingressgateway}},
ports: [{name: https, port: 8443}, {name: tls-peer, port: 9444}], endpoints: [{addresses: [10.200.1.1]}, {addresses: [10.200.1.2]}]}`
	backendService = `{apiVersion: v1, kind: Service, metadata: {namespace: pay, name: ledger-api},
spec: {selector: {app: ledger-api}, ports: [{name: api, port: 8080}]}}`
	backendEndpoints = `{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
metadata: {namespace: pay, name: pods, labels: {kubernetes.io/service-name: %s}}, ports: [{name: api, port: 8080}], endpoints: [{addresses: [10.200.2.1]}]}`
)

var peerAddress = map[string]string{"north-1": "10.200.3.1:9443", "north-2": "10.200.3.2:9443", "south-1": "10.200.3.3:9443"}

// fixture is the cluster north-1 with the examples of docs/istio.md. The test acts as the hub and the controller.
type fixture struct {
	t       *testing.T
	dir     string
	config  *rest.Config
	api     client.Client
	cluster *reconcile.Cluster
	driver  *Driver
	service *v1alpha1.GlobalService
	gateway string
	// status is the report of the last pass.
	status   v1alpha1.ClusterRoute
	requeued chan struct{}

	keys        keyPair
	servers     map[string]*grpc.Server
	failedCalls atomic.Int32
	running     sync.WaitGroup
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{
		t: t, dir: t.TempDir(), config: kubeapi.Start(t, "--advertise-address", "10.200.0.1"), requeued: make(chan struct{}, 1),
		gateway: manual.Manifests(t, "istio", "Prepare each cluster")[0], keys: newKeyPair(t, testHost, time.Hour), servers: map[string]*grpc.Server{},
	}
	t.Cleanup(f.running.Wait)
	var err error
	f.cluster, err = reconcile.NewCluster(f.config, "north-1", "tripod-system", func(_ string, after time.Duration) {
		time.AfterFunc(after, func() {
			select {
			case f.requeued <- struct{}{}:
			default:
			}
		})
	})
	must(t, err)
	f.api = f.cluster.Client
	f.running.Go(func() { f.cluster.Run(t.Context()) })
	f.cluster.WaitStarted(t.Context())
	f.restartDriver()
	for _, name := range []string{"edge", "pay", "istio-system"} {
		f.apply("{apiVersion: v1, kind: Namespace, metadata: {name: " + name + "}}")
	}
	example := manual.Substitute(t, manual.Manifests(t, "istio", "Create a route")[0], "192.0.2.", "10.200.9.")
	must(t, yaml.UnmarshalStrict([]byte(example), &f.service))
	for cluster, address := range peerAddress {
		f.startPeer(cluster, address)
		f.service.Status.Sites = append(f.service.Status.Sites, v1alpha1.RouteSite{Cluster: cluster, Center: cluster, Region: cluster[:5]})
		f.service.Status.Clusters = append(f.service.Status.Clusters, v1alpha1.ClusterRoute{Cluster: cluster, Addresses: []string{address}, BackendReady: true})
	}
	f.decide(v1alpha1.AllHealthy, "north-1", "north-2", "south-1")
	return f
}

func (f *fixture) restartDriver() {
	driver := New()
	f.driver = driver
	f.running.Go(func() { driver.Run(f.t.Context()) })
}

func (f *fixture) installCRDs() {
	file, err := os.Open("testdata/crds.yaml.gz")
	must(f.t, err)
	defer file.Close()
	reader, err := gzip.NewReader(file)
	must(f.t, err)
	crds, err := io.ReadAll(reader)
	must(f.t, err)
	_, err = envtest.InstallCRDs(f.config, envtest.CRDInstallOptions{Paths: []string{f.writeFile("crds.yaml", crds)}, MaxTime: time.Minute})
	must(f.t, err)
}

func (f *fixture) writeFile(name string, content []byte) string {
	path := filepath.Join(f.dir, name)
	must(f.t, os.WriteFile(path, content, 0o600))
	return path
}

func (f *fixture) parse(manifest string) (object *unstructured.Unstructured) {
	f.t.Helper()
	must(f.t, yaml.Unmarshal([]byte(manifest), &object))
	return object
}

// apply applies a manifest, after replacing pairs of old and new text.
func (f *fixture) apply(manifest string, pairs ...string) {
	f.t.Helper()
	object := f.parse(strings.NewReplacer(pairs...).Replace(manifest))
	must(f.t, f.api.Apply(f.t.Context(), client.ApplyConfigurationFromUnstructured(object), client.ForceOwnership))
}

// prerequisites installs what a route needs. Before each part, it calls missing with the reason that the driver should report.
func (f *fixture) prerequisites(missing func(reason string)) {
	missing("GatewayMissing")
	f.apply(f.gateway)
	missing("GatewayPodsMissing")
	f.apply(gatewayService)
	missing("PeerAddressMissing")
	loadBalancer := client.RawPatch(types.MergePatchType, []byte(`{"status":{"loadBalancer":{"ingress":[{"ip":"10.200.3.1"}]}}}`))
	must(f.t, f.api.Status().Patch(f.t.Context(), f.parse(gatewayService), loadBalancer))
	missing("CertificateMissing")
	f.apply(fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {namespace: edge, name: pay-tls}, stringData: {tls.crt: %q, tls.key: %q}}`, f.keys.certPEM, f.keys.keyPEM))
	missing("GatewayPodsMissing")
	f.apply(backendService)
	f.apply(fmt.Sprintf(backendEndpoints, localName(f.service, "north-1")))
	f.apply(gatewayEndpoints)
}

// decide changes the route as the hub does.
func (f *fixture) decide(mode v1alpha1.ServiceMode, active ...string) {
	f.service.Spec.Mode, f.service.Status.Active, f.service.Status.Suspended = mode, active, false
	f.service.Status.Epoch++
}

// reconcileUntil starts another pass only when the driver has asked for one, or an object that it has read changes.
func (f *fixture) reconcileUntil(step func(context.Context, *reconcile.Pass) error, done func(reason string) bool) {
	f.t.Helper()
	for deadline := time.After(time.Minute); ; {
		pass, reason := f.cluster.NewPass(f.service.DeepCopy()), proven
		err := step(f.t.Context(), pass)
		if problem, ok := errors.AsType[*reconcile.Problem](err); ok {
			reason, pass.Status.State = problem.Reason, problem.State
		} else {
			must(f.t, err)
		}
		if f.status = pass.Status; done(reason) {
			return
		}
		select {
		case <-f.requeued:
		case <-deadline:
			f.t.Fatalf("the route is still %s (%v): %+v", reason, err, f.status)
		}
	}
}

func (f *fixture) await(want string) {
	f.t.Helper()
	f.reconcileUntil(f.driver.Apply, func(reason string) bool { return reason == want })
}

// stored evaluates a JSONPath template on an object of the route.
func (f *fixture) stored(kind schema.GroupVersionKind, name, template string) string {
	object := reconcile.Empty(kind)
	if err := f.api.Get(f.t.Context(), client.ObjectKey{Namespace: "pay", Name: name}, object); err != nil {
		return err.Error()
	}
	return query(object.Object, template)
}

// generatedName matches what makes the names of objects and subsets long.
var generatedName = regexp.MustCompile(`tripod-(?:ledger-api-)?([-a-z0-9]+?)-[0-9a-f]{10}(?:\.pay\.tripod\.internal)?`)

// query evaluates a JSONPath template, and shortens generated names and white space.
func query(object any, template string) string {
	var out strings.Builder
	path := jsonpath.New("").AllowMissingKeys(true)
	if err := errors.Join(path.Parse(template), path.Execute(&out, object)); err != nil {
		return err.Error()
	}
	return strings.Join(strings.Fields(generatedName.ReplaceAllString(out.String(), "$1")), " ")
}

func (f *fixture) expect(what, got, want string) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}
