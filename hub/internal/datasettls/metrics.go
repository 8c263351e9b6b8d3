package datasettls

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// metrics reads the Datasets at each scrape. datasets is nil while this member is not the leader.
type metrics struct {
	expiry, verified *prometheus.Desc
	datasets         atomic.Pointer[cache.Indexer]
}

func newMetrics() *metrics {
	return &metrics{
		expiry: prometheus.NewDesc("tripod_dataset_certificate_expiry_timestamp_seconds",
			"Time at which the server certificate of a database replica expires, in seconds since the Unix epoch.", []string{"namespace", "dataset", "cluster"}, nil),
		verified: prometheus.NewDesc("tripod_dataset_peers_verified",
			"Whether the Dataset's condition PeersVerified is true. It is absent if the verification is disabled or was never requested.",
			[]string{"namespace", "dataset"}, nil),
	}
}

// OnlyGauges tells the check of released metrics their type, which it cannot read while there are no samples.
func (*metrics) OnlyGauges() {}

func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.expiry
	out <- m.verified
}

func (m *metrics) Collect(out chan<- prometheus.Metric) {
	datasets := m.datasets.Load()
	if datasets == nil {
		return
	}
	for _, object := range (*datasets).List() {
		d := object.(*v1alpha1.Dataset)
		for _, member := range d.Status.Members {
			if c := member.Certificate; c != nil && c.NotAfter != nil {
				out <- prometheus.MustNewConstMetric(m.expiry, prometheus.GaugeValue, float64(c.NotAfter.Unix()), d.Namespace, d.Name, member.Cluster)
			}
		}
		if c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionPeersVerified); c != nil && c.Reason != reasonDisabled {
			verified := 0.0
			if c.Status == metav1.ConditionTrue {
				verified = 1
			}
			out <- prometheus.MustNewConstMetric(m.verified, prometheus.GaugeValue, verified, d.Namespace, d.Name)
		}
	}
}
