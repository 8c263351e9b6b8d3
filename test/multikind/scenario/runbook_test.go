package scenario

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// callee is the other side of a plan's hook, on the lab's bridge. It holds each call until the
// scenario gives the answer.
type callee struct {
	url      string
	answered chan struct{}
	status   int

	mu   sync.Mutex
	keys []string
}

func (f *Fleet) openCallee(t *testing.T) *callee {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(f.Lab.Centers()[0].Gateway.String(), "0"))
	noError(t, err)
	c := &callee{answered: make(chan struct{})}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: c, ReadHeaderTimeout: time.Minute,
		BaseContext: func(net.Listener) context.Context { return t.Context() }}}
	server.Start()
	t.Cleanup(server.Close)
	c.url = server.URL
	return c
}

func (c *callee) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	c.mu.Lock()
	c.keys = append(c.keys, r.Header.Get("Idempotency-Key"))
	c.mu.Unlock()
	select {
	case <-c.answered:
		w.WriteHeader(c.status)
	case <-r.Context().Done():
	}
}

// answer gives the calls that wait, and all later ones, a status. It is called once.
func (c *callee) answer(status int) *callee {
	c.status = status
	close(c.answered)
	return c
}

// hook is a plan's hook that calls the callee, in YAML.
func (c *callee) hook(at v1alpha1.HookPoint, then v1alpha1.HookFailure) string {
	return fmt.Sprintf("{name: callee, at: %s, http: {url: %q}, timeoutSeconds: 600, onFailure: %s}", at, c.url, then)
}

// calls returns the idempotency key of each call so far.
func (c *callee) calls() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.keys)
}

func (c *callee) awaitCalls(t *testing.T, f *Fleet, n int) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, fmt.Sprintf("the hook was called %d times", n), func(context.Context) (string, error) {
		if keys := c.calls(); len(keys) < n {
			return fmt.Sprintf("its calls are %q", keys), nil
		}
		return "", nil
	}))
}

// askedFor fails the test unless the calls asked for n effects.
func (c *callee) askedFor(t *testing.T, n int) {
	t.Helper()
	if keys := slices.Compact(c.calls()); len(keys) != n {
		t.Errorf("the hook was called with the keys %q, want %d of them", keys, n)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runbook makes a plan of the ledger that lasts as long as the test, and returns its name.
func (f *Fleet) runbook(t *testing.T, use string, hooks ...string) string {
	t.Helper()
	plan := must(t)(f.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: RecoveryPlan, metadata: {generateName: runbook-},
spec: {use: %s, applications: {names: [{namespace: pay, name: ledger}]}, hooks: [%s]}}`, use, strings.Join(hooks, ", ")))
	t.Cleanup(func() { drop(t, f, "hub", "recoveryplan/"+plan) })
	must(t)(f.atHub(t, "wait", "recoveryplan/"+plan, "--for", "jsonpath={.status.observedGeneration}=1"))
	return plan
}

// create makes the objects of a YAML text in the hub, and returns their names.
func (f *Fleet) create(t *testing.T, format string, values ...any) (string, error) {
	return f.Kubectl(t.Context(), strings.NewReader("---\n"+fmt.Sprintf(format, values...)), "--context", "hub", "create",
		"-f", "-", "-o", "jsonpath={.metadata.name}")
}

// atHub runs kubectl at the hub's member in the far region, which keeps its power.
func (f *Fleet) atHub(t *testing.T, arguments ...string) (string, error) {
	server := "https://" + net.JoinHostPort(f.address(remoteCenter), "6443")
	return f.Kubectl(t.Context(), nil, append([]string{"--context", "hub", "--server", server}, arguments...)...)
}

// onlyRunOf names the run of a whole plan, and fails the test unless there is just one.
func (f *Fleet) onlyRunOf(t *testing.T, plan string) string {
	t.Helper()
	api, err := f.API(f.others(remoteCenter)...)
	noError(t, err)
	var list v1alpha1.RecoveryRunList
	noError(t, api.List(t.Context(), &list))
	var names []string
	for _, r := range list.Items {
		if r.Spec.Plan == plan && r.Spec.ForPlan() {
			names = append(names, r.Name)
		}
	}
	if len(names) != 1 {
		t.Fatalf("plan %s has the runs %q, want one", plan, names)
	}
	return names[0]
}

// awaitRunIn returns the name of the ledger's run that comes to a phase which is not final.
func (f *Fleet) awaitRunIn(t *testing.T, phase v1alpha1.RunPhase) (run string) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, "a run of the ledger is "+string(phase), func(ctx context.Context) (string, error) {
		runs, err := f.runs(ctx)
		for run = range runs {
			if runs[run].Phase == phase {
				return "", nil
			}
		}
		return "none is", err
	}))
	return run
}

// endsFor waits for a run's final phase, and checks the reason.
func (f *Fleet) endsFor(t *testing.T, run string, phase v1alpha1.RunPhase, reason string) {
	t.Helper()
	f.comesTo(t, run, phase)
	r, err := f.recoveryRun(t.Context(), run)
	noError(t, err)
	f.tell(fmt.Sprintf("%s is %s %s: %s", run, phase, r.Status.Reason, r.Status.Message))
	if r.Status.Reason != reason {
		t.Errorf("%s has the reason %q, want %q", run, r.Status.Reason, reason)
	}
}

// awaitNotReady waits until the ledger is not Ready with all names in its reason or message, and
// checks that tripodctl says so.
func (f *Fleet) awaitNotReady(t *testing.T, names ...string) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, fmt.Sprintf("the ledger is not Ready: %q", names), func(ctx context.Context) (string, error) {
		api, err := f.API()
		if err != nil {
			return "", err
		}
		var app v1alpha1.Application
		if err := api.Get(ctx, client.ObjectKey{Namespace: ledger.Namespace, Name: "ledger"}, &app); err != nil {
			return "", err
		}
		ready := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionReady)
		if ready == nil || !namesAll(ready.Reason+" "+ready.Message, names) {
			return fmt.Sprintf("the condition is %+v", ready), nil
		}
		said, _ := f.prepare(ctx, "tripodctl", "apps").CombinedOutput() // the exit code is 2 while the ledger is down
		if !strings.Contains(string(said), application+" is not Ready: "+ready.Message) {
			return "tripodctl apps says: " + string(said), nil
		}
		f.tell(ready.Reason + ": " + ready.Message)
		return "", nil
	}))
}

// powerOff cuts the power of the primary's center under traffic.
func (b *Business) powerOff(t *testing.T, primary string) fault.Effect {
	t.Helper()
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	effect, err := b.fleet.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: primary})
	noError(t, err)
	return effect
}

// survives waits until clients write at the standby after a loss, brings the lost center
// back, and audits.
func (b *Business) survives(t *testing.T, loss fault.Effect, lost, standby string) {
	t.Helper()
	noError(t, b.awaitAfter(t.Context(), loss.Monotonic, time.Minute))
	b.fleet.awaitPrimary(t, standby)
	noError(t, b.Restore(t.Context(), Result{Lost: lost, Promoted: standby}))
	audit(t, b)
}
