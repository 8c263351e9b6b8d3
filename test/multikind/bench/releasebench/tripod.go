package releasebench

import (
	"cmp"
	"context"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

const drainSeconds = 1

// tripod releases with an order that has a weighted canary, and then one stage for each center.
type tripod struct{}

func (tripod) String() string { return "Tripod" }

func (tripod) deploy(ctx context.Context, app *webapp.App) error {
	app.RouteMode = "Nearest" // Each gateway uses its own cluster, as it does for the peers.
	app.PodPolicy = cmp.Or(app.PodPolicy, fmt.Sprintf("{drainSeconds: %d, maxSurgePercent: 100}", drainSeconds))
	return app.Deploy(ctx)
}

func (tripod) remove(ctx context.Context, app *webapp.App) error { return app.Remove(ctx) }

func (tripod) release(ctx context.Context, app *webapp.App) ([]interval, error) {
	spec := fmt.Sprintf(`
stages:
- {name: canary, clusters: {names: [%s]}, canary: {trafficPercent: %d}}
- {name: centers, oneAtATime: Center}
`, canaryCluster, canaryPercent)
	if app.Version == badVersion {
		spec += fmt.Sprintf("checks: [{name: http, initialDelaySeconds: %d, http: {port: 8080, path: /check, requests: 1}}]", checkDelaySeconds)
		_, err := runOrder(ctx, app, spec, v1alpha1.ReleaseFailed, v1alpha1.ReasonAnalysisFailed)
		return nil, err
	}
	order, err := runOrder(ctx, app, spec, v1alpha1.ReleaseSucceeded, "")
	if err != nil {
		return nil, err
	}
	// The stages cover the whole order, including its start and its completion.
	var stages []interval
	start := order.Status.StartedAt.Time
	for _, next := range order.Updates()[1:] {
		stages = append(stages, interval{start, next.StartedAt.Time})
		start = next.StartedAt.Time
	}
	return append(stages, interval{start, order.Status.FinishedAt.Time}), nil
}

func (tripod) releaseInOneStage(ctx context.Context, app *webapp.App) error {
	_, err := runOrder(ctx, app, "stages: [{name: all}]", v1alpha1.ReleaseSucceeded, "")
	return err
}

func runOrder(ctx context.Context, app *webapp.App, spec string, phase v1alpha1.ReleasePhase, reason string) (*webapp.Order, error) {
	if err := app.EditWorkload(ctx); err != nil {
		return nil, err
	}
	order, err := webapp.StartOrder(ctx, spec, app)
	if err != nil {
		return nil, err
	}
	return order, order.AwaitPhase(ctx, phase, reason)
}
