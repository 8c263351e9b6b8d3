package terminal

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	auditinternal "k8s.io/apiserver/pkg/apis/audit"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	kubelet "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/gateway"
	"tripod.dev/tripod/test/leaks"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leaks.IgnoreClosingHTTP) }

const (
	patience = 30 * time.Second
	thePod   = "/clusters/north/api/v1/namespaces/pay/pods/db-0"
)

var resolver = &request.RequestInfoFactory{APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api")}

// rig is two members with the real gateway, before a cluster with the kubelet's streaming server.
type rig struct {
	t       *testing.T
	api     client.Client
	cluster *httptest.Server
	members map[string]*Terminals
	doors   map[string]*httptest.Server

	policies              atomic.Pointer[[]v1alpha1.TerminalPolicy]
	noMajority, auditFull atomic.Bool

	mu      sync.Mutex
	audited []map[string]string
	// arrived are the requests that the cluster got.
	arrived []string
}

func policyOf(t *testing.T, spec string) []v1alpha1.TerminalPolicy {
	t.Helper()
	policy := v1alpha1.TerminalPolicy{ObjectMeta: metav1.ObjectMeta{Name: "bank"}}
	if err := yaml.UnmarshalStrict([]byte(spec), &policy.Spec); err != nil {
		t.Fatal(err)
	}
	return []v1alpha1.TerminalPolicy{policy}
}

// newRig has a policy with one rule for ann, which has these fields besides.
func newRig(t *testing.T, rule string) *rig {
	t.Parallel()
	r := &rig{t: t, members: map[string]*Terminals{}, doors: map[string]*httptest.Server{}}
	r.rule(rule)
	scheme := runtime.NewScheme()
	_ = v1alpha1.AddToScheme(scheme)
	r.api = fake.NewClientBuilder().WithScheme(scheme).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(ctx context.Context, api client.WithWatch, o client.Object, options ...client.CreateOption) error {
			if r.noMajority.Load() {
				return errors.New("no leader")
			}
			o.SetCreationTimestamp(metav1.Now())
			return api.Create(ctx, o, options...)
		},
		Get: func(ctx context.Context, api client.WithWatch, key client.ObjectKey, o client.Object, options ...client.GetOption) error {
			if r.noMajority.Load() {
				return errors.New("no leader")
			}
			return api.Get(ctx, key, o, options...)
		},
	}).Build()
	r.cluster = httptest.NewServer(http.HandlerFunc(r.serveCluster))
	t.Cleanup(r.cluster.Close)
	for _, name := range []string{"a", "b"} {
		r.start(name)
	}
	return r
}

func (r *rig) rule(fields string) {
	r.policies.Store(new(policyOf(r.t, "rules: [{name: dba, users: [ann], "+fields+"}]")))
}

func (r *rig) start(name string) {
	logger := slog.New(slog.DiscardHandler)
	terminals, err := New(Config{
		Member: name, API: r.api, Audit: r, Logger: logger, MaxBytes: 1 << 20,
		Policies: func(context.Context) ([]v1alpha1.TerminalPolicy, error) { return *r.policies.Load(), nil },
		Folder:   filepath.Join(r.t.TempDir(), "terminals"), Keys: identity.NewEncryptCheckTransformer(),
		Peer: func(member string, asked *http.Request) (*http.Response, error) {
			asked.URL.Scheme, asked.URL.Host = "http", r.doors[member].Listener.Addr().String()
			return r.doors[member].Client().Transport.RoundTrip(asked)
		},
	})
	routes, unrouted := gateway.New(gateway.Config{Dialer: r, Clusters: r, Fleet: http.NotFoundHandler(), Terminals: terminals.Guard, Logger: logger})
	if err = errors.Join(err, unrouted); err != nil {
		r.t.Fatal(err)
	}
	routed := routes.Handler(http.HandlerFunc(func(w http.ResponseWriter, asked *http.Request) { terminals.Serve(w, asked) }))
	r.members[name], r.doors[name] = terminals, httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, asked *http.Request) {
		info, _ := resolver.NewRequestInfo(asked)
		names := strings.Split(strings.TrimPrefix(asked.Header.Get("Authorization"), "Bearer "), ",")
		routed.ServeHTTP(w, asked.WithContext(request.WithUser(request.WithRequestInfo(asked.Context(), info), &user.DefaultInfo{Name: names[0], Groups: names[1:]})))
	}))
	r.t.Cleanup(func() {
		terminals.stop()
		r.doors[name].Close()
		routes.Close()
	})
}

// Dial implements gateway.Dialer.
func (r *rig) Dial(ctx context.Context, _ string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", r.cluster.Listener.Addr().String())
}

// Cluster implements gateway.Clusters.
func (r *rig) Cluster(string) (*v1alpha1.Cluster, bool) {
	return &v1alpha1.Cluster{Spec: v1alpha1.ClusterSpec{Admission: v1alpha1.AdmissionAccepted}}, true
}

// ProcessEvents implements audit.Sink.
func (r *rig) ProcessEvents(events ...*auditinternal.Event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.audited = append(r.audited, events[0].Annotations)
	return !r.auditFull.Load()
}

func (r *rig) arrivals() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.arrived...)
}

func (r *rig) serveCluster(w http.ResponseWriter, asked *http.Request) {
	body, _ := io.ReadAll(asked.Body)
	r.mu.Lock()
	r.arrived = append(r.arrived, fmt.Sprint(asked.Header.Get("Impersonate-User"), " ", asked.URL.RequestURI(), " ", string(body)))
	r.mu.Unlock()
	query := asked.URL.Query()
	options := &kubelet.Options{Stdin: query.Has("stdin"), Stdout: true, Stderr: query.Has("stderr"), TTY: query.Has("tty")}
	switch {
	case query.Get("container") == "old" && asked.Method == http.MethodGet:
		http.Error(w, "no WebSocket", http.StatusBadRequest)
	case strings.HasSuffix(asked.URL.Path, "/exec"), strings.HasSuffix(asked.URL.Path, "/attach"):
		kubelet.ServeExec(w, asked, program{}, "", "", "", query["command"], options, time.Minute, patience, kubelet.SupportedStreamingProtocols)
	}
}

