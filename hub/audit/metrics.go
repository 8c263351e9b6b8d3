package audit

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	records prometheus.Counter
	failed  prometheus.Counter
	signed  prometheus.Gauge
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "tripod", Subsystem: "audit", Name: name, Help: help})
	}
	return &metrics{
		records: counter("records_total", "Number of records written to this hub member's audit log."),
		failed:  counter("failures_total", "Number of records and signed checkpoints that this hub member failed to write to its audit log."),
		signed: prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "tripod", Subsystem: "audit", Name: "signed_sequence",
			Help: "Sequence number of the newest audit log record that has been signed and flushed to disk."}),
	}
}

// Register shows the log's metrics.
func (l *Log) Register(r prometheus.Registerer) error {
	return errors.Join(r.Register(l.metrics.records), r.Register(l.metrics.failed), r.Register(l.metrics.signed))
}
