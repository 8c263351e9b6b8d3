package controller

import (
	"github.com/prometheus/client_golang/prometheus"

	"tripod.dev/tripod/failover"
)

type metrics struct {
	turns        prometheus.Histogram
	directives   *prometheus.HistogramVec
	phases       *prometheus.CounterVec
	classes      *prometheus.GaugeVec
	breaker      prometheus.Gauge
	losses       *prometheus.GaugeVec
	suspensions  *prometheus.GaugeVec
	failedWrites prometheus.Counter
	unarchived   prometheus.Gauge
	ready        *prometheus.GaugeVec
	objectives   *prometheus.GaugeVec
	preflight    *prometheus.GaugeVec
	// planReady and planPreflight are those of plans.
	planReady     *prometheus.GaugeVec
	planPreflight *prometheus.GaugeVec
}

func newMetrics() *metrics {
	return &metrics{
		turns: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "tripod_failover_turn_seconds",
			Help:    "Time that one reconciliation of the failover controller takes to read the current state and decide what to do.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 8)}),
		directives: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tripod_failover_directive_seconds",
			Help:    "Time from sending a database command, such as a promotion, to a cluster's agent until its result arrives.",
			Buckets: prometheus.ExponentialBuckets(0.01, 3, 8)}, []string{"verb", "outcome"}),
		phases: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tripod_failover_run_phases_total",
			Help: "Number of times that recovery runs (such as failovers, switchovers and drills) have entered each phase."}, []string{"phase"}),
		classes: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_failover_cluster_class",
			Help: "1 for each cluster's current connection state: Healthy, Unobservable (connected but unable to report), " +
				"Silent (no heartbeat) or Lost (outage confirmed)."}, []string{"cluster", "class"}),
		breaker: prometheus.NewGauge(prometheus.GaugeOpts{Name: "tripod_failover_breaker_open",
			Help: "1 while automatic failover is suspended because clusters in several data centers were lost at about the same time."}),
		losses: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_failover_recent_losses",
			Help: "Number of clusters in each data center that are lost, or were within the last minute. " +
				"A simultaneous loss in another data center suspends automatic failover. Reported by the leader."},
			[]string{"center"}),
		suspensions: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_failover_primary_suspensions",
			Help: "Number of times that a cluster's running guards have paused a primary during a stall. " +
				"Only the profile Fast pauses primaries. Reported by the leader."}, []string{"cluster"}),
		failedWrites: prometheus.NewCounter(prometheus.CounterOpts{Name: "tripod_failover_failed_writes_total",
			Help: "Number of failed writes from the failover controller to the hub's API server, not counting update conflicts."}),
		unarchived: prometheus.NewGauge(prometheus.GaugeOpts{Name: "tripod_failover_evidence_not_archived",
			Help: "Number of runs whose audit records (evidence) could not be archived in a ConfigMap. Reported by the leader."}),
		ready: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_application_ready",
			Help: "1 if the application would fail over automatically when its primary's cluster is lost, otherwise 0. " +
				"Reported by the leader."}, []string{"namespace", "application"}),
		objectives: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_application_objectives_met",
			Help: "1 while the application meets its RTO and RPO, 0 while it does not; absent while that is unknown. Reported by the leader."},
			[]string{"namespace", "application"}),
		preflight: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_preflight_result",
			Help: "Result of each failover preflight check of an application: 0 passed, 1 warning, 2 failed. " +
				"Reported by the leader."}, []string{"namespace", "application", "check", "target"}),
		planReady: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_plan_ready",
			Help: "1 while a run of the plan would succeed now without an operator. Reported by the leader."}, []string{"plan"}),
		planPreflight: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_plan_preflight_result",
			Help: "Worst result of each preflight check of a RecoveryPlan: 0 passed, 1 warning, 2 failed. Reported by the leader."},
			[]string{"plan", "check"}),
	}
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{m.turns, m.directives, m.phases, m.classes, m.breaker, m.losses, m.suspensions, m.failedWrites,
		m.unarchived, m.ready, m.objectives, m.preflight, m.planReady, m.planPreflight}
}

// begin resets the fleet's metrics, which a follower does not report.
func (m *metrics) begin() {
	m.classes.Reset()
	m.losses.Reset()
	m.suspensions.Reset()
	m.breaker.Set(0)
}

// lost reports, for every center, how many of its clusters count for the circuit breaker.
func (m *metrics) lost(clusters []failover.Cluster, losses []failover.Loss) {
	count := map[string]float64{}
	for _, cl := range clusters {
		count[cl.Center] += 0
	}
	for _, l := range losses {
		count[l.Center]++
	}
	for center, n := range count {
		m.losses.WithLabelValues(center).Set(n)
	}
}

func (m *metrics) class(cluster string, was, is failover.Class) {
	if was != "" {
		m.classes.DeleteLabelValues(cluster, string(was))
	}
	m.classes.WithLabelValues(cluster, string(is)).Set(1)
}

func (m *metrics) setBreaker(open bool) {
	m.breaker.Set(map[bool]float64{true: 1}[open])
}
