package kubeapi

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/rest"
)

// RunControllers runs some of Kubernetes' controllers, separated by commas, against an API server of Start until the test ends.
func RunControllers(t testing.TB, config *rest.Config, controllers string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, fmt.Appendf(nil, `{current-context: c, contexts: [{name: c, context: {cluster: c, user: c}}],
clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}], users: [{name: c, user: {token: %q}}]}`,
		config.Host, config.BearerToken), 0o600); err != nil {
		t.Fatal(err)
	}
	Run(t, Program(t), "kube-controller-manager", "--kubeconfig", path, "--controllers="+controllers,
		"--leader-elect=false", "--secure-port=0", "--kube-api-qps=500")
}
