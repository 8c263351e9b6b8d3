package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/machine"
)

// askingPlan has a run wait for a person.
const askingPlan = `apiVersion: tripod.dev/v1alpha1
kind: RecoveryPlan
metadata: {name: watched}
spec:
  applications: {names: [{namespace: pay, name: ledger}]}
  hooks:
  - {name: ask, at: BeforePlan, drills: Also, ask: {text: "May the drill begin?"}}
`

func TestS69OthersToolsWatchADisaster(t *testing.T) {
	f, ctx := fleet(t), t.Context()
	for _, c := range f.Lab.Centers() {
		noError(t, f.Lab.Start(ctx, c.Name,
			machine.Process{Name: "otlpreceiver", Argv: []string{machine.BinDir + "/otlpreceiver", "127.0.0.1:4317", machine.HostDir + "/spans.json"}}))
	}
	f.configureHub(t, "tracing: {endpoint: 'http://127.0.0.1:4317'}\n")
	noError(t, f.AwaitApplication(ctx, 3*time.Minute))
	w := f.startPrometheus(t)
	noError(t, f.await(ctx, time.Minute, "Prometheus has the whole hub", w.holds(`count(up == 1) == 3 and on () tripod_dataset_copy{role="Primary"}`)))
	if alarms := w.ever(`ALERTS{alertstate="firing"}`); len(alarms) > 0 {
		t.Errorf("alerts fire in a fleet that is well: %v", alarms)
	}
	f.traceRequest(t)
	f.traceDrillAcrossLeaders(t, w)
	t.Run("a backup becomes good", func(t *testing.T) {
		p, began := deployPapers(t, f), time.Now()
		noError(t, p.Protect(ctx, remoteCenter, papersHome))
		p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
		noError(t, f.await(ctx, time.Minute, "Prometheus has the backup", w.holds(`tripod_backup_age_seconds < tripod_backup_max_age_seconds`)))
	})

	b := business(t, f)
	loss, err := b.LosePrimary(ctx, true)
	noError(t, err)
	noError(t, f.await(ctx, time.Minute, "the loss is alarmed", w.holds(fmt.Sprintf(
		`ALERTS{alertname="TripodClusterLost", alertstate="firing", cluster=%q} and on () ALERTS{alertname="TripodHubMemberDown"}`, loss.Lost))))
	noError(t, f.await(ctx, time.Minute, "Prometheus has the failover", w.holds(fmt.Sprintf(
		`tripod_application_active{cluster=%q} and on () tripod_application_last_rto_seconds > 0 and on () tripod_preflight_result == 2`, loss.Promoted))))
	f.awaitTraceOf(t, loss.Run, "Failover", "detect", "fence", "promote", "route", "verify")
	w.checkDashboards()
	w.checkRules()
	noError(t, b.Restore(ctx, loss))
	audit(t, b)
}

// traceRequest asks a cluster through gateway and tunnel, as a caller that traces.
func (f *Fleet) traceRequest(t *testing.T) {
	config, err := f.Lab.RESTConfig("hub")
	noError(t, err)
	client, err := rest.HTTPClientFor(config)
	noError(t, err)
	trace := fmt.Sprintf("%032x", time.Now().UnixNano())
	nodes, watch := "/clusters/"+f.Lab.Centers()[1].Name+"/api/v1/nodes", "?watch=true&timeoutSeconds=1"
	for _, path := range []string{nodes, nodes + watch, "/api/v1/namespaces", "/api/v1/namespaces" + watch} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, config.Host+path, nil)
		noError(t, err)
		request.Header.Set("Traceparent", "00-"+trace+"-b7ad6b7169203331-01")
		response, err := client.Do(request)
		noError(t, err)
		if noError(t, response.Body.Close()); response.StatusCode != http.StatusOK {
			t.Fatalf("%s is answered with %s", path, response.Status)
		}
	}
	spans := f.awaitSpans(t, trace, "GET /clusters", "tunnel", "GET /")
	for _, s := range spans {
		below := slices.ContainsFunc(spans, func(p span) bool { return p.SpanID == s.ParentSpanID && p.Name == "GET /clusters" })
		if s.Name == "tunnel" && !below || s.Name == "GET /clusters" && s.ParentSpanID != "b7ad6b7169203331" {
			t.Errorf("%+v is not on the way from the caller to the tunnel", s)
		}
	}
}

