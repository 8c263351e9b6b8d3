package archiving

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/sidecar"
)

const (
	// reasonReleasePending means that a replica still retains WAL or binlogs for a BackupPolicy that was deleted.
	reasonReleasePending = "ArchiveReleasePending"
	// releaseWarningDelay is how long a release may take before it causes an Event. The Event is repeated every hour.
	releaseWarningDelay = 5 * time.Minute
)

// reconcileDataset delivers the sidecars' configuration, and then has the agents add or remove the sidecars.
func (c *controller) reconcileDataset(ctx context.Context, name cache.ObjectName) error {
	d := named[v1alpha1.Dataset](c.datasets, name)
	var policy *v1alpha1.BackupPolicy
	if d != nil {
		policy = c.policyOf(d)
	}
	if policy == nil && (d == nil || d.Status.Archiver == nil) {
		c.deliveries.Delete(name)
		c.releaseWarnings.Delete(name)
		return nil
	}
	if policy == nil {
		return c.release(ctx, d)
	}
	c.releaseWarnings.Delete(name)
	s, err := c.settingsOf(ctx, policy)
	if err != nil {
		return err
	}
	if s.invalid != (problem{}) {
		c.datasetQueue.AddAfter(name, pollInterval)
		return nil
	}
	c.datasetQueue.AddAfter(name, deliveryInterval)
	// The status comes first, so that the Secrets are always deleted. A pod restarts no sooner than ten seconds after it.
	if err := c.setArchiver(ctx, d, &v1alpha1.DatasetArchiver{Policy: policy.Name, Sidecar: policy.Spec.Continuous.Sidecar}); err != nil {
		return err
	}
	return c.deliverAll(ctx, d, s.config(policy), policy.Spec.Continuous)
}

var errRunInProgress = errors.New("a run is changing the Dataset's primary")

func (c *controller) setArchiver(ctx context.Context, cached *v1alpha1.Dataset, archiver *v1alpha1.DatasetArchiver) error {
	if equality.Semantic.DeepEqual(cached.Status.Archiver, archiver) {
		return nil
	}
	if cached.Status.Run != "" { // A write during a change of primary could make the failover engine repeat a commit.
		return errRunInProgress
	}
	d := cached.DeepCopy()
	d.Status.Archiver = archiver
	return client.IgnoreNotFound(c.WriteStatus(ctx, d))
}

// deliverAll records the result for each cluster. continuous is nil during a release.
func (c *controller) deliverAll(ctx context.Context, d *v1alpha1.Dataset, config archive.Config, continuous *v1alpha1.ContinuousArchiving) error {
	var mu sync.Mutex
	results := map[string]delivery{}
	err := c.eachReplica(ctx, d, func(ctx context.Context, r *replicaClient) error {
		result := r.deliver(ctx, config, continuous)
		mu.Lock()
		defer mu.Unlock()
		results[r.cluster] = result
		return result.err
	})
	c.deliveries.Store(cache.MetaObjectToName(d), results)
	return err
}

// release makes every sidecar drop its stores, which frees the retained WAL or binlogs. It removes the sidecars only
// after all have done so, because no other process would free them. The pods are then replaced in one rolling restart.
func (c *controller) release(ctx context.Context, d *v1alpha1.Dataset) error {
	if d.Status.Archiver.Policy != "" {
		return c.setArchiver(ctx, d, &v1alpha1.DatasetArchiver{Sidecar: d.Status.Archiver.Sidecar})
	}
	err := c.deliverAll(ctx, d, archive.Config{}, nil)
	for _, r := range c.replicasOf(d) {
		if err == nil && !r.released() {
			err = fmt.Errorf("the archiver in cluster %s has not confirmed the release. Check that the cluster is connected, and read the log of container %s",
				r.cluster, sidecar.Name)
		}
	}
	if err != nil {
		c.warnOfRelease(ctx, d, err)
		return err
	}
	if d.Status.Run != "" {
		return errRunInProgress
	}
	if err := c.eachReplica(ctx, d, func(ctx context.Context, r *replicaClient) error { return r.deleteSecret(ctx) }); err != nil {
		return err
	}
	return c.setArchiver(ctx, d, nil)
}

func (c *controller) warnOfRelease(ctx context.Context, d *v1alpha1.Dataset, cause error) {
	name := cache.MetaObjectToName(d)
	if due, _ := c.releaseWarnings.LoadOrStore(name, time.Now().Add(releaseWarningDelay)); time.Now().After(due.(time.Time)) {
		c.releaseWarnings.Store(name, time.Now().Add(time.Hour))
		c.recordEvent(ctx, "Dataset", d, corev1.Event{Type: corev1.EventTypeWarning, Reason: reasonReleasePending,
			Message: "a replica may still retain WAL or binlogs for the deleted BackupPolicy: " + cause.Error()})
	}
}
