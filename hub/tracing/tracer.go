// Package tracing sends traces of requests and of recovery runs over OTLP. Nothing of the hub
// waits for the receiver: spans of requests are dropped when it is away, and a run's trace is
// made from the run's journal, beside the engine.
package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

const (
	service = "tripod-hub"
	scope   = "tripod.dev/tripod/hub/tracing"
	// sendEvery is how often spans are sent, and runs are looked at.
	sendEvery = time.Second
	// lastSend is how long a member that stops waits for the receiver.
	lastSend = 2 * time.Second
)

// Member is the hub member that traces.
type Member struct {
	Name, Version string
	Registerer    prometheus.Registerer
	Log           *slog.Logger
}

// Tracer does nothing without Config.Endpoint.
type Tracer struct {
	// sender and provider are nil then.
	sender   *sender
	provider *sdktrace.TracerProvider
}

// New does not wait for the receiver. Run ends what it has started.
func New(ctx context.Context, config Config, member Member) (*Tracer, error) {
	if config.Endpoint == "" {
		return &Tracer{}, nil
	}
	sender, err := newSender(config, member)
	if err != nil {
		return nil, err
	}
	exporter, err := otlptrace.New(ctx, dropping{sender})
	if err != nil {
		return nil, fmt.Errorf("cannot open the exporter of traces: %w", err)
	}
	return &Tracer{sender: sender, provider: sdktrace.NewTracerProvider(
		sdktrace.WithBatcher(exporter, sdktrace.WithBatchTimeout(sendEvery)),
		sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(float64(config.RequestsPerMillion)/million))),
		sdktrace.WithResource(resource.NewSchemaless(
			attribute.String("service.name", service), attribute.String("service.instance.id", member.Name), attribute.String("service.version", member.Version))),
	)}, nil
}

// Run waits until ctx ends, and then sends what is left.
func (t *Tracer) Run(ctx context.Context) error {
	<-ctx.Done()
	if t.provider != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSend)
		defer cancel()
		_ = t.provider.Shutdown(last) // spans that the receiver does not take are lost, as ever
	}
	return nil
}
