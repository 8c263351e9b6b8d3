package releasebench

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/internal/chartedits"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// requiredEdits is the sample size that the goals of the row chart refer to.
const requiredEdits = 100

// measureChartEdits divides the random edits among one installation in each cluster.
func (b *bench) measureChartEdits(ctx context.Context, _ system) ([]report.Row, error) {
	var mu sync.Mutex
	var tried, released, sent, failed int
	edits := chartedits.Random(b.Seed, b.Edits)
	var editing errgroup.Group
	for first, cluster := range clusters {
		editing.Go(func() error {
			app := b.env.NewApp(webapp.App{Clusters: []string{cluster}, RouteMode: "Nearest"})
			chart, err := chartedits.Install(ctx, app)
			for i := first; err == nil && i < len(edits); i += len(clusters) {
				var outcome chartedits.Outcome
				outcome, err = chart.Try(ctx, edits[i], i%4 == 0)
				b.logf("edit %d (%s) took %.0f s; refusal: %q; requests: %v", i, outcome.Edit, outcome.Duration.Seconds(), outcome.Rule, outcome.Requests.Err())
				mu.Lock()
				if tried, sent, failed = tried+1, sent+len(outcome.Requests), failed+len(outcome.Requests.Failed()); err == nil && outcome.Rule == "" {
					released++
				}
				mu.Unlock()
			}
			if err != nil {
				b.logf("%v\n%s", err, app.Diagnostics(ctx))
			}
			return errors.Join(err, app.Remove(ctx), app.RemoveFromClusters(ctx))
		})
	}
	err := editing.Wait()
	incomplete := err != nil || tried < requiredEdits
	return []report.Row{
		{Bench: "failed", Ours: float64(failed), Unit: "requests", Better: report.Lower, Rounds: tried, Goal: new(0.0), Incomplete: incomplete,
			Counts: map[string]int{"sent": sent}},
		{Bench: "released", Ours: 100 * float64(released) / float64(max(1, tried)), Unit: "%", Better: report.Higher, Rounds: tried, Goal: new(80.0),
			Incomplete: incomplete},
	}, err
}
