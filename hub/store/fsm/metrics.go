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
		Proposals: prometheus.NewCounterVec(prometheus.CounterOpts(opts("proposals_total", "Number of writes (Raft proposals) that this hub member "+
			"submitted to the hub's database, by outcome.")),
			[]string{"outcome"}),
		Latency: histogram("proposal_seconds", "Latency of writes (Raft proposals) to the hub's database, in seconds.", seconds),
		apply:   histogram("apply_seconds", "Time taken to apply one batch of Raft log entries to the hub's database, in seconds.", seconds),
		batch: histogram("apply_batch_entries", "Number of Raft log entries in each batch applied to the hub's database.",
			prometheus.ExponentialBuckets(1, 2, 11)),
		Reads: histogram("read_batch_size", "Number of linearizable reads of the hub's database that shared one check of the Raft leader.",
			prometheus.ExponentialBuckets(1, 2, 11)),
		Confirmations: prometheus.NewCounterVec(prometheus.CounterOpts(opts("read_confirmations_total",
			"Number of Raft leadership checks made for linearizable reads, "+
				"by who confirmed the leader (the followers or the requesting member).")), []string{"by"}),
		applies: counter("entries_applied_total", "Number of Raft log entries applied to this hub member's database."),
		skipped: counter("entries_skipped_total", "Number of Raft log entries skipped after a restart, "+
			"because this hub member's database already contained them."),
		Defragmentations: histogram("defragmentation_seconds", "Duration of each defragmentation of this hub member's database, in seconds. "+
			"Client requests wait during that time.",
			seconds),
		restores: counter("snapshots_restored_total", "Number of times that this hub member loaded its database from a Raft snapshot."),
	}
}

// Collectors lists the metrics for a registry.
func (m *Metrics) Collectors() []prometheus.Collector {
	return []prometheus.Collector{m.Proposals, m.Latency, m.apply, m.batch, m.Reads, m.Confirmations, m.applies, m.skipped, m.restores, m.Defragmentations}
}
