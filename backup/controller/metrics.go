package controller

import (
	"math"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	toolscache "k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"namespace", "policy", "application"}, labels...), nil)
}

var (
	age = describe("tripod_backup_age_seconds",
		"Age of the newest verified backup outside the application's data center, or +Inf if there is no such backup.")
	maxAge = describe("tripod_backup_max_age_seconds", "Maximum backup age that the policy allows.")
	stored = describe("tripod_backup_stored",
		"1 if the BackupPolicy's stores are in different data centers, are available and have object lock enabled, otherwise 0.")
	restorable = describe("tripod_backup_restorable",
		"1 if every cluster of the Dataset meets the requirements of the newest verified backup, otherwise 0.")
	failures = describe("tripod_backup_store_failures", "Number of backups to a store that have failed since the store's last verified backup.", "store")
	retained = describe("tripod_backup_retained",
		"Expired backups that are kept because a restore needs them, or because no newer backup is verified.", "store")
	backups = describe("tripod_backups", "Number of backups listed in the BackupPolicy's status, by phase.", "phase")
)

// metrics are read from the committed policies when they are asked for, so an age grows also
// while nothing else works.
type metrics struct {
	mu       sync.Mutex
	policies toolscache.Store // nil while this member does not lead
}

func (m *metrics) show(policies toolscache.Store) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.policies = policies
}

// OnlyGauges tells the test of released metrics that a hub without policies shows none of these.
func (*metrics) OnlyGauges() {}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{age, maxAge, stored, restorable, failures, retained, backups} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	policies := m.policies
	m.mu.Unlock()
	if policies == nil {
		return
	}
	for _, item := range policies.List() {
		if p := item.(*v1alpha1.BackupPolicy); !p.IsContinuous() {
			collect(p, out)
		}
	}
}

func collect(p *v1alpha1.BackupPolicy, out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{p.Namespace, p.Name, p.Spec.Application}, labels...)...)
	}
	seconds, kept := math.Inf(1), 0.0
	if last := p.Status.LastGood; last != nil {
		seconds = time.Since(last.Time).Seconds()
	}
	if meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionStored) {
		kept = 1
	}
	gauge(age, seconds)
	gauge(maxAge, float64(p.Spec.MaxAgeSeconds))
	gauge(stored, kept)
	if meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionRestorable) {
		gauge(restorable, 1)
	} else if meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionRestorable) != nil {
		gauge(restorable, 0)
	}
	overdue := map[string]float64{}
	for _, b := range p.Status.Backups {
		if isRetained(b) {
			overdue[b.Store]++
		}
	}
	for _, s := range p.Status.Stores {
		gauge(failures, float64(s.Failures), s.Name)
		gauge(retained, overdue[s.Name], s.Name)
	}
	counts := map[v1alpha1.BackupPhase]float64{v1alpha1.BackupGood: 0}
	for _, b := range p.Status.Backups {
		counts[b.Phase]++
	}
	for phase, n := range counts {
		gauge(backups, n, string(phase))
	}
}
