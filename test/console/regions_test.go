package console

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/internal/routeagent"
)

// TestRegionsInChromium sets up what hub/console/web/test/regions.test.ts needs.
func TestRegionsInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	f := &twoRegions{dir: t.TempDir()}
	f.hub = startHub(t, func(south *hubprocess.Member) { f.startNorth(t, south) })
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

func (f *twoRegions) startNorth(t *testing.T, south *hubprocess.Member) {
	t.Helper()
	text, err := os.ReadFile(south.Config)
	names, members := []string{"hub-b", "hub-c"}, "members:\n"
	for i, name := range names {
		base := filepath.Join(f.dir, name)
		f.north = append(f.north, &hubprocess.Member{Address: hubprocess.Loopback(3 + i), Config: base + ".yaml", Data: base, Log: base + ".log", Program: south.Program})
		members += fmt.Sprintf("- {name: %s, region: north, center: north-%d, address: %s}\n", name, i+1, f.north[i].Address)
	}
	config := strings.NewReplacer("members:\n", members, "region: r, center: c", "region: south, center: south-1").Replace(string(text))
	err = errors.Join(err, os.WriteFile(south.Config, []byte(config), 0o600))
	for i, m := range f.north {
		own := strings.NewReplacer("name: hub-a\n", "name: "+names[i]+"\n", south.Data, m.Data, "bootstrap: true\n", "").Replace(config)
		err = errors.Join(err, os.WriteFile(m.Config, []byte(own), 0o600), m.Start())
		t.Cleanup(m.Stop)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the log of the southern hub member ends:\n", south.Tail())
		}
	})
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
