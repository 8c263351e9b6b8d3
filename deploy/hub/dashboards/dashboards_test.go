package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func promtool(t *testing.T, arguments ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "../../../bin/promtool", arguments...).CombinedOutput(); err != nil {
		t.Errorf("promtool (`make prometheus` fetches it) %v: %v\n%s", arguments, err, out)
	}
}

func TestTheCommittedDashboardsAreCurrent(t *testing.T) {
	for _, b := range boards {
		if text, err := b.json(); err != nil || string(text) != read(t, b.file()) {
			t.Errorf("%s is stale (%v): run `make generate`", b.file(), err)
		}
	}
}

func queriesOf(b board) (queries []string) {
	for _, n := range b.numbers {
		queries = append(queries, n.query)
	}
	for _, p := range b.panels {
		queries = append(queries, p.query)
	}
	return queries
}

// Scenario S69 asks a Prometheus that has scraped a hub.
func TestPrometheusReadsEveryQuery(t *testing.T) {
	var rules []map[string]string
	for _, b := range boards {
		for _, query := range queriesOf(b) {
			rules = append(rules, map[string]string{"record": "query", "expr": strings.ReplaceAll(query, "$__rate_interval", "1m")})
		}
	}
	text, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboards", "rules": rules}}})
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err != nil || os.WriteFile(path, text, 0o600) != nil {
		t.Fatal("write the queries:", err)
	}
	promtool(t, "check", "rules", "--lint=none", path)
}

// The reference is generated from the source, so this finds a query that can never match.
func TestQueriesSelectOnlyMetricsAndLabelsOfTheReference(t *testing.T) {
	labelsOf := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| \\w+ \\|(.*?)\\|").FindAllStringSubmatch(read(t, "../../../docs/reference/metrics.md"), -1) {
		labelsOf[row[1]] = row[2]
	}
	queries := read(t, "../alerts.yaml")
	for _, b := range boards {
		queries += strings.Join(queriesOf(b), "\n") + "\n"
	}
	for _, selector := range regexp.MustCompile(`\b(tripod_\w+?)(?:_bucket)?\b({[^}]*})?`).FindAllStringSubmatch(queries, -1) {
		labels, exists := labelsOf[selector[1]]
		if !exists {
			t.Errorf("%s is not in docs/reference/metrics.md", selector[1])
		}
		for _, label := range regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`).FindAllStringSubmatch(selector[2], -1) {
			if !strings.Contains(labels, "`"+label[1]+"`") {
				t.Errorf("%s has no label %s", selector[1], label[1])
			}
		}
	}
}

func TestEveryAlertFiresWhenItShouldAndIsInTheManual(t *testing.T) {
	promtool(t, "test", "rules", "../alerts_test.yaml")
	tests, page := read(t, "../alerts_test.yaml"), read(t, "../../../docs/monitoring.md")
	for _, alert := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(read(t, "../alerts.yaml"), -1) {
		if !strings.Contains(tests, `alertname="`+alert[1]+`"`) || !strings.Contains(page, "`"+alert[1]+"`") {
			t.Errorf("%s must stand in alerts_test.yaml and in docs/monitoring.md", alert[1])
		}
	}
}

func TestEveryAlertHasARunbook(t *testing.T) {
	for _, rule := range strings.Split(read(t, "../alerts.yaml"), "- alert: ")[1:] {
		if !strings.Contains(rule, " runbook: ") {
			t.Errorf("%s has no runbook annotation", strings.Fields(rule)[0])
		}
	}
}
