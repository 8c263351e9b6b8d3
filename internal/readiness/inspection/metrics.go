package inspection

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"namespace", "application", "cluster", "probe", "name"}, nil)
}

var (
	stateMetric = describe("tripod_inspection_state",
		"Result of an inspection probe: 0 is Passed, 1 Warning, 2 Unknown or expired, and 3 Failed. Probes on nodes have no namespace and application.")
	latencyMetric = describe("tripod_inspection_latency_seconds", "Median duration of a probe's TCP handshakes, or the duration of its DNS lookup.")
	lossMetric    = describe("tripod_inspection_loss_ratio", "Share of a probe's TCP handshakes that were lost.")
	skewMetric    = describe("tripod_inspection_clock_skew_seconds", "Largest offset of a node's clock from the hub leader's. Negative means behind.")
	expiryMetric  = describe("tripod_inspection_certificate_expiry_timestamp_seconds", "Unix time at which a probed server's certificate expires.")
)

// collector exports the stored results while this member is the leader.
type collector struct{ leader atomic.Pointer[controller] }

// OnlyGauges tells the check of released metrics their type, which it cannot read while there are no samples.
func (*collector) OnlyGauges() {}

func (*collector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{stateMetric, latencyMetric, lossMetric, skewMetric, expiryMetric} {
		out <- desc
	}
}

func (m *collector) Collect(out chan<- prometheus.Metric) {
	c, now := m.leader.Load(), time.Now()
	if c == nil {
		return
	}
	if policy := c.policy(); policy != nil {
		collect(out, "", "", matrix.Current(policy.Status, now))
	}
	for _, item := range c.applications.List() {
		app := item.(*v1alpha1.Application)
		collect(out, app.Namespace, app.Name, matrix.OfApplication(app, now))
	}
}

func collect(out chan<- prometheus.Metric, namespace, application string, results []matrix.Result) {
	seen := map[[2]string]bool{}
	for _, r := range results {
		key := [2]string{r.Cluster, matrix.Row(r)}
		if seen[key] { // Two endpoints can share an address, and a duplicate series would fail the whole scrape.
			continue
		}
		seen[key] = true
		gauge := func(desc *prometheus.Desc, value float64) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, namespace, application, r.Cluster, string(r.Probe), r.Name)
		}
		gauge(stateMetric, float64(matrix.Severity(r)))
		if r.LatencyMicros > 0 {
			gauge(latencyMetric, float64(r.LatencyMicros)/1e6)
		}
		if r.LossPercent != nil {
			gauge(lossMetric, float64(*r.LossPercent)/100)
		}
		if r.ClockSkewMillis != nil {
			gauge(skewMetric, float64(*r.ClockSkewMillis)/1e3)
		}
		if r.CertificateExpiresAt != nil {
			gauge(expiryMetric, float64(r.CertificateExpiresAt.Unix()))
		}
	}
}
