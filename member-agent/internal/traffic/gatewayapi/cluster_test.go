package gatewayapi

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/keyutil"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/traefik"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/multikind/gatewaycrds"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// Last bytes of a cluster's addresses. Gateway pods count from 1.
const (
	backendHost      = 100
	loadBalancerHost = 200
)

// cluster is a real API server with real Traefik processes. The test does the work of the kubelet and the load balancer.
type cluster struct {
	name   string
	subnet int
	config *rest.Config
	api    client.Client
	// volumes are the pods' projected volumes, and secret is the Secret in them.
	volumes []string
	secret  map[string][]byte
	pods    map[int]*os.Process
	// sliceController is Kubernetes' EndpointSlice controller.
	sliceController *os.Process
	// cut makes the load balancer accept connections and never respond.
	cut atomic.Bool
	// hook runs in the backend for each request for /hook.
	hook atomic.Pointer[func()]
}

func traefikBinary(t *testing.T) string {
	path, err := filepath.Abs(cmp.Or(os.Getenv("TRIPOD_TRAEFIK"), "../../../../bin/traefik"))
	must(t, err)
	if _, err = os.Stat(path); err != nil && os.Getenv("CI") != "true" {
		t.Skip("Traefik is missing: run `make traefik`")
	}
	must(t, err)
	return path
}

func newCluster(t *testing.T, name string, subnet int) *cluster {
	c := &cluster{name: name, subnet: subnet, config: kubeapi.Start(t, "--advertise-address=10.9.0.1"), pods: map[int]*os.Process{}}
	var err error
	c.api, err = client.New(c.config, client.Options{})
	must(t, err)
	c.apply(t, "apiVersion: v1\nkind: Namespace\nmetadata: {name: pay}")
	c.startSliceController(t)
	c.startBackend(t)
	return c
}

func (c *cluster) startSliceController(t *testing.T) {
	c.apply(t, "apiVersion: v1\nkind: Node\nmetadata: {name: node}")
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	c.writeKubeconfig(t, kubeconfig, "")
	command := exec.CommandContext(t.Context(), kubeapi.Program(t), "kube-controller-manager", "--kubeconfig", kubeconfig,
		"--controllers=endpointslice", "--leader-elect=false", "--secure-port=0")
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, command.Start())
	t.Cleanup(func() { command.Wait() })
	c.sliceController = command.Process
}

func (c *cluster) writeKubeconfig(t *testing.T, path, user string) {
	must(t, os.WriteFile(path, fmt.Appendf(nil, `current-context: c
contexts: [{name: c, context: {cluster: c, user: c}}]
clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: c, user: {token: %q, as: %q}}]`, c.config.Host, c.config.BearerToken, user), 0o600))
}

func (c *cluster) ip(host int) string { return fmt.Sprintf("10.9.%d.%d", c.subnet, host) }

func (c *cluster) apply(t *testing.T, stream string) {
	t.Helper()
	for document := range strings.SplitSeq(stream, "\n---\n") {
		object := &unstructured.Unstructured{}
		must(t, yaml.Unmarshal([]byte(document), &object.Object))
		eventually(t, func() error { // A new CRD is served a moment later.
			return c.api.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object), client.FieldOwner("test"), client.ForceOwnership)
		})
	}
}

func (c *cluster) install(t *testing.T, secret map[string][]byte) {
	crds, err := gatewaycrds.YAML()
	must(t, err)
	c.apply(t, string(crds)+string(traefik.Manifests()))
	c.mountSecret(t, secret)
	c.startLoadBalancer(t)
}

func (c *cluster) mountSecret(t *testing.T, secret map[string][]byte) {
	c.secret = secret
	c.setSecret(t, peerSecretName, secret)
	for _, dir := range c.volumes {
		c.writeSecret(t, dir)
	}
}

// writeSecret replaces all files with one rename, as the kubelet does. Traefik 3.7.1 can crash if it reads half of a key pair.
func (c *cluster) writeSecret(t *testing.T, dir string) {
	version, err := os.MkdirTemp(filepath.Dir(dir), "secret")
	must(t, err)
	for name, content := range c.secret {
		must(t, os.WriteFile(filepath.Join(version, name), content, 0o600))
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !os.IsExist(err) {
			must(t, err)
		}
	}
	must(t, os.Symlink(version, version+".link"))
	must(t, os.Rename(version+".link", filepath.Join(dir, "..data")))
}

