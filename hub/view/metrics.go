package view

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	differences, cacheFailures prometheus.Counter
	pastBytes, cacheBytes      prometheus.Gauge
}

func newMetrics() metrics {
	named := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "tripod", Subsystem: "view", Name: name, Help: help}
	}
	return metrics{
		differences: prometheus.NewCounter(prometheus.CounterOpts(
			named("differences_total", "Resynchronizations of the hub's cache of a cluster's objects after a checksum mismatch with the agent."))),
		cacheFailures: prometheus.NewCounter(prometheus.CounterOpts(
			named("cache_failures_total", "Number of failures to read or write a file in the hub's disk cache of cluster objects."))),
		pastBytes: prometheus.NewGauge(prometheus.GaugeOpts(named("history_bytes",
			"Bytes of memory that hold earlier versions of cluster objects, for queries about a past time."))),
		cacheBytes: prometheus.NewGauge(prometheus.GaugeOpts(named("cache_bytes", "Size in bytes of the hub's disk cache of cluster objects."))),
	}
}

// Register shows the view's metrics.
func (v *View) Register(r prometheus.Registerer) error {
	m := v.metrics
	return errors.Join(r.Register(m.differences), r.Register(m.cacheFailures), r.Register(m.pastBytes), r.Register(m.cacheBytes))
}