// program prints its arguments, and then obeys lines: "say TEXT", "flood" and "exit". It echoes nothing.
type program struct{}

func (program) ExecInContainer(_ context.Context, _, _, _ string, command []string, in io.Reader, out, errs io.WriteCloser,
	tty bool, sizes <-chan kubelet.TerminalSize, _ time.Duration) error {
	if tty {
		<-sizes
	}
	fmt.Fprintln(out, "ran", command)
	if errs != nil {
		fmt.Fprintln(errs, "a complaint")
	}
	if in == nil {
		return nil
	}
	for lines := bufio.NewScanner(in); lines.Scan() && lines.Text() != "exit"; {
		if text, says := strings.CutPrefix(lines.Text(), "say "); says {
			fmt.Fprintln(out, text)
		}
		for i := 0; lines.Text() == "flood" && i < 1000; i++ {
			fmt.Fprintf(out, "%999d\n", i)
		}
	}
	return nil
}

// person is at a terminal, with client-go's executor as kubectl has it.
type person struct {
	rig   *rig
	typed *io.PipeWriter
	ended chan error
	sized atomic.Bool

	mu     sync.Mutex
	screen bytes.Buffer
}

func (p *person) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.screen.Write(text)
}

func (p *person) shown() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.screen.String()
}

// Next implements remotecommand.TerminalSizeQueue.
func (p *person) Next() *remotecommand.TerminalSize {
	if p.sized.Swap(true) {
		return nil
	}
	return &remotecommand.TerminalSize{Width: 120, Height: 40}
}

var protocols = []string{"WebSocket", "SPDY"}

// open is ann at member a. what is a subresource with its query.
func (r *rig) open(protocol, what string) *person {
	config := &rest.Config{Host: r.doors["a"].URL, BearerToken: "ann"}
	at, _ := url.Parse(config.Host + thePod + "/" + what + "&stdout=true")
	executor, err := remotecommand.NewSPDYExecutor(config, http.MethodPost, at)
	if protocol == "WebSocket" {
		executor, err = remotecommand.NewWebSocketExecutorForProtocols(config, http.MethodGet, at.String(), "v4.channel.k8s.io")
	}
	if err != nil {
		r.t.Fatal(err)
	}
	input, typed := io.Pipe()
	p := &person{rig: r, typed: typed, ended: make(chan error, 1)}
	options := remotecommand.StreamOptions{Stdout: p, Tty: at.Query().Has("tty")}
	if at.Query().Has("stdin") {
		options.Stdin = input
	}
	if at.Query().Has("stderr") {
		options.Stderr = p
	}
	if options.Tty {
		options.TerminalSizeQueue = p
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	r.t.Cleanup(func() { cancel(); typed.Close() })
	go func() { p.ended <- executor.StreamWithContext(ctx, options) }()
	return p
}

func (p *person) types(line string) { fmt.Fprintln(p.typed, line) }

func (p *person) sees(text string) {
	p.rig.t.Helper()
	p.rig.eventually("ann sees "+text, func() bool { return strings.Contains(p.shown(), text) })
}

// ends wants an error with a text, or none for the empty text.
func (p *person) ends(with string) {
	p.rig.t.Helper()
	if err := <-p.ended; (err == nil) != (with == "") || !strings.Contains(fmt.Sprint(err), with) {
		p.rig.t.Fatalf("the terminal ends with %v, want %q", err, with)
	}
}

func (r *rig) eventually(what string, holds func() bool) {
	r.t.Helper()
	if wait.PollUntilContextTimeout(r.t.Context(), 5*time.Millisecond, patience, true, func(context.Context) (bool, error) { return holds(), nil }) != nil {
		r.t.Fatalf("not in time: %s", what)
	}
}

// session waits for one in a phase, that member a does not serve any more unless it is Running.
func (r *rig) session(phase v1alpha1.TerminalPhase) (found v1alpha1.TerminalSession) {
	r.t.Helper()
	r.eventually("a session is "+string(phase), func() bool {
		sessions, _ := r.members["a"].list(r.t.Context())
		for _, found = range sessions {
			if found.Status.Phase == phase && r.members["a"].serves(found.Name) == (phase == v1alpha1.TerminalRunning) {
				return true
			}
		}
		return false
	})
	return found
}

// ask sends a request to member b; who is a name and its groups.
func (r *rig) ask(who, method, path, body string, header ...string) *http.Response {
	r.t.Helper()
	asked, _ := http.NewRequestWithContext(r.t.Context(), method, r.doors["b"].URL+path, strings.NewReader(body))
	asked.Header.Set("Authorization", "Bearer "+who)
	for i := 0; i < len(header); i += 2 {
		asked.Header.Set(header[i], header[i+1])
	}
	response, err := r.doors["b"].Client().Do(asked)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { response.Body.Close() })
	return response
}

func about(session v1alpha1.TerminalSession, subresource string) string {
	return "/apis/tripod.dev/v1alpha1/terminalsessions/" + session.Name + "/" + subresource
}

func (r *rig) wants(response *http.Response, code int, says string) string {
	r.t.Helper()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != code || !strings.Contains(string(text), says) {
		r.t.Fatalf("%s: %d %s (%v), want %d with %q", response.Request.URL.Path, response.StatusCode, text, err, code, says)
	}
	return string(text)
}
