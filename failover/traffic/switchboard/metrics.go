package switchboard

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"tripod.dev/tripod/failover/traffic"
)

type metrics struct {
	calls  *prometheus.CounterVec
	behind *prometheus.GaugeVec
}

func newMetrics(registerer prometheus.Registerer) *metrics {
	m := &metrics{
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "tripod_traffic_calls_total", Help: "Number of route updates that the hub has requested from each traffic driver (such as DNS), by result: " +
				"done or failed.",
		}, []string{"driver", "result"}),
		behind: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "tripod_traffic_routes_behind", Help: "Number of GlobalServices whose latest routing change a traffic driver (such as DNS) has not applied yet.",
		}, []string{"driver"}),
	}
	if registerer != nil {
		registerer.MustRegister(m.calls, m.behind)
	}
	return m
}

func (m *metrics) called(driver string, err error) {
	switch {
	case err == nil:
		m.calls.WithLabelValues(driver, "done").Inc()
	case !errors.Is(err, traffic.ErrOff):
		m.calls.WithLabelValues(driver, "failed").Inc()
	}
}
