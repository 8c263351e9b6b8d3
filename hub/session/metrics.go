package session

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	sessions   *prometheus.GaugeVec
	tunnels    *prometheus.GaugeVec
	streams    *prometheus.CounterVec
	heartbeats *prometheus.CounterVec
	grants     *prometheus.CounterVec
	unanswered *prometheus.CounterVec
	relays     *prometheus.CounterVec
	directives *prometheus.CounterVec
	refused    prometheus.Counter
	sentAway   prometheus.Counter
}

func newMetrics() *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "tripod", Subsystem: "session", Name: name, Help: help}, labels)
	}
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "tripod", Subsystem: "session", Name: name, Help: help}, labels)
	}
	return &metrics{
		sessions: gauge("live", "Number of agent pods that are currently connected to this hub member.", "cluster"),
		tunnels:  gauge("tunnels", "Number of open tunnels from agent pods, through which this hub member reaches the clusters' API servers.", "cluster"),
		streams: counter("tunnel_streams_total", "Number of connections that this hub member has opened to clusters through their agents' tunnels.",
			"cluster"),
		heartbeats: counter("heartbeats_total", "Number of heartbeats that this hub member has received from agents.", "cluster"),
		grants: counter("grants_total", "Number of renewals of a cluster's lease sent through "+
			"this hub member.", "cluster"),
		unanswered: counter("heartbeats_unanswered_total", "Number of agent heartbeats that were dropped without renewing the cluster's lease.", "cluster"),
		relays:     counter("relays_total", "Number of requests in which this hub member forwarded agent heartbeats to the hub leader.", "leader", "outcome"),
		directives: counter("directives_total", "Number of commands that this hub member has sent to agents.", "cluster", "verb"),
		refused: prometheus.NewCounter(prometheus.CounterOpts{Namespace: "tripod", Subsystem: "session", Name: "refused_total",
			Help: "Number of agent connections (sessions and tunnels) that this hub member has refused."}),
		sentAway: prometheus.NewCounter(prometheus.CounterOpts{Namespace: "tripod", Subsystem: "session", Name: "handshakes_sent_away_total",
			Help: "Number of incoming connections that this hub member closed because too many TLS handshakes were pending."}),
	}
}

func (m *metrics) register(r prometheus.Registerer) error {
	var errs []error
	for _, c := range []prometheus.Collector{m.sessions, m.tunnels, m.streams, m.heartbeats, m.grants, m.unanswered,
		m.relays, m.directives, m.refused, m.sentAway} {
		errs = append(errs, r.Register(c))
	}
	return errors.Join(errs...)
}

func (m *metrics) relayed(leader string, err error) {
	outcome := "answered"
	if err != nil {
		outcome = "failed"
	}
	m.relays.WithLabelValues(leader, outcome).Inc()
}
