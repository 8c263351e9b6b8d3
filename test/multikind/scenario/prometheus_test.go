package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// watcher is a Prometheus on loopback that scrapes the hub's members each second.
type watcher struct {
	t       *testing.T
	address string
	begun   time.Time
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	noError(t, err)
	return string(text)
}

// startPrometheus follows the manual.
func (f *Fleet) startPrometheus(t *testing.T) *watcher {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{
		"alerts.yaml": readText(t, "../../../deploy/hub/alerts.yaml"),
		"ca.crt":      readText(t, filepath.Join(f.hubFolder(f.Lab.Centers()[0].Name), "data/pki/ca.crt")),
		"prometheus.yml": "global: {scrape_interval: 1s, evaluation_interval: 1s}\n" +
			strings.Replace(manual.Manifests(t, "monitoring", "Prometheus")[0],
				"192.0.2.1:6443, 192.0.2.2:6443, 192.0.2.3:6443", strings.Join(f.members(nil), ", "), 1),
	}
	if strings.Contains(files["prometheus.yml"], "192.0.2.") {
		t.Fatal("the manual's targets are not those that this test replaces")
	}
	t.Cleanup(func() {
		_, _ = f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", "tripod-system", "delete",
			"serviceaccount/prometheus", "clusterrole/metrics", "clusterrolebinding/metrics")
	})
	for line := range strings.Lines(manual.Commands(t, "monitoring", "Prometheus")[0]) {
		command, file, _ := strings.Cut(strings.TrimSpace(line), " > ")
		if out := must(t)(f.Kubectl(t.Context(), nil, strings.Fields(command)[1:]...)); file != "" {
			files[file] = out
		}
	}
	for name, text := range files {
		noError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	w := &watcher{t: t, address: freeport.Addresses(t, 1)[0], begun: time.Now()}
	kubeapi.Run(t, filepath.Join(f.config.BinDir, "prometheus"), "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--web.listen-address", w.address, "--storage.tsdb.path", filepath.Join(dir, "data"))
	return w
}

func (w *watcher) get(ctx context.Context, path string, query url.Values, data any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+w.address+"/api/v1/"+path+"?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || answer.Error != "" {
		return fmt.Errorf("ask Prometheus for %s %v: %s (%w)", path, query, answer.Error, err)
	}
	return nil
}

// series is one of a query's, with its labels.
type series struct {
	Metric map[string]string
	Value  []any
}

// holds is for await: empty while a query has a series.
func (w *watcher) holds(query string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		var data struct{ Result []series }
		if err := w.get(ctx, "query", url.Values{"query": {query}}, &data); err != nil || len(data.Result) > 0 {
			return "", err
		}
		return "nothing matches " + query, nil
	}
}

// ever are the series that a query has had since Prometheus began.
func (w *watcher) ever(query string) []series {
	w.t.Helper()
	var data struct{ Result []series }
	noError(w.t, w.get(w.t.Context(), "query_range", url.Values{
		"query": {strings.ReplaceAll(query, "$__rate_interval", "30s")}, "start": {fmt.Sprint(w.begun.Unix())},
		"end": {fmt.Sprint(time.Now().Unix() + 1)}, "step": {"1"},
	}, &data))
	return data.Result
}

// checkDashboards wants data from every query, and in it every label that a legend names.
func (w *watcher) checkDashboards() {
	paths, err := filepath.Glob("../../../deploy/hub/dashboards/*.json")
	noError(w.t, err)
	asked := 0
	for _, path := range paths {
		var board struct {
			Panels []struct {
				Title   string
				Targets []struct{ Expr, LegendFormat string }
			}
		}
		noError(w.t, json.Unmarshal([]byte(readText(w.t, path)), &board))
		for _, panel := range board.Panels {
			query := panel.Targets[0]
			found := w.ever(query.Expr)
			if len(found) == 0 {
				if !absentSeries.MatchString(query.Expr) {
					w.t.Errorf("%s, %q has no data: %s", filepath.Base(path), panel.Title, query.Expr)
				}
				continue
			}
			asked++
			w.t.Logf("%s, %q: %d series, such as %v", filepath.Base(path), panel.Title, len(found), found[0].Metric)
			for _, label := range regexp.MustCompile(`{{(\w+)}}`).FindAllStringSubmatch(query.LegendFormat, -1) {
				if found[0].Metric[label[1]] == "" {
					w.t.Errorf("%s, %q: the legend names %s, which %v lacks", filepath.Base(path), panel.Title, label[1], found[0].Metric)
				}
			}
		}
	}
	if asked == 0 {
		w.t.Error("there is no dashboard")
	}
}

// checkRules wants each rule evaluated, over series that have existed with the labels that it selects.
func (w *watcher) checkRules() {
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Query, Health, LastError string }
		}
	}
	noError(w.t, w.get(w.t.Context(), "rules", nil, &data))
	selector := regexp.MustCompile(`\b(up|tripod_\w+)\b({[^}]*})?`)
	for _, group := range data.Groups {
		for _, rule := range group.Rules {
			if rule.Health != "ok" {
				w.t.Errorf("%s is %s: %s", rule.Name, rule.Health, rule.LastError)
			}
			for _, selected := range selector.FindAllString(rule.Query, -1) {
				if len(w.ever(selected)) == 0 && !absentSeries.MatchString(selected) {
					w.t.Errorf("%s reads %s, which the hub has never told", rule.Name, selected)
				}
			}
		}
	}
}

// absentSeries matches the series of the features and states that S69 does not always exercise.
// TestQueriesSelectOnlyMetricsAndLabelsOfTheReference checks their names and labels.
var absentSeries = regexp.MustCompile(`tripod_(keyspace_|cell_|slot_move|run_break_glass|backup_retained|archive_|restore_check|approvals_bypassed)` +
	`|tripod_service_(route_state|proxy_ready_pods|shedding|traffic_ratio)|tripod_application_last_(move_serving|drill_application_result)` +
	`|tripod_dataset_(fault|stand_in|commits_alone|replica_difference|verification)` +
	`|tripod_(cluster_capacity_|placement_image|placement_release|release_order|cronjob_|autoscaler_|fleet_quota|isolations|inspection_)` +
	`|"(Maintenance|Evacuate|Maintenance\|Evacuate|DrillOnSchedule|WALArchiving|Unavailable|Degraded\|Unknown|Reduced|Stalled|SharedConfigInSync)"`)
