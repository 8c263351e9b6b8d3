package tasks

import (
	"bufio"
	"context"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
)

// The subtests share one fleet, and later ones use the objects of earlier ones.
func TestFleetPages(t *testing.T) {
	exhaustive.Only(t)
	s := startFleet(t)
	t.Run("networking", s.networking)
	t.Run("troubleshooting", func(t *testing.T) {
		contains(t, s.eventually(t, manual.Commands(t, "troubleshooting", "")...), "north-1", "hub-a")
	})
	t.Run("access", s.access)
	t.Run("permissions", s.permissions)
	t.Run("placement", s.placement)
	t.Run("search", s.search)
	t.Run("standby-applications", s.standbyApplications)
	t.Run("reports", s.reports)
	t.Run("policies", s.policies)
	t.Run("console", s.console)
}

func (s shell) networking(t *testing.T) {
	s = s.with("192.0.2.10", hubprocess.Loopback(2), "frankfurt-1", "north-1")
	for _, cluster := range []string{"north-1", "south-1"} {
		contains(t, s.with("north-1", cluster).run(t, manual.Commands(t, "networking", "Set an agent's address")...), "service/tripod-agent-peers created")
	}
	s.run(t, manual.Commands(t, "install", "Connect the agents")...)
}

func (s shell) access(t *testing.T) {
	contains(t, s.run(t, manual.Commands(t, "access", "Issue a client certificate")...), "sre system:authenticated")
	s.run(t, manual.Commands(t, "access", "Revoke access")...)
	contains(t, s.eventually(t, "! kubectl --kubeconfig ann.kubeconfig get --raw /api"), "logged in")
}

func (s shell) permissions(t *testing.T) {
	s.run(t, manual.Commands(t, "permissions", "Grant a built-in role")...)
	s.run(t, "kubectl --context north-1 create namespace pay")
	s.write(t, "team.yaml", manual.Manifests(t, "permissions", "Teams")[0])
	s.run(t, manual.Commands(t, "permissions", "Teams")...)
	s.write(t, "roles.yaml", strings.Join(manual.Manifests(t, "permissions", "Distribute roles to clusters"), "---\n"))
	s.run(t, "kubectl --context hub apply -f roles.yaml",
		"kubectl --context hub create clusterrolebinding sre-gateway --clusterrole through-to-clusters --group oidc:sre")
	contains(t, s.eventually(t, manual.Commands(t, "permissions", "Check a user's permissions")...), "oidc:sre")
}

func (s shell) placement(t *testing.T) {
	s.write(t, "placement.yaml", "apiVersion: tripod.dev/v1alpha1\nkind: Placement\nmetadata: {name: ledger, namespace: pay}\n"+
		"spec: {resources: [{apiVersion: v1, kind: Secret, name: db-password}], clusters: {names: [north-1]}}")
	s.run(t, "for context in north-1 hub; do kubectl --context $context -n pay create secret generic db-password --from-literal from=$context; done",
		"kubectl --context hub apply -f placement.yaml", "kubectl --context hub -n pay wait placement/ledger --for condition=NamesTaken")
	steps := manual.Commands(t, "placement", "Name conflicts")
	contains(t, s.run(t, steps[0]), "db-password")
	s.run(t, steps[1:]...)
	s.eventually(t, "kubectl --context fleet -n pay get secrets -l tripod.dev/managed-by=adopted | grep db-password")
	contains(t, s.run(t, manual.Commands(t, "placement", "Object ownership")...), "db-password")
	contains(t, s.with("shop/shop", "pay/ledger").eventually(t, manual.Commands(t, "placement", "Wait for a rollout")...), "db-password")
}

