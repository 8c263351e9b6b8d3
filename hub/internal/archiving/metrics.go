package archiving

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"namespace", "application", "policy"}, labels...), nil)
}

var (
	conditionMetric = describe("tripod_archive_condition", "1 if the condition of a continuous BackupPolicy is True, otherwise 0.", "condition", "reason")
	maxLagMetric    = describe("tripod_archive_max_lag_seconds", "The policy's spec.continuous.maxLagSeconds.")
	archiverMetric  = describe("tripod_archive_archiver_up", "1 if the archiver of a replica runs and reports no error, otherwise 0.", "dataset", "cluster")
	lagMetric       = describe("tripod_archive_lag_seconds", "Age of the oldest commit that a store may lack.", "dataset", "store")
	retainedMetric  = describe("tripod_archive_retained_bytes", "Largest size of the WAL or binlogs that a replica retains for a store.", "dataset", "store")
	exceededMetric  = describe("tripod_archive_budget_exceeded", "1 if a replica has discarded log that a store lacks, otherwise 0.", "dataset", "store")
	backupMetric    = describe("tripod_archive_base_backup_timestamp_seconds",
		"Time at which a store's newest base backup finished, in seconds since the Unix epoch.", "dataset", "store")
	gapMetric = describe("tripod_archive_gap_end_timestamp_seconds",
		"Time at which a store's latest gap ended, in seconds since the Unix epoch. While the gap is open, it is the time of the latest listing.",
		"dataset", "store")
)

// metrics shows the latest report of each policy, which is newer than its stored status. It is empty unless this member is the leader.
type metrics struct{ reports sync.Map }

// OnlyGauges tells the check of released metrics their type, which it cannot read while there are no samples.
func (*metrics) OnlyGauges() {}

func (*metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{conditionMetric, maxLagMetric, archiverMetric, lagMetric, retainedMetric, exceededMetric, backupMetric, gapMetric} {
		out <- d
	}
}

func (m *metrics) Collect(out chan<- prometheus.Metric) {
	for _, r := range m.reports.Range {
		r.(report).collect(out)
	}
}

func (r report) collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		labels = append([]string{r.policy.Namespace, r.policy.Spec.Application, r.policy.Name}, labels...)
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	number := map[bool]float64{true: 1}
	gauge(maxLagMetric, r.policy.Spec.Continuous.MaxLag().Seconds())
	for _, conditionType := range conditionTypes {
		c := meta.FindStatusCondition(r.policy.Status.Conditions, conditionType)
		gauge(conditionMetric, number[c.Status == metav1.ConditionTrue], c.Type, c.Reason)
	}
	for _, d := range r.databases {
		for _, replica := range d.replicas {
			gauge(archiverMetric, number[replica.problem(d.Dataset).reason == ""], d.Name, replica.cluster)
		}
	}
	for _, a := range r.archives {
		gauge(lagMetric, a.lag.Seconds(), a.Dataset, a.Store)
		gauge(retainedMetric, float64(a.RetainedBytes), a.Dataset, a.Store)
		gauge(exceededMetric, number[a.shipping.reason == reasonBudgetExceeded], a.Dataset, a.Store)
		if a.LastBackup != nil {
			gauge(backupMetric, float64(a.LastBackup.FinishedAt.Unix()), a.Dataset, a.Store)
		}
		if end := a.gapEnd(); end != nil {
			gauge(gapMetric, float64(end.Unix()), a.Dataset, a.Store)
		}
	}
}

// gapEnd returns nil if the archive has no gap.
func (a *assessment) gapEnd() *metav1.Time {
	switch n := len(a.Intervals); {
	case n > 0 && a.Intervals[n-1].Gap != "":
		return a.ListedAt
	case n > 1:
		return &a.Intervals[n-1].From
	}
	return nil
}
