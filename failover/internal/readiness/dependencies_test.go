package readiness

import (
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const dependentFleet = `
fleet: {clusters: [{name: a, center: a}, {name: b, center: b}]}
datasets: [{metadata: {namespace: pay, name: db}, spec: {members: [{cluster: a}, {cluster: b}]}}]
plans: [{metadata: {name: all}, spec: {waves: [{name: first, applications: {labelSelector: {matchLabels: {tier: core}}}}]}}]
applications:
- metadata: {namespace: pay, name: shop, labels: {tier: core}}
  spec: {objectives: {rtoSeconds: 60}, inspection: {dependencies: [{url: "https://Cards.example.test./ping"}]}, dependsOn: []}
  status:
    dependencies:
      calls: [{kind: Application, name: pay/ledger}, {kind: Unmanaged, name: pay/cache, centers: [a, b]}, {kind: External, name: cards.example.test}]
      unknown: []
- {metadata: {name: ledger, namespace: pay, labels: {tier: "core"}}, spec: {datasets: [db], objectives: {rtoSeconds: 30}}}
`

func TestPreflightWarnsOfRiskyDependencies(t *testing.T) {
	for name, test := range map[string]struct {
		edits []string
		want  string
	}{
		"all is well":                  {nil, ""},
		"a database in one center":     {[]string{"center: b", "center: a"}, "pay/ledger"},
		"a longer RTO":                 {[]string{"rtoSeconds: 30", "rtoSeconds: 600"}, "pay/ledger"},
		"a later wave":                 {[]string{`"core"`, "other"}, "pay/ledger"},
		"dependsOn corrects the waves": {[]string{`"core"`, "other", "dependsOn: []", "dependsOn: [{namespace: pay, name: ledger}]"}, ""},
		"a Service in one center":      {[]string{"centers: [a, b]", "centers: [a]"}, "pay/cache"},
		"a host that is not inspected": {[]string{"Cards", "other"}, "cards.example.test"},
		"missing telemetry":            {[]string{"unknown: []", "unknown: [why]"}, "unknown"},
	} {
		var s snapshot.Snapshot
		if err := yaml.UnmarshalStrict([]byte(strings.NewReplacer(test.edits...).Replace(dependentFleet)), &s); err != nil {
			t.Fatal(err)
		}
		var warned string
		for _, c := range dependencyChecks(&s, s.Applications[0]) {
			if c.Result != v1alpha1.PreflightPassed {
				warned += c.Target
			}
		}
		if warned != test.want {
			t.Errorf("%s: got warnings about %q, want %q", name, warned, test.want)
		}
	}
}
