package monitor

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/yaml"
)

func TestOnlyThePolicyExcusesAnApplicationThatIsNotReady(t *testing.T) {
	for name, tc := range map[string]struct {
		primary, withinRegion, recovery string
		want                            float64
	}{
		"the policy is Manual":                      {"n1", "Manual", "Manual", 1},
		"the policy is Approval":                    {"n1", "Approval", "Approval", 1},
		"the primary's region has no other center":  {"s1", "Automatic", "Approval", 1},
		"the automatic target is held or behind":    {"n1", "Automatic", "Approval", 0},
		"a fault would also block a manual request": {"n1", "Manual", "Blocked", 0},
	} {
		var f Fleet
		if err := yaml.Unmarshal(fmt.Appendf(nil, `
Clusters:
- {metadata: {name: n1}, spec: {region: north, center: n1}}
- {metadata: {name: n2}, spec: {region: north, center: n2}}
- {metadata: {name: s1}, spec: {region: south, center: s1}}
Datasets: [{metadata: {name: db}, spec: {members: [{cluster: n1}, {cluster: n2}, {cluster: s1}]}, status: {primary: %s}}]
Applications: [{spec: {datasets: [db], failover: {withinRegion: %s, acrossRegions: Approval}}, status: {health: {recovery: %s}}}]`,
			tc.primary, tc.withinRegion, tc.recovery), &f); err != nil {
			t.Fatal(err)
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
			scrape(out).failoverPolicies(f.Applications, f.Datasets, f.Clusters)
		}))
		if families, err := registry.Gather(); err != nil || families[0].GetMetric()[0].GetGauge().GetValue() != tc.want {
			t.Errorf("%s: got %v (%v), want %v", name, families, err, tc.want)
		}
	}
}
