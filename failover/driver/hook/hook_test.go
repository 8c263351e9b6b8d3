package hook

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/drivertest"
	"tripod.dev/tripod/failover/driver/socket"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func file(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// array is testdata/array.sh with a folder of its own.
func array(t *testing.T) (_ Declared, folder string) {
	folder = t.TempDir()
	return Declared{Command: []string{must(filepath.Abs("testdata/array.sh")), folder}}, folder
}

func overHTTP(t *testing.T, command Declared) Declared {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer open" {
			http.Error(w, "no token", http.StatusUnauthorized)
			return
		}
		answer, err := command.run(r.Context(), path.Base(r.URL.Path), must(io.ReadAll(r.Body)))
		for number, code := range finalStatus {
			if status.Code(err) == code {
				w.WriteHeader(number)
			}
		}
		_, _ = w.Write(answer)
	}))
	t.Cleanup(server.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return Declared{URL: server.URL + "/tripod/", CAFile: file(t, string(authority)), TokenFile: file(t, "open\r\n")}
}

func overSocket(t *testing.T, command Declared) Declared {
	name, server := filepath.Join(t.TempDir(), "s"), grpc.NewServer()
	inner := must(command.Open("array"))
	if err := inner.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	socket.Register(server, inner)
	listener := must(net.Listen("unix", name))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return Declared{Socket: name}
}

func TestAHookConformsByEachWay(t *testing.T) {
	for name, wrap := range map[string]func(*testing.T, Declared) Declared{
		"command": func(_ *testing.T, d Declared) Declared { return d }, "HTTP": overHTTP, "gRPC": overSocket,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command, _ := array(t)
			hook := must(wrap(t, command).Open("array"))
			defer hook.Close()
			drivertest.Run(t.Context(), t,
				drivertest.Rig{Driver: hook, Name: "array", Dataset: driver.Dataset{Namespace: "shop", Name: "one", Cluster: "a"}, Lapse: func() {}})
		})
	}
}

func TestTheDriverAroundAHook(t *testing.T) {
	command, folder := array(t)
	agent := catalog.Agent{Namespace: "default", RESTConfig: kubeapi.Start(t), Settings: map[string]string{
		"file": file(t, fmt.Sprintf("hooks:\n  array: {namespaces: [shop], command: [%s]}\n", strings.Join(command.Command, ", "))),
	}}
	d := must(newDriver(agent))
	call := func(namespace, hook string, epoch int64) driver.Call {
		return driver.Call{Incarnation: 1, Epoch: epoch, Primary: "a",
			Dataset: driver.Dataset{Namespace: namespace, Name: "one", Cluster: "a", Parameters: map[string]string{"hook": hook}}}
	}
	calls := func() string { content, _ := os.ReadFile(filepath.Join(folder, "calls")); return string(content) }
	for _, c := range []driver.Call{call("other", "array", 9), call("shop", command.Command[0], 9), call("shop", "", 9)} {
		_, err := d.Promote(t.Context(), c)
		if o := d.Observe(t.Context(), c.Dataset); !errors.Is(err, driver.ErrRefused) || o.State != driver.StateUnknown || calls() != "" {
			t.Fatalf("%+v, which is not declared, met %v and made the calls %q", c.Dataset, err, calls())
		}
	}
	drivertest.Run(t.Context(), t, drivertest.Rig{Driver: d, Name: Name, Dataset: call("shop", "array", 0).Dataset, Lapse: func() {}})
	t.Run("an older call does not reach the hook, after a restart of the agent", func(t *testing.T) {
		before := calls()
		if _, err := must(newDriver(agent)).Promote(t.Context(), call("shop", "array", 2)); !errors.Is(err, driver.ErrOlder) || calls() != before {
			t.Errorf("it met %v", err)
		}
	})
	t.Run("a fence that does nothing is not believed", func(t *testing.T) {
		if err := os.WriteFile(filepath.Join(folder, "lies"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Fence(t.Context(), call("shop", "array", 4)); err == nil || errors.Is(err, driver.ErrRefused) ||
			!strings.Contains(err.Error(), "contradicts that: role Primary") {
			t.Errorf("it met %v", err)
		}
	})
}

func TestAFileOfHooksThatCannotWorkIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{namespaces: [a]}`:                                   "one of url, socket and command",
		`{namespaces: [a], socket: /s, command: [/c]}`:        "one of url, socket and command",
		`{command: [/c]}`:                                     "set namespaces",
		`{namespaces: [a], command: [sh]}`:                    "must be absolute",
		`{namespaces: [a], url: "http://array.example"}`:      "must be https",
		`{namespaces: [a], url: "https://u:p@array.example"}`: "without a password",
		`{namespaces: [a], socket: /s, tokenFile: /t}`:        "only together with url",
		`{namespaces: [a], comand: [/c]}`:                     "comand",
	} {
		if _, err := Load(file(t, "hooks:\n  array: "+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	if hooks, err := Load(file(t, "\ufeffhooks:\r\n  array: {namespaces: ['*'], url: 'http://127.0.0.1:1'}\r\n")); err != nil || !hooks["array"].serves("any") {
		t.Errorf("a file from Windows: %v", err)
	}
}

func TestAnAnswerThatIsNoneIsAskedAgain(t *testing.T) {
	for script, want := range map[string]string{
		`echo done`:                           "is not a valid",
		`true`:                                "is not a valid",
		`head -c 2000000 /dev/zero`:           "longer than",
		`echo "no route" >&2; exit 1`:         "exit status 1: no route",
		`echo "$HOME$KUBECONFIG" >&2; exit 1`: "exit status 1: \x00",
	} {
		err := must(Declared{Command: []string{"/bin/sh", "-c", script}}.Open("array")).Check(t.Context())
		if err == nil || errors.Is(err, driver.ErrRefused) || !strings.Contains(err.Error()+"\x00", want) {
			t.Errorf("%s: %v, want %q", script, err, want)
		}
	}
}

func TestARedirectIsNotFollowed(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/elsewhere" {
			t.Error("it was followed")
		}
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	}))
	defer server.Close()
	if err := must(Declared{URL: server.URL}.Open("array")).Check(t.Context()); err == nil || !strings.Contains(err.Error(), "307") {
		t.Error(err)
	}
}

func TestACallThatIsGivenUpEndsWhatItsCommandHasStarted(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(Declared{Command: []string{"/bin/sh", "-c", "mkfifo " + pipe}}.run(t.Context(), "", nil))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		_, err := Declared{Command: []string{"/bin/sh", "-c", "sleep 60 >" + pipe + " & wait"}}.run(ctx, "", nil)
		ended <- err
	}()
	child := must(os.Open(pipe)) // returns when the child has opened the other end
	defer child.Close()
	cancel()
	<-ended
	_ = child.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.ReadAll(child); err != nil {
		t.Errorf("the child runs on: %v", err)
	}
}
