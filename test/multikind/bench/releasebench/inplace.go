package releasebench

import (
	"context"
	"errors"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// measureInPlace counts the pods that serve a new image with their old UID and IP address.
func (b *bench) measureInPlace(ctx context.Context, s system) ([]report.Row, error) {
	var kept int
	var results httpload.Results
	values := webapp.App{Replicas: b.Pods, Divide: true, PodPolicy: fmt.Sprintf("{method: InPlace, minAvailablePercent: 50, drainSeconds: %d}", drainSeconds)}
	err := b.withApps(ctx, s, 1, values, func(apps []*webapp.App) error {
		app := apps[0]
		before, err := app.Identities(ctx)
		if err != nil || len(before) != b.Pods {
			return errors.Join(err, fmt.Errorf("found %d pods before the update, want %d", len(before), b.Pods))
		}
		load := httpload.Start(ctx, requestsPerSecond, app.Gateways()...)
		defer load.Stop()
		app.Version = "v2"
		if _, err := runOrder(ctx, app, "stages: [{name: centers, oneAtATime: Center, groupPercents: [50, 100]}]", v1alpha1.ReleaseSucceeded, ""); err != nil {
			return err
		}
		for _, cluster := range clusters { // Kubernetes could still replace the pods when the agent resumes the Deployment.
			if err := b.env.Await(ctx, func(ctx context.Context) error { return app.CheckCleanedUp(ctx, cluster) }); err != nil {
				return err
			}
		}
		results = load.Stop()
		kept, err = countKept(ctx, app, before)
		return err
	})
	if err := results.Err(); err != nil {
		b.logf("%v", err)
	}
	if err != nil {
		return nil, err
	}
	return []report.Row{
		{Bench: "kept-uid-and-ip", Ours: float64(kept), Unit: "pods", Better: report.Higher, Goal: new(float64(b.Pods))},
		{Bench: "failed", Ours: float64(len(results.Failed())), Unit: "requests", Better: report.Lower, Goal: new(0.0)},
	}, nil
}

func countKept(ctx context.Context, app *webapp.App, before map[string]string) (kept int, err error) {
	served := map[string]string{}
	for _, request := range app.Gateways() {
		for _, r := range request.Send(ctx, 2*len(before)) { // The gateway's round robin reaches each pod several times.
			served[r.Node+"/"+r.Header.Get(webapp.HeaderPod)] = r.Header.Get(webapp.HeaderVersion)
		}
	}
	after, err := app.Identities(ctx)
	for pod, identity := range before {
		if after[pod] == identity && served[pod] == app.Version {
			kept++
		}
	}
	return kept, err
}
