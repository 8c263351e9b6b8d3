package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	fewRoutes    = 10
	scaleSamples = 15
	// scaleGoal is the highest accepted ratio of the times beside many and few routes.
	scaleGoal = 1.5
	// minScalePause keeps Traefik's limit of five status writes a second from slowing the changes beside few routes.
	minScalePause = 300 * time.Millisecond
	// scaleDomain is reserved for the namespace, as the hosts of a team's gateway routes must be.
	scaleDomain = "scale.example.test"

	directRoute = `
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: direct}
spec:
  parentRefs: [{namespace: edge, name: public, sectionName: web}]
  hostnames: [%s]
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: %s}}]}]`
)

// scale adds its routes to one cluster. Three gateways that rebuild them at once would mostly wait for the lab's shared cores.
type scale struct {
	*bench
	httpRoutes dynamic.ResourceInterface
}

// remoteResource returns a client for the ledger's namespace in remoteCenter.
func (b *bench) remoteResource(resource schema.GroupVersionResource) (dynamic.ResourceInterface, error) {
	config, err := b.fleet.Lab.RESTConfig(lab.DirectContext(remoteCenter))
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	cluster, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return cluster.Resource(resource).Namespace(ledger.Namespace), nil
}

func (b *bench) measureScale(ctx context.Context) error {
	httpRoutes, err := b.remoteResource(schema.GroupVersionResource{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "httproutes"})
	if err := errors.Join(err, b.resetWeights(ctx)); err != nil {
		return err
	}
	s := scale{b, httpRoutes}
	_, err = b.fleet.Kubectl(ctx, nil, "--context", "hub", "annotate", "namespace", ledger.Namespace, v1alpha1.AnnotationHosts+"="+scaleDomain)
	if err != nil {
		return err
	}
	var written, proven, direct [2][]float64
	existing := 0
	for i, count := range []int{fewRoutes, b.Routes} {
		if err := s.addRoutes(ctx, existing, count); err != nil {
			return err
		}
		existing = count
		for n := range scaleSamples {
			toWritten, toProven, err := s.timeChange(ctx, nthWeight(n))
			if err != nil {
				return err
			}
			pause(ctx, max(toProven, minScalePause)) // Traefik rebuilds its configuration once more, after its own status write.
			toServed, err := s.timeDirectChange(ctx, fmt.Sprintf("v%d-%d.invalid", count, n))
			if err != nil {
				return err
			}
			pause(ctx, max(toServed, minScalePause))
			written[i], proven[i] = append(written[i], milliseconds(toWritten)), append(proven[i], milliseconds(toProven))
			direct[i] = append(direct[i], milliseconds(toServed))
			b.logf("beside %d routes: written after %.0f ms, proven after %.0f ms; Traefik alone took %.0f ms", count, written[i][n], proven[i][n], direct[i][n])
		}
	}
	row := func(name string, samples [2][]float64) report.Row {
		few := stats.Median(samples[0])
		return report.Row{Bench: fmt.Sprintf("%s/%d-routes/%s/p50", rowScale, b.Routes, name), Ours: stats.Median(samples[1]),
			Peer: fmt.Sprintf("beside %d routes", fewRoutes), Theirs: few, Unit: "ms", Rounds: scaleSamples}
	}
	total := row("proven", proven)
	total.Goal = new(scaleGoal * total.Theirs)
	return b.print(total, row("httproute-written", written), row("traefik-alone", direct))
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

// timeDirectChange writes an HTTPRoute without Tripod, and returns the time until the same gateway redirects to the new target.
func (s scale) timeDirectChange(ctx context.Context, target string) (time.Duration, error) {
	centers := s.fleet.Lab.Centers()
	probe := s.requests("direct."+scaleDomain, ledger.GatewayPort)[slices.IndexFunc(centers, func(c center.Plan) bool { return c.Name == remoteCenter })]
	start, manifest := time.Now(), fmt.Appendf(nil, directRoute, probe.Host, target)
	if _, err := s.httpRoutes.Patch(ctx, "direct", types.ApplyPatchType, manifest, metav1.PatchOptions{FieldManager: "bench"}); err != nil {
		return 0, err
	}
	err := retry(ctx, 10*time.Millisecond, changeTimeout, func() error {
		if result := probe.Send(ctx, 1)[0]; !strings.Contains(result.Header.Get("Location"), target) {
			return fmt.Errorf("the gateway does not redirect to %s: %w", target, result.Err)
		}
		return nil
	})
	return time.Since(start), err
}
