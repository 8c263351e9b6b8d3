// Package flux lets tests run Flux's kustomize-controller, which `make flux` builds. It stands in for Flux's source-controller.
package flux

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"tripod.dev/tripod/test/multikind/kubeapi"
)

const sourceDefinition = `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[2]s.source.toolkit.fluxcd.io}
spec:
  group: source.toolkit.fluxcd.io
  scope: Namespaced
  names: {kind: %[1]s, plural: %[2]s}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

func program(t testing.TB, name string) string {
	return filepath.Join(filepath.Dir(kubeapi.Program(t)), name)
}

// Definitions returns the CRDs that the controller needs.
func Definitions(t testing.TB) string {
	t.Helper()
	definitions, err := os.ReadFile(program(t, "kustomizations.yaml"))
	if err != nil {
		t.Fatalf("run `make flux` first: %v", err)
	}
	for _, kind := range []string{"GitRepository", "OCIRepository", "Bucket", "ExternalArtifact"} {
		definitions = fmt.Appendf(definitions, sourceDefinition, kind, strings.Replace(strings.ToLower(kind)+"s", "ys", "ies", 1))
	}
	return string(definitions)
}

// Run runs the controller for the Kustomizations of one namespace until the test ends.
func Run(t testing.TB, kubeconfig, namespace string) {
	t.Helper()
	kubeapi.Run(t, "env", "KUBECONFIG="+kubeconfig, "RUNTIME_NAMESPACE="+namespace, program(t, "kustomize-controller"),
		"--watch-all-namespaces=false", "--metrics-addr=0", "--health-addr=0")
}

// Repository serves manifests as an artifact until the test ends, and returns a GitRepository that refers to it.
func Repository(t testing.TB, name, revision, manifests string) string {
	t.Helper()
	var archive bytes.Buffer
	zipped := gzip.NewWriter(&archive)
	files := tar.NewWriter(zipped)
	if err := errors.Join(files.AddFS(fstest.MapFS{name + ".yaml": {Data: []byte(manifests), Mode: 0o600}}), files.Close(), zipped.Close()); err != nil {
		t.Fatal(err)
	}
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive.Bytes()) }))
	t.Cleanup(source.Close)
	return fmt.Sprintf(`
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: %s}
status: {artifact: {revision: %s, url: %q, digest: "sha256:%x"}}`, name, revision, source.URL, sha256.Sum256(archive.Bytes()))
}
