package memberagent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
)

// health serves /healthz, which is well while the process is, /readyz, which
// says what is missing, also while it is ready in part, and /metrics.
type health struct {
	listen string
	ready  func() error
	// lacking is what a ready agent does without; empty for nothing.
	lacking func() string
	gauges  *prometheus.Registry
}

func newHealth(listen string, ready func() error, lacking func() string, margins prometheus.Collector,
	sessions, tunnels, active func() float64, leaseSeconds func() float64) *health {
	registry := prometheus.NewRegistry()
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "tripod", Subsystem: "agent", Name: name, Help: help}, value)
	}
	registry.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), margins,
		gauge("sessions", "Number of hub members to which this agent has an open control connection.", sessions),
		gauge("tunnels", "Number of hub members to which this agent has an open tunnel, through which the hub reaches the cluster's Kubernetes API.", tunnels),
		gauge("active", "1 if this agent replica is the elected leader among the cluster's agent replicas, otherwise 0.", active),
		gauge("lease_remaining_seconds", "Seconds until the cluster's lease expires; "+
			"negative after it has expired.", leaseSeconds),
	)
	return &health{listen: listen, ready: ready, lacking: lacking, gauges: registry}
}

func (h *health) run(ctx context.Context) error {
	if h.listen == "" {
		<-ctx.Done()
		return ctx.Err()
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := h.ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		if lacking := h.lacking(); lacking != "" {
			_, _ = fmt.Fprintln(w, "ok, in part: "+lacking)
			return
		}
		_, _ = fmt.Fprintln(w, "ok")
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(prometheus.Gatherers{h.gauges, prometheus.GathererFunc(queueMetrics)}, promhttp.HandlerOpts{}))
	listener, err := net.Listen("tcp", h.listen)
	if err != nil {
		return fmt.Errorf("cannot serve the health and metrics endpoints (--listen-health): %w", err)
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("cannot serve the health and metrics endpoints (--listen-health): %w", err)
	}
	return ctx.Err()
}

// queueMetrics leaves out the rest of controller-runtime's registry, which has Go's metrics a second time.
func queueMetrics() ([]*dto.MetricFamily, error) {
	families, err := ctrlmetrics.Registry.Gather()
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return !strings.HasPrefix(f.GetName(), "workqueue_") }), err
}

func newLeaseMargins() prometheus.Histogram {
	return prometheus.NewHistogram(prometheus.HistogramOpts{
		Namespace: "tripod", Subsystem: "agent", Name: "lease_margin_seconds", Buckets: []float64{0, 1, 2, 3, 5, 10},
		Help: "Seconds left on the cluster's lease at each renewal. " +
			"The 0 bucket counts renewals that arrived after expiry.",
	})
}
