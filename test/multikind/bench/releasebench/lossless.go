package releasebench

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// requiredReleases is the sample size that the goal of no failed requests refers to.
const requiredReleases = 100

// measureLossless counts the requests that fail while several applications are released again and again.
// After an error or an interrupt, it also returns the rows for the releases that have finished.
func (b *bench) measureLossless(ctx context.Context, s system) ([]report.Row, error) {
	releases := b.PeerReleases
	if s == (tripod{}) {
		releases = b.Releases
	}
	values := webapp.App{Replicas: 1}
	if b.Staged {
		values.Replicas = 2
	}
	var started, finished atomic.Int64
	var results httpload.Results
	err := b.withApps(ctx, s, min(b.Apps, releases), values, func(apps []*webapp.App) error {
		var requests []httpload.Request
		for _, app := range apps {
			requests = append(requests, app.Gateways()...)
		}
		load := httpload.Start(context.WithoutCancel(ctx), requestsPerSecond, requests...) // An interrupt must not fail requests.
		defer func() { results = load.Stop() }()
		releasing, releaseCtx := errgroup.WithContext(ctx)
		start := time.Now()
		for _, app := range apps {
			releasing.Go(func() error {
				for (b.TimeLimit == 0 || time.Since(start) < b.TimeLimit) && started.Add(1) <= int64(releases) {
					if err := b.releaseUnderLoad(releaseCtx, s, app); err != nil {
						return err
					}
					b.logf("%s finished release %d of %d; %d requests have failed", s, finished.Add(1), releases, len(load.Results().Failed()))
				}
				return nil
			})
		}
		if err := releasing.Wait(); err != nil {
			return err
		}
		observe(ctx, (peerDrainSeconds+1)*time.Second) // The last old pods stop in this time.
		return nil
	})
	if len(results) == 0 {
		return nil, err
	}
	failed := results.Failed()
	b.logf("%s failed %d of %d requests in %d releases", s, len(failed), len(results), finished.Load())
	for _, r := range failed[:min(10, len(failed))] {
		b.logf("the request to %s at %s failed: %v", r.Address, r.Sent.Format("15:04:05.000"), r.Err)
	}
	count := float64(finished.Load())
	incomplete := err != nil || count < float64(max(releases, requiredReleases))
	return []report.Row{{Bench: "failed-per-release", Ours: float64(len(failed)) / max(1, count), Unit: "requests", Better: report.Lower,
		Rounds: int(count), Goal: new(0.0), Incomplete: incomplete, Counts: map[string]int{"sent": len(results)}}}, err
}

func (b *bench) releaseUnderLoad(ctx context.Context, s system, app *webapp.App) error {
	if b.Staged {
		_, err := releaseNextBuild(ctx, s, app)
		return err
	}
	app.Build++
	if err := s.releaseInOneStage(ctx, app); err != nil {
		return err
	}
	return awaitBuild(ctx, app)
}

// releaseNextBuild changes a variable of the pods, releases it, and confirms that every gateway serves it.
func releaseNextBuild(ctx context.Context, s system, app *webapp.App) ([]interval, error) {
	app.Build++
	stages, err := s.release(ctx, app)
	if err != nil {
		return nil, err
	}
	return stages, awaitBuild(ctx, app)
}

func awaitBuild(ctx context.Context, app *webapp.App) error {
	return app.Env.Await(ctx, func(ctx context.Context) error {
		for _, request := range app.Gateways() {
			if got := request.Send(ctx, 1)[0].Header.Get(webapp.HeaderBuild); got != fmt.Sprint(app.Build) {
				return fmt.Errorf("the gateway at %s serves build %q after the release of build %d", request.Address, got, app.Build)
			}
		}
		return nil
	})
}
