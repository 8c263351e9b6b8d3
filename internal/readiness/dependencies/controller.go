// Package dependencies finds out who calls whom, from the clusters' Prometheus servers and the sessions of protected
// databases, and publishes it in Application.status.dependencies. No failover depends on it. See docs/dependencies.md.
package dependencies

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	clientretry "k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/retry"
)

const (
	// The pause after a round is pauseFactor times the round's duration, within these bounds, so large fleets are read less often.
	minPause, maxPause, pauseFactor = 20 * time.Second, 5 * time.Minute, 10
	// window is how far a round looks back. It covers the longest pause and a change of the hub's leader.
	window           = 10 * time.Minute
	clusterTimeout   = time.Minute
	parallelClusters = 4
)

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "dependencies", NewController: func(member component.Member) (component.Controller, error) {
	return controller{member}.run, nil
}}

type controller struct{ component.Member }

// fleet holds the hub's objects. They must not be modified.
type fleet struct {
	applications v1alpha1.ApplicationList
	datasets     v1alpha1.DatasetList
	services     v1alpha1.GlobalServiceList
	placements   v1alpha1.PlacementList
}

// run begins with a pause, because a new leader may have a failover to perform.
func (c controller) run(ctx context.Context) error {
	if err := c.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	previous := time.Now()
	for pause := minPause; ; {
		if retry.Sleep(ctx, pause) != nil {
			return nil
		}
		started := time.Now()
		if err := c.round(ctx, previous); err != nil && ctx.Err() == nil {
			c.Log.Warn("cannot update the observed dependencies of the applications", "error", err)
		}
		previous, pause = started, min(max(minPause, pauseFactor*time.Since(started)), maxPause)
	}
}

// round reads the proxies' logs from the time since.
func (c controller) round(ctx context.Context, since time.Time) error {
	var policy v1alpha1.InspectionPolicy
	if err := c.Client.Get(ctx, client.ObjectKey{Name: v1alpha1.InspectionPolicyName}, &policy); client.IgnoreNotFound(err) != nil {
		return err
	}
	var f fleet
	for _, list := range []client.ObjectList{&f.applications, &f.datasets, &f.services, &f.placements} {
		if err := c.Cache.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
	}
	var all observations
	if policy.Spec.Dependencies != nil {
		all = c.observeAll(ctx, newOwners(f), policy.Spec.Dependencies, since)
	}
	var failed error
	for i := range f.applications.Items {
		var next *v1alpha1.ObservedDependencies
		app := &f.applications.Items[i]
		if policy.Spec.Dependencies != nil {
			next = all.statusOf(app, time.Now())
		}
		failed = errors.Join(failed, c.publish(ctx, app, next))
	}
	return failed
}

func (c controller) observeAll(ctx context.Context, known *owners, spec *v1alpha1.DependencyObservation, since time.Time) observations {
	clusters := slices.DeleteFunc(slices.Clone(c.Catalog.Clusters()), func(c *v1alpha1.Cluster) bool { return !c.HasJoined() })
	slices.SortFunc(clusters, func(a, b *v1alpha1.Cluster) int { return strings.Compare(a.Name, b.Name) })
	all := make(observations, len(clusters))
	var group errgroup.Group
	group.SetLimit(parallelClusters)
	for i, cluster := range clusters {
		all[i] = newObservation(cluster, known)
		group.Go(func() error {
			if !meta.IsStatusConditionTrue(cluster.Status.Conditions, v1alpha1.ConditionLeased) {
				all[i].unread = "it is disconnected"
			} else if err := c.observe(ctx, all[i], spec, since); err != nil {
				all[i].unread = "the hub cannot read its workloads. See the hub's log"
				c.Log.Warn("cannot observe the dependencies in a cluster", "cluster", cluster.Name, "error", err)
			}
			return nil
		})
	}
	_ = group.Wait() // Failures are part of the observations.
	return all
}

func (c controller) observe(ctx context.Context, o *observation, spec *v1alpha1.DependencyObservation, since time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	api, err := c.Clusters.Clientset(o.cluster)
	if err != nil {
		return err
	}
	if err := o.inventory.read(ctx, api, c.Catalog); err != nil {
		return err
	}
	for _, source := range spec.Prometheus {
		if len(source.Clusters) > 0 && !slices.Contains(source.Clusters, o.cluster) {
			continue
		}
		if err := o.addTelemetry(ctx, c.Clusters.RESTConfig(o.cluster), source); err != nil {
			o.failure = fmt.Sprintf("the hub cannot query the Prometheus Service %s/%s. See the hub's log", source.Namespace, source.Service)
			c.Log.Warn("cannot read the calls of applications from Prometheus", "cluster", o.cluster, "service", source.Service, "error", err)
		}
	}
	o.addOpenSessions(c.Observation)
	return o.addProxiedSessions(ctx, api, since)
}

func (c controller) publish(ctx context.Context, app *v1alpha1.Application, next *v1alpha1.ObservedDependencies) error {
	if ctx.Err() != nil || equality.Semantic.DeepEqual(app.Status.Dependencies, next) {
		return nil
	}
	return client.IgnoreNotFound(clientretry.RetryOnConflict(clientretry.DefaultBackoff, func() error {
		var current v1alpha1.Application
		if err := c.Client.Get(ctx, client.ObjectKeyFromObject(app), &current); err != nil || current.UID != app.UID {
			return err
		}
		current.Status.Dependencies = next
		return c.WriteStatus(ctx, &current)
	}))
}
