package fsm

import "github.com/prometheus/client_golang/prometheus"

// Metrics are the counters and histograms of one member's store.
type Metrics struct {
	Proposals *prometheus.CounterVec
	Latency   prometheus.Histogram
	apply     prometheus.Histogram
	batch     prometheus.Histogram
	Reads     prometheus.Histogram
	// Confirmations of the leader's, by whose word they rest on.
	Confirmations *prometheus.CounterVec
	applies       prometheus.Counter
	skipped       prometheus.Counter
	restores      prometheus.Counter
	// Defragmentations are counted by how long they took.
	Defragmentations prometheus.Histogram
}

func NewMetrics() *Metrics {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "tripod", Subsystem: "store", Name: name, Help: help}
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "tripod", Subsystem: "store", Name: name, Help: help, Buckets: buckets})
	}
	seconds := prometheus.ExponentialBuckets(0.0001, 2, 18)
	return &Metrics{
		Proposals: prometheus.NewCounterVec(prometheus.CounterOpts(opts("proposals_total", "Raft proposals of this hub member, by outcome.")),
			[]string{"outcome"}),
		Latency: histogram("proposal_seconds", "Time from a Raft proposal to its result.", seconds),
		apply:   histogram("apply_seconds", "Time to apply one batch of Raft entries.", seconds),
		batch:   histogram("apply_batch_entries", "Raft entries per applied batch.", prometheus.ExponentialBuckets(1, 2, 11)),
		Reads:   histogram("read_batch_size", "Linearizable reads per leadership check.", prometheus.ExponentialBuckets(1, 2, 11)),
		Confirmations: prometheus.NewCounterVec(prometheus.CounterOpts(opts("read_confirmations_total",
			"Leadership checks for linearizable reads. The label says whether the followers or the requesting member confirmed the leader.")), []string{"by"}),
		applies: counter("entries_applied_total", "Raft entries that were applied to the hub's database."),
		skipped: counter("entries_skipped_total", "Raft entries that were skipped after a restart, because the database already contained them."),
		Defragmentations: histogram("defragmentation_seconds", "Time spent defragmenting the database, during which this member's clients waited.",
			seconds),
		restores: counter("snapshots_restored_total", "Snapshots restored into the state machine."),
	}
}

// Collectors lists the metrics for a registry.
func (m *Metrics) Collectors() []prometheus.Collector {
	return []prometheus.Collector{m.Proposals, m.Latency, m.apply, m.batch, m.Reads, m.Confirmations, m.applies, m.skipped, m.restores, m.Defragmentations}
}
