package tracing

import (
	"context"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, goleak.IgnoreCurrent()) }

// receiver serves OTLP's gRPC service with TLS on loopback. Scenario S69 has the collector's own.
type receiver struct {
	collectorv1.UnimplementedTraceServiceServer
	mu       sync.Mutex
	refusing bool
	spans    []*tracev1.Span
}

func (r *receiver) Export(_ context.Context, batch *collectorv1.ExportTraceServiceRequest) (*collectorv1.ExportTraceServiceResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refusing {
		return nil, status.Error(codes.Unavailable, "not now")
	}
	for _, resource := range batch.GetResourceSpans() {
		for _, scope := range resource.GetScopeSpans() {
			r.spans = append(r.spans, scope.GetSpans()...)
		}
	}
	return &collectorv1.ExportTraceServiceResponse{}, nil
}

func (r *receiver) refuse(refusing bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusing = refusing
}

func (r *receiver) take() []*tracev1.Span {
	r.mu.Lock()
	defer r.mu.Unlock()
	spans := r.spans
	r.spans = nil
	return spans
}

func start(t *testing.T, perMillion int) (*Tracer, *receiver) {
	t.Helper()
	r, service := &receiver{}, grpc.NewServer()
	collectorv1.RegisterTraceServiceServer(service, r)
	server := httptest.NewUnstartedServer(service)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	tracer, err := New(t.Context(), Config{Endpoint: server.URL, CAFile: ca, RequestsPerMillion: perMillion},
		Member{Name: "hub-a", Registerer: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tracer.Run(t.Context()) })
	return tracer, r
}

func TestWhichRequestsAreTraced(t *testing.T) {
	const callers = "0af7651916cd43dd8448eb211c80319c"
	for name, test := range map[string]struct {
		perMillion    int
		person, flags string
		traced        bool
	}{
		"none by default":               {0, "alice", "", false},
		"all, if that is configured":    {million, "alice", "", true},
		"one that its caller traces":    {0, "alice", "01", true},
		"none that its caller does not": {million, "alice", "00", false},
		"none of a stranger":            {million, user.Anonymous, "01", false},
		"none of the hub itself":        {million, user.APIServerUser, "", false},
	} {
		tracer, received := start(t, test.perMillion)
		r := httptest.NewRequestWithContext(request.WithUser(t.Context(), &user.DefaultInfo{Name: test.person}), "GET",
			"/clusters/north-1/api/%ff?command=secret", nil)
		if test.flags != "" {
			r.Header.Set("Traceparent", "00-"+callers+"-b7ad6b7169203331-"+test.flags)
		}
		w := httptest.NewRecorder()
		tracer.Requests(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })).ServeHTTP(w, r)
		if err := tracer.provider.ForceFlush(t.Context()); err != nil {
			t.Fatal(err)
		}
		spans := received.take()
		if w.Code != http.StatusBadGateway || (len(spans) == 1) != test.traced {
			t.Fatalf("%s: answered %d, with spans %v", name, w.Code, spans)
		}
		for _, span := range spans {
			continued := hex.EncodeToString(span.GetTraceId()) == callers
			if span.GetName() != "GET /clusters" || span.GetStatus().GetCode() != tracev1.Status_STATUS_CODE_ERROR ||
				continued != (test.flags != "") || strings.Contains(span.String(), "secret") {
				t.Errorf("%s: %v", name, span)
			}
		}
	}
}

func TestTextThatIsLongOrNoUTF8FailsNoBatch(t *testing.T) {
	tracer, received := start(t, 0)
	span := &tracev1.Span{Name: "a\xff", Attributes: attributes("key", "a"+strings.Repeat("é", 4<<20))}
	if err := tracer.sender.UploadTraces(t.Context(), ofTheHub([]*tracev1.Span{span})); err != nil || len(received.take()) != 1 {
		t.Errorf("the span was not received: %v", err)
	}
}