func (s shell) search(t *testing.T) {
	s.run(t, "kubectl --context north-1 -n pay run ledger --image postgres:15")
	s.eventually(t, "kubectl --context fleet -n pay get pods | grep ledger")
	// The history of this hub is only a few seconds long.
	contains(t, s.with("5m", "1s", "30m", "1s").eventually(t, manual.Commands(t, "search", "")...), "postgres:15", "Equal")
	if count := s.run(t, manual.Commands(t, "large-clusters", "")...); count != "1\n" {
		t.Errorf("the number of pods is %q, want 1", count)
	}
}

func (s shell) standbyApplications(t *testing.T) {
	s.run(t, "kubectl --context north-1 create namespace shop", "kubectl --context north-1 -n shop create configmap storefront",
		"kubectl --context north-1 -n shop label configmap storefront app.kubernetes.io/instance=storefront")
	// The clusters do not have the Prometheus operator's CRDs.
	s.with("include:", "# include:").write(t, "storefront.yaml", manual.Manifests(t, "standby-applications", "Protect a release")[0])
	steps := manual.Commands(t, "standby-applications", "")
	checks, switchover, _ := strings.Cut(steps[1], "tripodctl switchover")
	s.run(t, steps[0])
	// The preflight also needs the agents' first reports, for which StandbyReady does not wait.
	s.eventually(t, checks)
	awaitSwitchover := s.start(t, append([]string{"tripodctl switchover" + switchover}, steps[2:]...)...)
	s.run(t, "tripodctl user-certificate bob --out bob.kubeconfig --approve",
		"kubectl --context hub create clusterrolebinding bob --clusterrole tripod:approver --user bob")
	s.eventually(t, "tripodctl --kubeconfig bob.kubeconfig approve $(kubectl --context hub get recoveryruns -o jsonpath='{.items[0].metadata.name}')")
	contains(t, awaitSwitchover(), "Completed")
	s.run(t, "kubectl --context south-1 -n shop get configmap storefront")
}

func (s shell) reports(t *testing.T) {
	contains(t, s.eventually(t, manual.Commands(t, "audit", "")...), "hub-a")
	s.run(t, manual.Commands(t, "compliance", "The compliance table")...)
	contains(t, s.run(t, "cat compliance.csv"), "storefront")
	s.run(t, manual.Commands(t, "health", "Support bundle")...)
	contains(t, s.run(t, "tar -tf tripod-support-*.tar.gz"), "hub/status.yaml")
}

func (s shell) policies(t *testing.T) {
	s.write(t, "policy.yaml", manual.Manifests(t, "terminal", "Create a policy")[0])
	contains(t, s.run(t, manual.Commands(t, "terminal", "Create a policy")...), "bank created")

	s.write(t, "papers.yaml", "apiVersion: tripod.dev/v1alpha1\nkind: Application\nmetadata: {name: papers, namespace: files}\nspec: {datasets: [papers]}")
	s.run(t, "kubectl --context hub create namespace files", "kubectl --context hub apply -f papers.yaml")
	s.write(t, "policy.yaml", manual.Manifests(t, "backups", "Create a policy")[0])
	contains(t, s.run(t, manual.Commands(t, "backups", "Create a policy")...), "papers created")
}

func (s shell) console(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), timeout)
	defer stop()
	cmd := s.with("tripodctl console", "tripodctl console --no-browser 2>&1").command(ctx, t, manual.Commands(t, "console", "")...)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // The context kills the command.
	var url string
	for lines := bufio.NewScanner(out); url == "" && lines.Scan(); {
		url = regexp.MustCompile(`http://127\.0\.0\.1\S+`).FindString(lines.Text())
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	must(t, err)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("the console responds with %s", response.Status)
	}
}

func TestVolumesPage(t *testing.T) {
	s := newShell(t)
	hook, err := filepath.Abs("../../../failover/driver/hook/testdata/array.sh")
	must(t, err)
	s.write(t, "hooks.yaml", "hooks: {array: {namespaces: [test], command: ["+hook+", "+t.TempDir()+"]}}")
	s.run(t, manual.Commands(t, "volumes", "Test a hook")...)
}
