package scenario

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"tripod.dev/tripod/deploy/image"
	"tripod.dev/tripod/test/multikind/lab"
)

// The arguments are the registry and the namespace.
const (
	pullAheadWorkloads = `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: %[2]s}}
- apiVersion: v1
  kind: Secret
  metadata: {name: pull}
  type: kubernetes.io/dockerconfigjson
  stringData: {.dockerconfigjson: '{"auths": {"%[1]s": {"username": "puller", "password": "secret"}}}'}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 0
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {imagePullSecrets: [{name: pull}], containers: [{name: web, image: "%[1]s/web:1"}]}
- apiVersion: tripod.dev/v1alpha1
  kind: Placement
  metadata: {name: web}
  spec:
    clusters: {names: [north-1]}
    resources: [{apiVersion: apps/v1, kind: Deployment, name: web}, {apiVersion: v1, kind: Secret, name: pull}]
`
	pullAheadPolicy = `
apiVersion: tripod.dev/v1alpha1
kind: ImagePolicy
metadata: {name: %[2]s}
spec: {namespaces: [%[2]s], pull: Ahead, intervalSeconds: 2, registries: [{host: "%[1]s", protocol: HTTP}]}
`
)

func TestS136APulledImageStartsWithoutItsRegistry(t *testing.T) {
	const cluster = "north-1"
	record(t)
	discardLab(t)
	t.Cleanup(func() { discardLab(t) })
	ctx := t.Context()
	f, err := Boot(ctx, lab.Config{Name: labName(), BinDir: binDir(t), Nodes: lab.NodesReal, Centers: []string{cluster}}, func(line string) { t.Log(line) })
	noError(t, err)
	namespace, direct := "pull", lab.DirectContext(cluster)
	server := startImageRegistry(t, fmt.Sprint(f.Lab.Centers()[0].Gateway))
	f.allowPlainHTTPRegistry(t, cluster, server.Addr)
	apply := func(manifest string) {
		must(t)(f.Kubectl(ctx, strings.NewReader(fmt.Sprintf(manifest, server.Addr, namespace)), "--context", "hub", "-n", namespace, "apply", "-f", "-"))
	}
	expect := func(where, object, path, want string) {
		t.Helper()
		noError(t, f.awaitEvery(ctx, time.Second, time.Minute, object+" has "+want, func(ctx context.Context) (string, error) {
			got, err := f.Kubectl(ctx, nil, "--context", where, "-n", namespace, "get", object, "-o", "jsonpath="+path)
			if strings.Contains(got, want) {
				return "", err
			}
			return "it has " + got, err
		}))
	}
	apply(pullAheadWorkloads)
	expect(direct, "secret/pull", "{.kind}", "Secret")
	expect(direct, "serviceaccount/default", "{.kind}", "ServiceAccount")

	apply(pullAheadPolicy)
	expect("hub", "placement/web", "{.status.images}", `"state":"Pulled"`)
	expect(direct, "pods", "pods=({.items[*].metadata.name})", "pods=()")
	expect(direct, "events", "{.items[*].message}", "/dev/null/pull-only") // The runtime could not start the container.

	noError(t, server.Close())
	must(t)(f.Kubectl(ctx, nil, "--context", "hub", "-n", namespace, "scale", "deployment/web", "--replicas=1"))
	expect(direct, "pods", "{.items[*].status.containerStatuses}", `"ready":true`)
}

var registryUser = &authn.Basic{Username: "puller", Password: "secret"}

// startImageRegistry serves the image web:1, whose layer no node has, and requires a password.
func startImageRegistry(t *testing.T, host string) *http.Server {
	socket, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	noError(t, err)
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := &http.Server{Addr: socket.Addr().String(), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != registryUser.Password {
			w.Header().Set("WWW-Authenticate", `Basic realm="lab"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		store.ServeHTTP(w, r)
	})}
	t.Cleanup(func() { server.Close() })
	go server.Serve(socket)
	pushImage(t, server.Addr+"/web:1", newPauseImage(t))
	return server
}

// newPauseImage has a layer that no node has.
func newPauseImage(t *testing.T) v1.Image {
	binary, err := os.ReadFile(filepath.Join(binDir(t), "pause"))
	noError(t, err)
	web, err := image.Of(1, image.File{Path: "pause", Mode: 0o755, Content: binary}, image.File{Path: "built", Content: []byte(time.Now().String())})
	noError(t, err)
	return web
}

func pushImage(t *testing.T, reference string, content v1.Image) {
	tag, err := name.NewTag(reference, name.Insecure)
	noError(t, err)
	noError(t, remote.Write(tag, content, remote.WithAuth(registryUser), remote.WithContext(t.Context()), remote.WithTransport(&http.Transport{})))
}

func (f *Fleet) allowPlainHTTPRegistry(t *testing.T, node, host string) {
	command, err := f.Lab.Command(t.Context(), node, "sh", "-ec", `mkdir -p "$0"; cat >"$0/hosts.toml"`, "/run/containerd/certs.d/"+host)
	noError(t, err)
	command.Stdin = strings.NewReader(fmt.Sprintf("server = %q\n[host.%[1]q]\n", "http://"+host))
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("cannot configure containerd on %s: %v: %s", node, err, out)
	}
}