func (c *cluster) setSecret(t *testing.T, name string, data map[string][]byte) {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "edge", Name: name}, Data: data}
	if c.api.Update(t.Context(), secret) != nil {
		must(t, c.api.Create(t.Context(), secret))
	}
}

// startPod runs the Deployment's arguments with its permissions, and waits for its readiness probe. edits change the file configuration.
func (c *cluster) startPod(t *testing.T, n int, edits ...string) {
	deployment, files, dir := &appsv1.Deployment{}, &corev1.ConfigMap{}, t.TempDir()
	must(t, c.api.Get(t.Context(), client.ObjectKey{Namespace: "edge", Name: "traefik"}, deployment))
	must(t, c.api.Get(t.Context(), client.ObjectKey{Namespace: "edge", Name: "traefik-peer"}, files))
	c.volumes = append(c.volumes, dir)
	c.writeSecret(t, dir)
	localize := strings.NewReplacer(append(edits, "/etc/traefik-peer", dir,
		"address=:", "address="+c.ip(n)+":", "127.0.0.1:", fmt.Sprintf("127.9.%d.%d:", c.subnet, n))...)
	must(t, os.WriteFile(dir+"/peer.yaml", []byte(localize.Replace(files.Data["peer.yaml"])), 0o600))
	c.writeKubeconfig(t, dir+"/kubeconfig", "system:serviceaccount:edge:traefik")
	container, log := deployment.Spec.Template.Spec.Containers[0], &strings.Builder{}
	command := exec.CommandContext(t.Context(), traefikBinary(t), strings.Fields(localize.Replace(strings.Join(container.Args, " ")))...)
	command.Env, command.Stdout, command.Stderr = []string{"KUBECONFIG=" + dir + "/kubeconfig"}, log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, command.Start())
	c.pods[n] = command.Process
	t.Cleanup(func() {
		c.volumes = c.volumes[:len(c.volumes)-1]
		if command.Wait(); t.Failed() {
			t.Logf("Traefik at %s:\n%s", c.ip(n), log.String()[max(0, log.Len()-3000):])
		}
	})
	probe := container.ReadinessProbe.HTTPGet
	eventually(t, func() error {
		return equal(get("http://"+c.ip(n)+":"+probe.Port.String()+probe.Path, "").outcome, "OK")
	})
}

// setReadyPods writes the EndpointSlice of the gateway's Service.
func (c *cluster) setReadyPods(t *testing.T, pods ...int) {
	var endpoints []string
	for _, n := range pods {
		endpoints = append(endpoints, fmt.Sprintf("{addresses: [%s], conditions: {ready: true}}", c.ip(n)))
	}
	c.apply(t, `apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {namespace: edge, name: public, labels: {kubernetes.io/service-name: public}}
addressType: IPv4
ports: [{name: web, port: 8000}, {name: websecure, port: 8443}, {name: peer, port: 9444}]
endpoints: [`+strings.Join(endpoints, ",")+"]")
}

func (c *cluster) patchGateway(t *testing.T, operations string) {
	t.Helper()
	object := reconcile.NewObject(gatewayKind, "public", nil)
	object.SetNamespace("edge")
	patch, err := yaml.ToJSON([]byte(operations))
	must(t, err)
	must(t, c.api.Patch(t.Context(), object, client.RawPatch(types.JSONPatchType, patch)))
}

func (c *cluster) startLoadBalancer(t *testing.T) {
	listener, err := net.Listen("tcp", c.ip(loadBalancerHost)+":9443")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	forward := func(in net.Conn) {
		defer in.Close()
		if c.cut.Load() {
			io.Copy(io.Discard, in)
		} else if out, err := net.Dial("tcp", c.ip(1)+":9444"); err == nil {
			go func() { io.Copy(out, in); out.Close() }()
			io.Copy(in, out)
		}
	}
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			go forward(in)
		}
	}()
	must(t, c.api.Status().Patch(t.Context(), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "edge", Name: "public"}},
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status":{"loadBalancer":{"ingress":[{"ip":%q}]}}}`, c.ip(loadBalancerHost)))))
}

