package releasebench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/watch"
	watchtools "k8s.io/client-go/tools/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// peerDrainSeconds is how long the peers' old pods keep running. The peers do not ask the gateway whether it has
// removed a pod, so they get more time than Tripod. Their rollouts do not wait for it.
const peerDrainSeconds = 5

var errAborted = errors.New("the rollout was aborted")

// peer is a pipeline that applies a workload directly to one cluster after another, and waits for each rollout.
type peer struct {
	name, kind     string
	preStopSeconds int
	strategy       func(app *webapp.App, canary bool) string
	// finished compares a workload with the response to its apply request. It returns errAborted after a rollback.
	finished func(applied, current *unstructured.Unstructured) (bool, error)
}

func deploymentPeer(name string, preStopSeconds int) *peer {
	return &peer{
		name: name, kind: "Deployment", preStopSeconds: preStopSeconds,
		strategy: func(*webapp.App, bool) string { return "{rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}}" },
		finished: func(_, d *unstructured.Unstructured) (bool, error) {
			want := field(d, "spec", "replicas")
			return field(d, "status", "replicas") == want && field(d, "status", "updatedReplicas") == want && field(d, "status", "availableReplicas") == want, nil
		},
	}
}

// field formats a field of any type, because a Rollout has its observedGeneration in a string.
func field(object *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedFieldNoCopy(object.Object, path...)
	return fmt.Sprint(value)
}

func (p *peer) String() string { return p.name }

func (p *peer) deploy(ctx context.Context, app *webapp.App) error {
	app.Kind, app.PreStopSeconds = p.kind, p.preStopSeconds
	var deploying errgroup.Group
	for _, cluster := range app.Clusters {
		deploying.Go(func() error {
			if _, err := webapp.Apply(ctx, app.Env.Direct[cluster], app, "namespace.yaml", "service.yaml", "peer-route.yaml"); err != nil {
				return err
			}
			return p.rollOut(ctx, *app, cluster, false)
		})
	}
	if err := deploying.Wait(); err != nil {
		return err
	}
	return app.AwaitGateways(ctx)
}

func (p *peer) release(ctx context.Context, app *webapp.App) (stages []interval, err error) {
	for _, cluster := range app.Clusters {
		start := time.Now()
		if err := p.rollOut(ctx, *app, cluster, cluster == canaryCluster); errors.Is(err, errAborted) && app.Version == badVersion {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		stages = append(stages, interval{start, time.Now()})
	}
	return stages, nil
}

func (p *peer) releaseInOneStage(ctx context.Context, app *webapp.App) error {
	var releasing errgroup.Group
	for _, cluster := range app.Clusters {
		releasing.Go(func() error { return p.rollOut(ctx, *app, cluster, false) })
	}
	return releasing.Wait()
}

func (p *peer) rollOut(ctx context.Context, app webapp.App, cluster string, canary bool) error {
	ctx, cancel := context.WithTimeout(ctx, app.Env.Timeout)
	defer cancel()
	app.Strategy = p.strategy(&app, canary)
	applied, err := webapp.Apply(ctx, app.Env.Direct[cluster], &app, "workload.yaml")
	if err != nil {
		return err
	}
	list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": applied.GetAPIVersion(), "kind": p.kind + "List"}}
	watcher, err := app.Env.Direct[cluster].Watch(ctx, list, client.InNamespace(app.Namespace))
	if err != nil {
		return err
	}
	_, err = watchtools.UntilWithoutRetry(ctx, watcher, func(event watch.Event) (bool, error) {
		current, ok := event.Object.(*unstructured.Unstructured)
		if !ok || current.GetGeneration() < applied.GetGeneration() || field(current, "status", "observedGeneration") != fmt.Sprint(current.GetGeneration()) {
			return false, nil
		}
		return p.finished(applied, current)
	})
	if err != nil {
		return fmt.Errorf("wait for %s %s in %s: %w", p.kind, app.Key(), cluster, err)
	}
	return nil
}

func (p *peer) remove(ctx context.Context, app *webapp.App) error { return app.RemoveFromClusters(ctx) }
