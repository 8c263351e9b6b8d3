package releasebench

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// badVersion is the tag of an image that passes its readiness probe, and answers all other requests with status 500.
const badVersion = "bad"

// exposure sums up what bad releases did to the clients.
type exposure struct {
	// requests counts the requests to the canary's cluster after its first bad response and up to its last one, and bad
	// counts the bad responses among them.
	requests, bad int
	// elsewhere counts the bad responses from other clusters.
	elsewhere int
	// afterVerdict holds, for each release, the seconds from the failed check to the canary's last request.
	afterVerdict []float64
}

func (e *exposure) add(results httpload.Results) error {
	isBad := webapp.Has(webapp.HeaderVersion, badVersion)
	local := results.Where(webapp.Has(webapp.HeaderNode, canaryCluster))
	slices.SortFunc(local, func(a, b httpload.Result) int { return a.Sent.Compare(b.Sent) })
	var positions []int
	var longest time.Duration
	for i, r := range local {
		if isBad(r) {
			positions = append(positions, i)
		}
		if since, err := time.ParseDuration(r.Header.Get(webapp.HeaderSinceFailedCheck)); err == nil {
			longest = max(longest, since)
		}
	}
	if len(positions) < 2 {
		return errors.New("the bad image received too few requests for a measurement")
	}
	e.requests += positions[len(positions)-1] - positions[0]
	e.bad += len(positions) - 1
	e.elsewhere += len(results.Where(isBad)) - len(positions)
	e.afterVerdict = append(e.afterVerdict, longest.Seconds())
	return nil
}

func (b *bench) measureBadImage(ctx context.Context, s system) ([]report.Row, error) {
	var total exposure
	rolledBack := true
	err := b.withApps(ctx, s, 1, webapp.App{}, func(apps []*webapp.App) error {
		app := apps[0]
		app.Version = badVersion
		for round := 0; round < b.Rounds && rolledBack; round++ {
			app.Build++
			load := httpload.Start(ctx, requestsPerSecond, app.Gateways()...)
			stages, err := s.release(ctx, app)
			observe(ctx, 2*time.Second) // A gateway may use the canary after the rollback has been reported.
			if err := errors.Join(err, total.add(load.Stop())); err != nil {
				return err
			}
			rolledBack = len(stages) == 0
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	b.logf("%s sent %d of %d requests in %s to the bad image, and %d in other clusters", s, total.bad, total.requests, canaryCluster, total.elsewhere)
	rounds := len(total.afterVerdict)
	share := math.Round(100 * float64(total.bad) / float64(total.requests))
	rows := []report.Row{
		{Bench: "reached/first-cluster", Ours: share, Unit: "%", Better: report.Lower, Rounds: rounds, Goal: new(float64(canaryPercent))},
		{Bench: "reached/other-clusters", Ours: float64(total.elsewhere), Unit: "requests", Better: report.Lower, Rounds: rounds, Goal: new(0.0)},
	}
	if !rolledBack {
		return rows, nil
	}
	return append(rows,
		report.Row{Bench: "verdict-to-no-traffic/p50", Ours: stats.Median(total.afterVerdict), Unit: "s", Better: report.Lower, Rounds: rounds, Goal: new(1.0)},
		report.Row{Bench: "verdict-to-no-traffic/max", Ours: slices.Max(total.afterVerdict), Unit: "s", Better: report.Lower, Rounds: rounds, Goal: new(1.0)}), nil
}
