package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	fewRoutes    = 10
	scaleSamples = 20
	// scaleGoal is the highest accepted ratio of the times beside many and few routes.
	scaleGoal = 1.5
)

// scale adds its routes to one cluster. Three gateways that rebuild them at once would mostly wait for the lab's shared cores.
type scale struct {
	*bench
	httpRoutes dynamic.ResourceInterface
}

func (b *bench) measureScale(ctx context.Context) error {
	config, err := b.fleet.Lab.RESTConfig(lab.DirectContext(remoteCenter))
	if err != nil {
		return err
	}
	config.QPS = -1
	cluster, err := dynamic.NewForConfig(config)
	if err := errors.Join(err, b.resetBalancers(ctx)); err != nil {
		return err
	}
	resource := schema.GroupVersionResource{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "httproutes"}
	s := scale{b, cluster.Resource(resource).Namespace(ledger.Namespace)}
	var written, proven [2][]float64
	for i, count := range []int{fewRoutes, b.Routes} {
		if err := s.addRoutes(ctx, count); err != nil {
			return err
		}
		for n := range scaleSamples {
			toWritten, toProven, err := s.timeChange(ctx, nthWeight(n))
			if err != nil {
				return err
			}
			written[i], proven[i] = append(written[i], milliseconds(toWritten)), append(proven[i], milliseconds(toProven))
			pause(ctx, toProven) // Traefik rebuilds its configuration once more, after its own status write.
		}
		b.logf("beside %d routes, changes were written after %.0f ms and proven after %.0f ms", count, written[i], proven[i])
	}
	row := func(name string, samples [2][]float64) report.Row {
		few := percentile(samples[0], 0.5)
		return report.Row{Bench: fmt.Sprintf("%s/%d-routes/%s/p50", rowScale, b.Routes, name), Ours: percentile(samples[1], 0.5),
			Peer: fmt.Sprintf("beside %d routes", fewRoutes), Theirs: few, Unit: "ms", Goal: scaleGoal * few}
	}
	return b.print(row("proven", proven), row("httproute-written", written))
}

// timeChange returns the times until the agent has written the HTTPRoute, and until the route is proven.
func (s scale) timeChange(ctx context.Context, weight int) (written, proven time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	options := metav1.ListOptions{LabelSelector: v1alpha1.LabelGlobalService + "=" + weightedService}
	before, err := s.httpRoutes.List(ctx, options)
	if err != nil {
		return 0, 0, err
	}
	generations := map[string]int64{}
	for _, route := range before.Items {
		generations[route.GetName()] = route.GetGeneration()
	}
	options.ResourceVersion = before.GetResourceVersion()
	watch, err := s.httpRoutes.Watch(ctx, options)
	if err != nil {
		return 0, 0, err
	}
	start, done := time.Now(), make(chan struct{})
	go func() {
		defer close(done)
		for event := range watch.ResultChan() {
			if route, ok := event.Object.(metav1.Object); ok && route.GetGeneration() > generations[route.GetName()] {
				generations[route.GetName()], written = route.GetGeneration(), time.Since(start)
			}
		}
	}()
	err = s.setRouteWeight(ctx, weight)
	proven = time.Since(start)
	watch.Stop()
	if <-done; err == nil && written == 0 {
		err = errors.New("the route was reported as proven, but no HTTPRoute changed")
	}
	return written, proven, err
}
