package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/internal/httpload"
)

const (
	changeTimeout = time.Minute
	proofSamples  = 100
	proofGoal     = 500 * time.Millisecond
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

// measureProof changes the balancers in turn. The pauses keep the gateways below Traefik's limit of five status writes a second.
func (b *bench) measureProof(ctx context.Context) error {
	samples := make([][]float64, len(b.balancers))
	for n := range proofSamples {
		for i, balancer := range b.balancers {
			start := time.Now()
			if err := balancer.setWeight(ctx, nthWeight(n)); err != nil {
				return err
			}
			samples[i] = append(samples[i], milliseconds(time.Since(start)))
			pause(ctx, 50*time.Millisecond)
		}
	}
	var figures []float64
	for i, s := range samples {
		figures = append(figures, percentile(s, 0.95))
		b.logf("%s: a change took %.1f ms at p50, and at most %.1f ms", b.balancers[i].name, percentile(s, 0.5), percentile(s, 1))
	}
	return b.compare(report.Row{Bench: rowProof + "/p95", Unit: "ms", Goal: milliseconds(proofGoal)}, figures)
}

func (b *bench) measureWeights(ctx context.Context) error {
	var failed []float64
	for _, balancer := range b.balancers {
		results, err := b.changeUnderLoad(ctx, balancer)
		slow := results.Where(func(r httpload.Result) bool { return r.Status != 0 && r.Done.Sub(r.Sent) > time.Second })
		b.logf("%s: %d requests and streams, of which %d failed and %d took over 1 s", balancer.name, len(results), len(results.Failed()), len(slow))
		if failure := results.Err(); failure != nil {
			timedOut := results.Where(func(r httpload.Result) bool { return errors.Is(r.Err, context.DeadlineExceeded) })
			b.logf("%v; %d of the failures were client timeouts", failure, len(timedOut))
		}
		if err != nil {
			return err
		}
		failed = append(failed, float64(len(results.Failed())))
	}
	return b.compare(report.Row{Bench: fmt.Sprintf("%s/%d-changes/failed", rowWeights, b.Changes), Unit: "requests", GoalIsZero: true}, failed)
}

// changeUnderLoad waits for each change, so that none is merged with the next. Half of the requests use HTTP/2.
func (b *bench) changeUnderLoad(ctx context.Context, balancer balancer) (_ httpload.Results, err error) {
	var requests []httpload.Request
	for _, r := range b.requests(weightedHost, balancer.port) {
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
		if err = balancer.setWeight(ctx, nthWeight(n)); (n+1)%100 == 0 {
			b.logf("%s: %d of %d weight changes, %d failed requests", balancer.name, n+1, b.Changes, len(load.Results().Failed()))
		}
	}
	return append(load.Stop(), stopStreams()...), err
}
