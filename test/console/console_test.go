// Package console tries the console at a real hub of one member: bin/tripod-hub and bin/tripodctl.
package console

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/directory"
	"tripod.dev/tripod/test/hubprocess"
)

var (
	withBrowser = flag.Bool("browser", false, "also play the tests in Chromium, as `make test-console` does")
	pictures    = flag.String("pictures", "", "`folder` for the pictures of the pages")
	programs    = cmp.Or(os.Getenv("TRIPOD_PROGRAMS"), "../../bin")
)

// hub has a directory whose people are each in the group of their name.
type hub struct {
	*hubprocess.Member
	people *directory.Directory
	admin  *rest.Config
	api    client.Client
}

// startHub calls prepare before the member starts.
func startHub(t *testing.T, prepare ...func(*hubprocess.Member)) *hub {
	t.Helper()
	h, dir := &hub{people: directory.New(t)}, t.TempDir()
	authentication := filepath.Join(dir, "authentication.yaml")
	err := os.WriteFile(authentication, h.people.Authentication("tripod"), 0o600)
	if err == nil {
		h.Member, err = hubprocess.Alone(dir, "authenticationConfigFile: "+authentication, "drivers: [register]", `dns: {listen: "127.0.0.1:0", zones: [example.test]}`)
	}
	if err != nil {
		t.Fatal(err)
	}
	h.Program = filepath.Join(programs, "tripod-hub")
	for _, f := range prepare {
		f(h.Member)
	}
	h.register()
	t.Cleanup(h.Stop)
	h.start(t)
	if h.api, err = client.New(h.admin, client.Options{}); err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"viewer", "auditor"} {
		h.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: %s}, roleRef: {kind: ClusterRole, name: "tripod:%[1]s"}, subjects: [{kind: Group, name: "oidc:%[1]s"}]}`, role)
	}
	return h
}

func (h *hub) page() string { return "https://" + h.Address + ":6443/console/" }

func (h *hub) register() {
	people := map[string][]string{"viewer": {"viewer"}, "team": {"team"}, "nobody": {}}
	h.people.Register(directory.Client{ID: "tripod", Redirects: []string{h.page()}, People: people, Life: 12 * time.Second})
}

func (h *hub) start(t *testing.T) {
	t.Helper()
	if err := h.Start(); err != nil {
		t.Fatalf("%v: `make programs` builds it", err)
	}
	hubprocess.Eventually(t, 2*time.Minute, "the hub is ready", func(ctx context.Context) (err error) {
		if h.admin, err = h.Ready(ctx); err != nil {
			return fmt.Errorf("%w; the hub's log ends:\n%s", err, h.Tail())
		}
		return nil
	})
}

func (h *hub) create(t *testing.T, manifest string, values ...any) {
	t.Helper()
	object := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(fmt.Appendf(nil, manifest, values...), &object.Object); err != nil {
		t.Error(err)
		return
	}
	busy := func(err error) bool {
		return apierrors.IsInternalError(err) || apierrors.IsTimeout(err) || apierrors.IsTooManyRequests(err)
	}
	err := retry.OnError(retry.DefaultBackoff, busy, func() error { return h.api.Create(t.Context(), object.DeepCopy()) })
	if client.IgnoreAlreadyExists(err) != nil {
		t.Error(err)
	}
}

// local starts `tripodctl console`. The first member that it is given refuses connections.
func (h *hub) local(t *testing.T) string {
	t.Helper()
	return browser.Address(t, exec.CommandContext(t.Context(), filepath.Join(programs, "tripodctl"), "console", "--no-browser",
		"--kubeconfig", filepath.Join(h.Data, "admin.kubeconfig"), "--hub", hubprocess.Loopback(2)+","+h.Address))
}

func (h *hub) get(ctx context.Context, address, token string) (string, error) {
	web, err := rest.HTTPClientFor(rest.AnonymousClientConfig(h.admin))
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := web.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(body)), err
}

func TestEachReadIsThePersonsOwn(t *testing.T) {
	h := startHub(t)
	token := func(name string) string {
		return h.people.Token(t, map[string]any{"iss": h.people.URL, "aud": "tripod", "sub": name, "groups": []string{name}, "exp": time.Now().Add(time.Hour).Unix()})
	}
	const members = "/apis/tripod.dev/v1alpha1/members"
	root := "https://" + h.Address + ":6443"
	local, key, _ := strings.Cut(h.local(t), "/console/#key=")
	for _, c := range []struct{ what, address, token, code, holds string }{
		{"the page needs no login", h.page(), "", "200", "console.js"},
		{"a viewer sees the members", root + members, token("viewer"), "200", `"leader":"hub-a"`},
		{"a stranger does not", root + members, token("nobody"), "403", "cannot list"},
		{"nor does anybody without a login", root + members, "", "40", ""},
		{"a viewer does not read the audit log", root + "/audit/events", token("viewer"), "403", "/audit/events"},
		{"an auditor finds the refusal there", root + "/audit/events?user=nobody&reads=true", token("auditor"), "200", `"code":403`},
		{"tripodctl passes over the dead member", local + "/console/", "", "200", "console.js"},
		{"its key stands for the kubeconfig", local + "/via/" + h.Address + ":6443" + members, key, "200", "hub-a"},
		{"under that name", root + "/audit/events?text=members&reads=true", token("auditor"), "200", `"username":"tripod:admin"`},
	} {
		hubprocess.Eventually(t, time.Minute, c.what, func(ctx context.Context) error {
			answer, err := h.get(ctx, c.address, c.token)
			if err == nil && (!strings.HasPrefix(answer, c.code) || !strings.Contains(answer, c.holds)) {
				err = fmt.Errorf("got %.300s, want %s with %s", answer, c.code, c.holds)
			}
			return err
		})
	}
}
