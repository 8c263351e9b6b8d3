package hub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/component-base/metrics/legacyregistry"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/released"
)

// metricsFile is what a member in a test writes into its data folder: its metrics, in
// the form of a release.
const metricsFile = "metrics.tsv"

// recorder remembers what was registered.
type recorder struct {
	prometheus.Registerer
	collectors []prometheus.Collector
}

func (r *recorder) Register(c prometheus.Collector) error {
	r.collectors = append(r.collectors, c)
	return r.Registerer.Register(c)
}

func (r *recorder) MustRegister(all ...prometheus.Collector) {
	r.collectors = append(r.collectors, all...)
	r.Registerer.MustRegister(all...)
}

// newTestMember is New, and writes metricsFile.
func newTestMember(ctx context.Context, config Config, logger *slog.Logger) (*Member, error) {
	registry := &recorder{Registerer: legacyregistry.Registerer()}
	m, err := newMember(ctx, config, logger, registry)
	if err != nil {
		return nil, err
	}
	metrics, err := released.Metrics(registry.collectors...)
	path := filepath.Join(config.DataDir, metricsFile) // the test must not read half of it
	return m, errors.Join(err, os.WriteFile(path+".new", []byte(metrics.String()), 0o600), os.Rename(path+".new", path))
}

// registeredMetrics starts a member, and returns its metrics.
func registeredMetrics(t *testing.T) released.Surface {
	t.Helper()
	member, err := hubprocess.Alone(t.TempDir(), `dns: {listen: "127.0.0.1:0", zones: [example.test]}`)
	if err != nil {
		t.Fatal(err)
	}
	if err := member.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.Stop)
	var now released.Surface
	hubprocess.Eventually(t, patience, "the member has its metrics", func(context.Context) error {
		text, err := os.ReadFile(filepath.Join(member.Data, metricsFile))
		if err != nil {
			return fmt.Errorf("%w; the member's log ends:\n%s", err, member.Tail())
		}
		now, err = released.Parse(string(text))
		return err
	})
	return now
}

func TestReleasedMetrics(t *testing.T) {
	released.Hold(t, "tripod-hub.metrics.tsv", registeredMetrics(t))
}
