// Package hubtest runs tripodctl's list, traffic and cells commands against a real hub.
package hubtest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/hubprocess"
)

func TestMain(m *testing.M) {
	hubprocess.Be(hub.LoadConfig, hub.New, slog.LevelWarn)
	os.Exit(m.Run())
}

// startHub starts a hub member, and points tripodctl to it.
func startHub(t *testing.T, member *hubprocess.Member) {
	t.Helper()
	must(t, member.Start())
	t.Cleanup(member.Stop)
	hubprocess.Eventually(t, 3*time.Minute, "the hub is ready", func(ctx context.Context) error {
		_, err := member.Ready(ctx)
		return err
	})
	t.Setenv("KUBECONFIG", filepath.Join(member.Data, "admin.kubeconfig"))
	t.Setenv("TRIPOD_HUB", member.Address)
}

func TestListCommands(t *testing.T) {
	member, err := hubprocess.Alone(t.TempDir())
	must(t, err)
	startHub(t, member)
	createSession(t, "first")
	t.Run("output formats", testFormats)
	t.Run("a watch starts after the existing objects", testWatchEvents)
	t.Run("lists of objects are printed again", testWatchObjects)
	t.Run("lists of hub members are printed again", testWatchMembers)
}

func testFormats(t *testing.T) {
	for command, want := range map[string]struct{ name, path, jsonStart string }{
		"list terminalsessions": {"first", "{.items[*].metadata.name}", `\{`},
		"terminal list":         {"first", "{.items[*].metadata.name}", `\[`},
		"hub status":            {"hub-a", "{.members[*].name}", `\{`},
		"hub members":           {"hub-a", "{.items[*].name}", `\[`},
	} {
		for format, pattern := range map[string]string{
			"table": `(?m)^(NAME|MEMBER) .*\n%s `, "wide": `(?m)^(NAME|MEMBER) .*\n%s `, "yaml": ` name: %s\n`,
			"json": `(?s)^` + want.jsonStart + `.*"name": "%s"`, "jsonpath=" + want.path: `^%s$`,
		} {
			var out buffer
			must(t, tripodctl(t.Context(), &out, command+" -o "+format))
			must(t, out.match(fmt.Sprintf(pattern, want.name)))
		}
		if err := tripodctl(t.Context(), new(buffer), command+" -o xml"); err == nil || !strings.Contains(err.Error(), "unknown output format") {
			t.Errorf("%s -o xml: %v", command, err)
		}
	}
}

func testWatchEvents(t *testing.T) {
	events, err := new(hubconn.Connection).Watch(t.Context(), &v1alpha1.TerminalSessionList{})
	must(t, err)
	defer events.Stop()
	createSession(t, "second")
	event := <-events.ResultChan()
	if o, ok := event.Object.(client.Object); !ok || event.Type != watch.Added || o.GetName() != "second" {
		t.Errorf("the first event is %+v", event)
	}
}

func testWatchObjects(t *testing.T) {
	table, list := startWatch(t, "terminal list", "first"), startWatch(t, "list terminalsessions -o yaml", "first")
	clusters := startWatch(t, "list clusters -o json", "items")
	for _, name := range []string{"third", "fourth"} {
		createSession(t, name)
		table.await(t, `(?s)first.*\n\nNAME.*`+name)
		list.await(t, `(?s)first.*\n---\n.*name: `+name)
	}
	if clusters.match(`(?s)items.*items`) == nil {
		t.Error("a write to another kind printed the unchanged list of clusters again")
	}
}

func testWatchMembers(t *testing.T) {
	status, members := startWatch(t, "hub status", "hub-a"), startWatch(t, "hub members -o jsonpath={.items[*].name}", "hub-a")
	must(t, tripodctl(t.Context(), new(buffer), "hub add hub-b --region r --center c --address "+hubprocess.Loopback(2)))
	status.await(t, `hub-b .* unreachable`)
	members.await(t, `^hub-a\nhub-a hub-b$`)
}

func createSession(t *testing.T, name string) {
	t.Helper()
	api, err := new(hubconn.Connection).Client()
	must(t, err)
	must(t, api.Create(t.Context(), &v1alpha1.TerminalSession{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: v1alpha1.TerminalSessionSpec{User: "alice", Cluster: "north-1", Way: v1alpha1.WayExec, Policy: "p", Rule: "r",
			MaxDuration: metav1.Duration{Duration: time.Hour}, Approval: &v1alpha1.TerminalApproval{ValidFor: &metav1.Duration{Duration: time.Hour}}},
		Status: v1alpha1.TerminalSessionStatus{Phase: v1alpha1.TerminalPending},
	}))
}

func tripodctl(ctx context.Context, out *buffer, line string) error {
	c := cli.NewCommand("dev")
	c.SetOut(out)
	c.SetArgs(strings.Fields(line))
	if err := c.ExecuteContext(ctx); err != nil {
		return fmt.Errorf("tripodctl %s: %w", line, err)
	}
	return nil
}

// startWatch runs a command with --watch until the test ends. It returns when the output matches the pattern.
func startWatch(t *testing.T, line, pattern string) *buffer {
	t.Helper()
	out, done := new(buffer), make(chan error, 1)
	go func() { done <- tripodctl(t.Context(), out, line+" --watch") }()
	t.Cleanup(func() { must(t, <-done) })
	out.await(t, pattern)
	return out
}

// buffer holds a command's output and is safe for concurrent use.
type buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *buffer) match(pattern string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !regexp.MustCompile(pattern).MatchString(b.text.String()) {
		return fmt.Errorf("the output does not match %q:\n%s", pattern, b.text.String())
	}
	return nil
}

func (b *buffer) await(t *testing.T, pattern string) {
	t.Helper()
	hubprocess.Eventually(t, time.Minute, "the list is printed", func(context.Context) error { return b.match(pattern) })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
