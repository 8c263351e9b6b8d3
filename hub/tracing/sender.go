package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	sendTimeout = 5 * time.Second
	// longestText keeps a batch of spans below the 4 MiB that receivers take.
	longestText = 1024
)

// sender is the connection to the receiver. It tries a batch once.
type sender struct {
	otlptrace.Client
	log     *slog.Logger
	batches *prometheus.CounterVec
	failing atomic.Bool
}

func newSender(config Config, member Member) (*sender, error) {
	u, err := config.url()
	if err != nil {
		return nil, err
	}
	credentials, err := config.credentials(u.Scheme)
	if err != nil {
		return nil, err
	}
	pauses := backoff.DefaultConfig
	pauses.MaxDelay = sendTimeout
	s := &sender{
		Client: otlptracegrpc.NewClient(
			otlptracegrpc.WithEndpoint(u.Host), otlptracegrpc.WithTLSCredentials(credentials), otlptracegrpc.WithTimeout(sendTimeout),
			otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{Enabled: false}),
			otlptracegrpc.WithDialOption(grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: sendTimeout})),
		),
		log: member.Log,
		batches: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "tripod_trace_batches_total", Help: "Number of span batches that this hub member exported to the trace collector, " +
				"by result (sent or failed).",
		}, []string{"result"}),
	}
	if err := member.Registerer.Register(s.batches); err != nil {
		return nil, fmt.Errorf("cannot register the metrics of tracing: %w", err)
	}
	return s, nil
}

// UploadTraces implements otlptrace.Client.
func (s *sender) UploadTraces(ctx context.Context, batch []*tracev1.ResourceSpans) error {
	for _, resource := range batch {
		for _, scope := range resource.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				tidy(span)
			}
		}
	}
	err := s.Client.UploadTraces(ctx, batch)
	result := "sent"
	if err != nil {
		result = "failed"
	}
	s.batches.WithLabelValues(result).Inc()
	if !s.failing.Swap(err != nil) && err != nil {
		s.log.Warn("cannot export traces to the collector configured in tracing.endpoint", "error", err)
	}
	return err
}

// tidy shortens a span's texts and makes them UTF-8: one caller's odd path would fail the whole batch.
func tidy(span *tracev1.Span) {
	text := func(s *string) { *s = strings.ToValidUTF8((*s)[:min(len(*s), longestText)], "\uFFFD") }
	attributes := func(list []*commonv1.KeyValue) {
		for _, a := range list {
			if value, ok := a.GetValue().GetValue().(*commonv1.AnyValue_StringValue); ok {
				text(&value.StringValue)
			}
		}
	}
	text(&span.Name)
	text(&span.TraceState)
	attributes(span.GetAttributes())
	for _, event := range span.GetEvents() {
		text(&event.Name)
		attributes(event.GetAttributes())
	}
	if span.Status != nil {
		text(&span.Status.Message)
	}
}

// dropping is for the SDK, which would print each failure that the sender has told already.
type dropping struct{ *sender }

// UploadTraces implements otlptrace.Client.
func (d dropping) UploadTraces(ctx context.Context, batch []*tracev1.ResourceSpans) error {
	_ = d.sender.UploadTraces(ctx, batch)
	return nil
}
