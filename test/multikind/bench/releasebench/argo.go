package releasebench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const argoName = "Argo Rollouts 1.10"

// addArgoRollouts installs the controller in every cluster and adds it to the peers, if it has been built.
func (b *bench) addArgoRollouts(ctx context.Context, fleet *scenario.Fleet) error {
	crds := filepath.Join(b.Lab.BinDir, "argo-rollouts-crds")
	if _, err := os.Stat(crds); errors.Is(err, fs.ErrNotExist) {
		b.logf("Argo Rollouts is not measured, because %s does not exist. Run `make argo-rollouts` to include it", crds)
		return nil
	}
	b.peers = append(b.peers, &peer{name: argoName, kind: "Rollout", strategy: argoStrategy, finished: argoFinished})
	var installing errgroup.Group
	for _, cluster := range clusters {
		installing.Go(func() error {
			for _, arguments := range [][]string{{"apply", "--server-side", "--validate=false"}, {"wait", "--for=condition=Established"}} {
				if _, err := fleet.Kubectl(ctx, nil, append(arguments, "--context", lab.DirectContext(cluster), "-f", crds)...); err != nil {
					return err
				}
			}
			_, err := webapp.Apply(ctx, b.env.Direct[cluster], nil, "argo-rollouts.yaml")
			return err
		})
	}
	return installing.Wait()
}

// argoStrategy has the stages of Tripod's order, and shifts traffic with the built-in Traefik integration.
func argoStrategy(app *webapp.App, canary bool) string {
	var steps string
	if canary {
		steps = fmt.Sprintf("{setWeight: %d}", canaryPercent)
		if app.Version == badVersion {
			steps += fmt.Sprintf(", {pause: {duration: %ds}}, {analysis: {templates: [{templateName: http}]}}", checkDelaySeconds)
		}
	}
	return fmt.Sprintf("{canary: {stableService: %s, canaryService: canary, trafficRouting: {traefik: {weightedTraefikServiceName: weighted}}, "+
		"steps: [%s], scaleDownDelaySeconds: %d, abortScaleDownDelaySeconds: %[3]d}}", app.Name, steps, peerDrainSeconds)
}

func argoFinished(applied, current *unstructured.Unstructured) (bool, error) {
	hash := field(current, "status", "currentPodHash")
	switch {
	case hash == field(applied, "status", "currentPodHash"):
		return false, nil
	case field(current, "status", "abort") == "true":
		// An analysis that cannot reach the canary also aborts the rollout, but gives no verdict to measure.
		if status := field(current, "status"); !strings.Contains(status, "response code: 500") {
			return false, fmt.Errorf("the rollout was aborted without a failed check, and has the status %s", status)
		}
		return false, errAborted
	}
	return field(current, "status", "phase") == "Healthy" && field(current, "status", "stableRS") == hash, nil
}