// startBackend serves HTTP, WebSocket and gRPC. Each response identifies the cluster.
func (c *cluster) startBackend(t *testing.T) {
	rpc, status, mux := grpc.NewServer(), health.NewServer(), http.NewServeMux()
	status.SetServingStatus(c.name, grpc_health_v1.HealthCheckResponse_SERVING)
	grpc_health_v1.RegisterHealthServer(rpc, status)
	mux.Handle("/grpc.health.v1.Health/", rpc)
	mux.Handle("/echo", websocket.Handler(func(conn *websocket.Conn) { io.Copy(conn, conn) }))
	mux.HandleFunc("/hook", c.serveHook)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("X-Forwarded-Server")
		w.Header().Set("Received", fmt.Sprint(r.Host, r.URL, r.Header))
		w.Header().Set("Protocol", r.Proto)
		io.WriteString(w, c.name)
	})
	server := &http.Server{Handler: mux, Protocols: &http.Protocols{}}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	listener, err := net.Listen("tcp", c.ip(backendHost)+":8080")
	must(t, err)
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	c.addPod(t, "pay", "api", backendHost, "app: api")
	c.exposeBackend(t, "api")
}

func (c *cluster) serveHook(w http.ResponseWriter, _ *http.Request) {
	if hook := c.hook.Load(); hook != nil {
		(*hook)()
	}
	io.WriteString(w, c.name)
}

// addPod creates a ready pod. labels is the content of a YAML map.
func (c *cluster) addPod(t *testing.T, namespace, name string, host int, labels string) {
	c.apply(t, fmt.Sprintf("apiVersion: v1\nkind: Pod\nmetadata: {namespace: %s, name: %s, labels: {%s}}\n"+
		"spec: {nodeName: node, terminationGracePeriodSeconds: 0, containers: [{name: c, image: c}]}", namespace, name, labels))
	must(t, c.api.Status().Patch(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}, client.RawPatch(types.MergePatchType,
		fmt.Appendf(nil, `{"status":{"phase":"Running","podIP":%q,"conditions":[{"type":"Ready","status":"True"}]}}`, c.ip(host)))))
}

// serve starts the HTTP server of a pod.
func (c *cluster) serve(t *testing.T, host int, handler http.HandlerFunc) {
	listener, err := net.Listen("tcp", c.ip(host)+":8080")
	must(t, err)
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
}

func respondWith(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }
}

func (c *cluster) exposeBackend(t *testing.T, name string) { c.expose(t, "pay", name, "api") }

// expose creates a Service for the pods with a value of the label app, and waits for its EndpointSlice.
func (c *cluster) expose(t *testing.T, namespace, name, app string) {
	c.apply(t, fmt.Sprintf(`apiVersion: v1
kind: Service
metadata: {namespace: %s, name: %s}
spec:
  selector: {app: %s}
  ports: [{name: http, port: 80, targetPort: 8080}, {name: grpc, port: 81, targetPort: 8080, appProtocol: kubernetes.io/h2c}]`, namespace, name, app))
	eventually(t, func() error {
		var list discoveryv1.EndpointSliceList
		must(t, c.api.List(t.Context(), &list, client.InNamespace(namespace), client.MatchingLabels{discoveryv1.LabelServiceName: name}))
		return equal(len(list.Items) == 1 && len(list.Items[0].Endpoints) > 0, true)
	})
}

// selfSigned returns the data of a TLS Secret whose certificate is its own CA.
func selfSigned(t *testing.T, name string, lifetime time.Duration, usages ...x509.ExtKeyUsage) map[string][]byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lifetime), ExtKeyUsage: usages}
	template.Subject.CommonName = name
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	keyPEM, err := keyutil.MarshalPrivateKeyToPEM(key)
	must(t, err)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return map[string][]byte{"tls.crt": certPEM, "tls.key": keyPEM, "ca.crt": certPEM}
}
