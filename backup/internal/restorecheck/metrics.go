package restorecheck

import (
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func newMetric(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"namespace", "policy", "application"}, labels...), nil)
}

var (
	failing = newMetric("tripod_restore_check_failing",
		"1 if the latest restore check of one of the BackupPolicy's archives has failed, or if a due check cannot start, otherwise 0.")
	duration = newMetric("tripod_restore_check_duration_seconds",
		"Time that the restore took in an archive's latest check, if that check has passed.", "dataset", "store")
	finishedAt = newMetric("tripod_restore_check_finished_timestamp_seconds",
		"Unix time at which an archive's latest restore check finished.", "dataset", "store")
)

// OnlyGauges tells the test of released metrics that a hub without policies shows none of these.
func (*Controller) OnlyGauges() {}

// Describe implements prometheus.Collector.
func (*Controller) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{failing, duration, finishedAt} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Controller) Collect(out chan<- prometheus.Metric) {
	if policies := c.policies.Load(); policies != nil {
		for _, item := range (*policies).List() {
			collect(item.(*v1alpha1.BackupPolicy), out)
		}
	}
}

func collect(p *v1alpha1.BackupPolicy, out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{p.Namespace, p.Name, p.Spec.Application}, labels...)...)
	}
	switch condition := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionRestoreVerified); {
	case condition == nil:
		return
	case condition.Status == metav1.ConditionFalse:
		gauge(failing, 1)
	default:
		gauge(failing, 0)
	}
	for _, a := range p.Status.Archives {
		check := latest(&p.Status, a.Dataset, a.Store)
		if check.FinishedAt != nil {
			gauge(finishedAt, float64(check.FinishedAt.Unix()), a.Dataset, a.Store)
		}
		if check.Phase == v1alpha1.RestoreCheckPassed {
			gauge(duration, float64(check.RestoreSeconds), a.Dataset, a.Store)
		}
	}
}
