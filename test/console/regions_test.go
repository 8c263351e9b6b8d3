package console

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/routeagent"
)

// TestRegionsInChromium sets up what hub/console/web/test/regions.test.ts needs.
func TestRegionsInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	f := &twoRegions{dir: t.TempDir()}
	f.hub = startHub(t, func(south *hubprocess.Member) { f.north = south.StartNorthernPeers(t)[1:] })
	for i := range 3 {
		f.cluster(t, i)
		f.agents = append(f.agents, routeagent.Start(t, fmt.Sprint("cluster-", i), f.Member, f.north[0], f.north[1]))
	}
	local := browser.Address(t, f.tripodctl(t, "console", "--no-browser", "--hub", f.north[0].Address+","+f.north[1].Address+","+f.Address))
	browser.Play(t, "../..", "regions", map[string]string{"local": local, "atMember": f.page(), "pictures": *pictures}, func(request string) string {
		switch request {
		case "register the keys":
			f.registerKeys(t)
		case "create an application":
			f.application(t, "default", 0, 3)
		case "stop the northern hub members":
			f.stopNorthernMembers(t)
		case "stop the northern agents":
			f.agents[0].Stop()
			f.agents[1].Stop()
		default:
			return f.run(t, strings.TrimPrefix(request, "tripodctl "))
		}
		return "done"
	})
}

// twoRegions is a hub whose first member is in the south, and whose majority is in the north.
type twoRegions struct {
	*hub
	north  []*hubprocess.Member
	agents []*routeagent.Agent
	// dir is the working directory of tripodctl, and holds the operators' keys.
	dir string
}

// stopNorthernMembers leaves listeners that never answer, because a machine without power does not refuse connections.
func (f *twoRegions) stopNorthernMembers(t *testing.T) {
	t.Helper()
	for _, m := range f.north {
		m.Kill()
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(m.Address, endpoint.APIPort))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
	}
}

func (f *twoRegions) registerKeys(t *testing.T) {
	t.Helper()
	f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: signer}, rules: [{apiGroups: [tripod.dev], resources: [members], verbs: [sign]}]}`)
	f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: signers}, roleRef: {kind: ClusterRole, name: signer}, subjects: [{kind: Group, name: signers}]}`)
	for _, name := range []string{"alice", "bob"} {
		f.run(t, fmt.Sprintf("user-certificate %s --group signers --out %[1]s.kubeconfig --approve", name))
		f.run(t, fmt.Sprintf("hub operator-key new %s.key", name))
		f.run(t, fmt.Sprintf("hub operator-key register %s.key --kubeconfig %[1]s.kubeconfig", name))
	}
}

func (f *twoRegions) tripodctl(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	binary, err := filepath.Abs(filepath.Join(programs, "tripodctl"))
	if err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), binary, append([]string{"--kubeconfig", filepath.Join(f.Data, "admin.kubeconfig")}, args...)...)
	command.Dir = f.dir
	return command
}

func (f *twoRegions) run(t *testing.T, args string) string {
	t.Helper()
	const stillRunning = 4 // the exit code after --timeout
	command := f.tripodctl(t, strings.Fields(args)...)
	output, err := command.CombinedOutput()
	if err != nil && command.ProcessState.ExitCode() != stillRunning {
		t.Errorf("tripodctl %s: %v\n%s", args, err, output)
	}
	return string(output)
}