// traceDrillAcrossLeaders changes the leader while a plan's run waits for a person.
func (f *Fleet) traceDrillAcrossLeaders(t *testing.T, w *watcher) {
	ctx := t.Context()
	must(t)(f.Kubectl(ctx, strings.NewReader(askingPlan), "--context", "hub", "apply", "-f", "-"))
	t.Cleanup(func() {
		_, _ = f.Kubectl(context.WithoutCancel(ctx), nil, "--context", "hub", "delete", "recoveryplan", "watched")
	})
	d, err := f.Dataset(ctx)
	noError(t, err)
	run := f.order(t, "drill", "--plan", "watched", "--in", standbyOf(d))
	noError(t, f.await(ctx, time.Minute, "the wait is alarmed", w.holds(fmt.Sprintf(`ALERTS{alertname="TripodRunWaitsForPerson", run=%q}`, run))))
	f.anotherLeader(t, "")
	must(t)(f.Tripodctl(ctx, "approve", run, "hook.ask", "--kubeconfig", f.people(t, "ann")[0]))
	f.awaitTraceOf(t, run, "Drill", "hook.ask", "drill", "clean")
}

// span is as OTLP's JSON has it.
type span struct{ TraceID, SpanID, ParentSpanID, Name string }

// awaitSpans returns the spans of a trace that the receivers have, each once, when they have these names.
func (f *Fleet) awaitSpans(t *testing.T, trace string, names ...string) (spans []span) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, "the receivers have trace "+trace, func(context.Context) (string, error) {
		for _, c := range f.Lab.Centers() {
			for _, s := range readSpans(filepath.Join(f.Lab.Folder(c.Name), "lib", "spans.json")) {
				if s.TraceID == trace && !slices.Contains(spans, s) {
					spans = append(spans, s)
				}
			}
		}
		for _, name := range names {
			if !slices.ContainsFunc(spans, func(s span) bool { return s.Name == name }) {
				return fmt.Sprintf("%s is not among %v", name, spans), nil
			}
		}
		return "", nil
	}))
	t.Logf("trace %s: %v", trace, spans)
	return spans
}

// readSpans leaves out a line that is being written.
func readSpans(path string) (spans []span) {
	text, _ := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		var batch struct {
			ResourceSpans []struct{ ScopeSpans []struct{ Spans []span } }
		}
		_ = json.Unmarshal([]byte(line), &batch)
		for _, resource := range batch.ResourceSpans {
			for _, scope := range resource.ScopeSpans {
				spans = append(spans, scope.Spans...)
			}
		}
	}
	return spans
}

// awaitTraceOf wants one tree, with a span for each step of a run that is completed.
func (f *Fleet) awaitTraceOf(t *testing.T, name string, spanNames ...string) {
	t.Helper()
	var run *v1alpha1.RecoveryRun
	noError(t, f.await(t.Context(), 3*time.Minute, "run "+name+" is completed", func(ctx context.Context) (missing string, err error) {
		if run, err = f.recoveryRun(ctx, name); err == nil && run.Status.Phase != v1alpha1.RunCompleted {
			missing = fmt.Sprintf("it is %s: %s", run.Status.Phase, run.Status.Message)
		}
		return missing, err
	}))
	for _, step := range run.Status.Steps {
		spanNames = append(spanNames, step.Name)
	}
	spans := f.awaitSpans(t, strings.ReplaceAll(string(run.UID), "-", ""), spanNames...)
	roots := slices.DeleteFunc(slices.Clone(spans), func(s span) bool {
		return slices.ContainsFunc(spans, func(parent span) bool { return parent.SpanID == s.ParentSpanID })
	})
	if len(roots) != 1 || roots[0].ParentSpanID != "" {
		t.Errorf("the trace of run %s has the roots %v", name, roots)
	}
}
