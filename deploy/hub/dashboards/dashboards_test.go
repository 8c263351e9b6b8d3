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

// Scenario S69 asks a Prometheus that has scraped a hub.
func TestPrometheusReadsEveryQuery(t *testing.T) {
	var rules []map[string]string
	add := func(query string) {
		rules = append(rules, map[string]string{"record": "query", "expr": strings.ReplaceAll(query, "$__rate_interval", "1m")})
	}
	for _, b := range boards {
		for _, n := range b.numbers {
			add(n.query)
		}
		for _, p := range b.panels {
			add(p.query)
		}
	}
	text, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboards", "rules": rules}}})
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err != nil || os.WriteFile(path, text, 0o600) != nil {
		t.Fatal("write the queries:", err)
	}
	promtool(t, "check", "rules", "--lint=none", path)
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
