package chartedits

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// requestsPerSecond is divided between the gateway and the Service's node port.
const requestsPerSecond = 50

var ruleInMessage = regexp.MustCompile(`\(rule (\w+)\)$`)

// Outcome is the result of one edit.
type Outcome struct {
	Edit string
	// Rule names the rule that refused the edit. It is empty if the edit was released and rolled back.
	Rule     string
	Requests httpload.Results
	Duration time.Duration
}

// Try applies an edit under load. Unless the hub refuses it, Try releases it and rolls it back. With keep, it then releases
// it again, so that later edits start from other values.
func (c *Chart) Try(ctx context.Context, edit Edit, keep bool) (outcome Outcome, err error) {
	nodePort, err := c.NodePort(ctx, c.Clusters[0])
	if err != nil {
		return outcome, err
	}
	before, err := c.inCluster(ctx)
	if err != nil {
		return outcome, err
	}
	load, start := httpload.Start(context.WithoutCancel(ctx), requestsPerSecond, c.Gateway(c.Clusters[0]), nodePort), time.Now()
	defer func() {
		if outcome.Edit, outcome.Requests, outcome.Duration = edit.Name, load.Stop(), time.Since(start); err != nil {
			err = fmt.Errorf("edit %s of %+v: %w", edit.Name, c.Released, err)
		}
	}()
	next, stable := c.Released, int64(0)
	edit.Apply(&next, c.serial)
	err = c.AwaitPlacement(ctx, "its stable revision", func(s v1alpha1.PlacementStatus) bool {
		stable = s.Release.StableRevision
		return s.Release.Order == nil
	})
	if err := errors.Join(err, c.Upgrade(ctx, next), c.checkCapacity(ctx, c.Released)); err != nil {
		return outcome, err
	}
	edited := c.Revision
	if outcome.Rule, err = c.release(ctx, edited, c.stagesFor(next), next, c.onHub()); err != nil || outcome.Rule != "" {
		return outcome, err
	}
	rule, err := c.release(ctx, stable, "{name: rollback}", c.Released, before)
	if err == nil && rule == "" && keep {
		c.Released = next
		rule, err = c.release(ctx, edited, "{name: again}", next, c.onHub())
	}
	if rule != "" {
		err = fmt.Errorf("the rule %s refused the way back, or the repetition", rule)
	}
	return outcome, err
}

// stagesFor varies the kind of release. Only a changed workload can have a canary.
func (c *Chart) stagesFor(next Values) string {
	switch old := c.Released; {
	case c.serial%2 == 0:
		return "{name: all}"
	case next.Deployment == old.Deployment && (next.Image != old.Image || next.Config != old.Config || next.Port != old.Port || next.Volume != old.Volume):
		return "{name: canary, canary: {trafficPercent: 50}}, {name: all}"
	}
	return "{name: groups, groupPercents: [50, 100]}"
}

// release returns the rule that refuses a revision, or waits until the cluster has exactly the revision's objects.
func (c *Chart) release(ctx context.Context, revision int64, stages string, v Values, objects []string) (rule string, _ error) {
	app := *c.App
	app.Revision = revision
	order, err := webapp.StartOrder(ctx, "stages: ["+stages+"]", &app)
	if err != nil {
		return "", err
	}
	if err := order.AwaitPhase(ctx, v1alpha1.ReleaseSucceeded, ""); err != nil {
		if found := ruleInMessage.FindStringSubmatch(order.Status.Message); found != nil && order.Status.Reason == v1alpha1.ReasonReleaseRefused {
			return found[1], nil
		}
		return "", err
	}
	if err := c.checkCapacity(ctx, v); err != nil {
		return "", err
	}
	return "", c.Env.Await(ctx, func(ctx context.Context) error {
		got, err := c.inCluster(ctx)
		if err == nil && !slices.Equal(got, objects) {
			return fmt.Errorf("after the release of revision %d, the cluster has %v, want %v", revision, got, objects)
		}
		return errors.Join(err, c.CheckCleanedUp(ctx, c.Clusters[0]))
	})
}

// checkCapacity does not wait, so it finds a replica count that an autoscaler would correct later.
func (c *Chart) checkCapacity(ctx context.Context, v Values) error {
	var server appsv1.Deployment
	err := c.Env.Direct[c.Clusters[0]].Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: fmt.Sprint("server-", v.Deployment)}, &server)
	if err == nil && *server.Spec.Replicas < 2 {
		return fmt.Errorf("Deployment %s has fallen to %d replicas", server.Name, *server.Spec.Replicas)
	}
	return err
}
