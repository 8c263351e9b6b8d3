package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/internal/httpload"
)

const (
	changeTimeout = time.Minute
	proofSamples  = 100
	proofGoal     = 500 * time.Millisecond
	proofPause    = 200 * time.Millisecond
	requestRate   = 200
)

// nthWeight differs from its predecessor and, at first, from 1. It includes 0, which takes the cluster out of the route.
func nthWeight(n int) int { return (n + 2) % 5 }

// setRouteWeight returns when the hub reports the changed route as proven in every cluster.
func (b *bench) setRouteWeight(ctx context.Context, weight int) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	hub, err := b.fleet.API()
	if err != nil {
		return err
	}
	g := &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: ledger.Namespace, Name: weightedService}}
	patch := fmt.Appendf(nil, `[{"op":"add","path":"/spec/endpoints/0/weight","value":%d}]`, weight)
	if err := hub.Patch(ctx, g, client.RawPatch(types.JSONPatchType, patch)); err != nil {
		return err
	}
	for len(g.UnprovenClusters()) > 0 { // The client's timeout ends each watch after a few seconds.
		watch, err := hub.Watch(ctx, &v1alpha1.GlobalServiceList{}, client.InNamespace(g.Namespace), client.MatchingFields{"metadata.name": g.Name},
			&client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: g.ResourceVersion}})
		if err != nil {
			return fmt.Errorf("wait for the proof of generation %d, with the reports %+v: %w", g.Generation, g.Status.Clusters, err)
		}
		for event := range watch.ResultChan() {
			if next, ok := event.Object.(*v1alpha1.GlobalService); ok {
				if g = next; len(g.UnprovenClusters()) == 0 {
					break
				}
			}
		}
		watch.Stop()
	}
	if len(g.Status.Active) < len(g.Spec.Endpoints) {
		return fmt.Errorf("only %v have proven the route, because the hub considers the other clusters lost", g.Status.Active)
	}
	return nil
}

// measureProof pauses between changes, to keep the gateways below Traefik's limit of five status writes a second.
func (b *bench) measureProof(ctx context.Context) error {
	var samples []float64
	for n := range proofSamples {
		start := time.Now()
		if err := b.setRouteWeight(ctx, nthWeight(n)); err != nil {
			return err
		}
		samples = append(samples, milliseconds(time.Since(start)))
		pause(ctx, proofPause)
	}
	b.logf("a change took %.1f ms at p50, and at most %.1f ms", stats.Median(samples), slices.Max(samples))
	return b.print(report.Row{Bench: rowProof + "/p95", Ours: stats.Percentile(samples, 95), Unit: "ms", Rounds: len(samples), Goal: new(milliseconds(proofGoal))})
}

func (b *bench) measureWeights(ctx context.Context) error {
	results, err := b.changeUnderLoad(ctx)
	slow := results.Where(func(r httpload.Result) bool { return r.Status != 0 && r.Done.Sub(r.Sent) > time.Second })
	b.logf("%d requests and streams, of which %d failed and %d took over 1 s", len(results), len(results.Failed()), len(slow))
	if failure := results.Err(); failure != nil {
		timedOut := results.Where(func(r httpload.Result) bool { return errors.Is(r.Err, context.DeadlineExceeded) })
		b.logf("%v; %d of the failures were client timeouts", failure, len(timedOut))
	}
	if err != nil {
		return err
	}
	return b.print(report.Row{Bench: fmt.Sprintf("%s/%d-changes/failed", rowWeights, b.Changes), Ours: float64(len(results.Failed())), Unit: "requests",
		Rounds: b.Changes, Goal: new(0.0), Counts: map[string]int{"sent": len(results)}})
}

// changeUnderLoad waits for each change, so that none is merged with the next. Half of the requests use HTTP/2.
func (b *bench) changeUnderLoad(ctx context.Context) (_ httpload.Results, err error) {
	var requests []httpload.Request
	for _, r := range b.requests(weightedHost, ledger.GatewayPort) {
		r.Timeout = 5 * time.Second
		overHTTP2 := r
		overHTTP2.HTTP2 = true
		requests = append(requests, r, overHTTP2)
	}
	stopStreams, load := httpload.HoldStreams(ctx, requests...), httpload.Start(ctx, requestRate, requests...)
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for n := 0; n < b.Changes && err == nil; n++ {
		<-pace.C
		if err = b.setRouteWeight(ctx, nthWeight(n)); (n+1)%100 == 0 {
			b.logf("%d of %d weight changes, %d failed requests", n+1, b.Changes, len(load.Results().Failed()))
		}
	}
	return append(load.Stop(), stopStreams()...), err
}
