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
			named("cache_failures_total", "Cache files of the fleet view that could not be read or written."))),
		pastBytes:  prometheus.NewGauge(prometheus.GaugeOpts(named("history_bytes", "Memory used by earlier versions of objects."))),
		cacheBytes: prometheus.NewGauge(prometheus.GaugeOpts(named("cache_bytes", "Size of the fleet view's cache files."))),
	}
}

// Register shows the view's metrics.
func (v *View) Register(r prometheus.Registerer) error {
	m := v.metrics
	return errors.Join(r.Register(m.differences), r.Register(m.cacheFailures), r.Register(m.pastBytes), r.Register(m.cacheBytes))
}