const journals = `
- metadata: {name: city, uid: 11111111-2222-3333-4444-555555555555, creationTimestamp: "1970-01-01T00:00:09Z"}
  spec: {plan: city, action: Failover}
  status: {phase: Waves}
- metadata: {name: called, uid: called, creationTimestamp: "1970-01-01T00:00:09Z"}
  spec: {plan: called, action: Failover, parentUID: 11111111-2222-3333-4444-555555555555}
  status: {phase: Aborted, timeline: {finishedAt: "1970-01-01T00:00:30.000000Z"}}
- metadata: {name: ledger, uid: ledger, creationTimestamp: "1970-01-01T00:00:10Z"}
  spec: {application: {namespace: pay, name: ledger}, action: Switchover, parentUID: called}
  status:
    phase: Completed
    timeline: {lastHeard: "1970-01-01T00:00:05.000000Z", detectedAt: "1970-01-01T00:00:10.000000Z", finishedAt: "1970-01-01T00:00:20.000000Z"}
    steps:
    - {name: fence, state: Succeeded, startedAt: "1970-01-01T00:00:10.000000Z", finishedAt: "1970-01-01T00:00:12.000000Z"}
    - {name: promote, state: Succeeded, startedAt: "1970-01-01T00:00:12.000000Z", finishedAt: "1970-01-01T00:00:11.000000Z"}
    - {name: hook.tell, state: Failed, message: secret, startedAt: "1970-01-01T00:00:13.000000Z"}
- metadata: {name: long-ago, uid: long-ago}
  status: {phase: Completed, timeline: {finishedAt: "1970-01-01T00:00:01.000000Z"}}
`

func TestEveryLeaderSendsTheSameTraceOfARunUntilItIsTaken(t *testing.T) {
	var runs []*v1alpha1.RecoveryRun
	if err := yaml.UnmarshalStrict([]byte(journals), &runs); err != nil {
		t.Fatal(err)
	}
	since := time.Unix(2, 0)
	tracer, received := start(t, 0)
	received.refuse(true)
	sent := tracer.sendEnded(t.Context(), runs, since, nil)
	received.refuse(false)
	for range 2 {
		sent = tracer.sendEnded(t.Context(), runs, since, sent)
	}
	spans := received.take()
	var got []string
	for _, span := range spans {
		parent := "the plan's run"
		if i := slices.IndexFunc(spans, func(s *tracev1.Span) bool { return slices.Equal(s.GetSpanId(), span.GetParentSpanId()) }); i >= 0 {
			parent = spans[i].GetName()
		}
		got = append(got, fmt.Sprintf("%s in %s, %d to %d s, status %d", span.GetName(), parent, span.GetStartTimeUnixNano()/1e9,
			span.GetEndTimeUnixNano()/1e9, span.GetStatus().GetCode()))
		if hex.EncodeToString(span.GetTraceId()) != "11111111222233334444555555555555" || strings.Contains(span.String(), "secret") {
			t.Errorf("got %v", span)
		}
	}
	want := []string{
		"Failover in the plan's run, 9 to 30 s, status 2",
		"Switchover in Failover, 5 to 20 s, status 0",
		"detect in Switchover, 5 to 10 s, status 0",
		"fence in Switchover, 10 to 12 s, status 0",
		"promote in Switchover, 12 to 12 s, status 0",
		"hook.tell in Switchover, 13 to 20 s, status 2",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	successor, again := start(t, 0)
	successor.sendEnded(t.Context(), runs, since, nil)
	if diff := cmp.Diff(fmt.Sprint(spans), fmt.Sprint(again.take())); diff != "" {
		t.Errorf("another leader's spans differ:\n%s", diff)
	}
}

func TestValidate(t *testing.T) {
	for config, want := range map[Config]string{
		{}:                                  "<nil>",
		{Endpoint: "http://127.0.0.1:4317"}: "<nil>",
		{Endpoint: "127.0.0.1:4317"}:        "tracing.endpoint must be",
		{RequestsPerMillion: 1}:             "tracing.endpoint must be",
		{Endpoint: "https://otel.example.test:4318/v1/traces"}:       "without a path",
		{Endpoint: "http://127.0.0.1:4317", CAFile: "ca.pem"}:        "tracing.caFile",
		{Endpoint: "http://127.0.0.1:4317", RequestsPerMillion: 1e7}: "between 0 and 1000000",
	} {
		if err := config.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want %s", config, err, want)
		}
	}
}
