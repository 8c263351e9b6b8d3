package controller

import (
	"context"
	"errors"
	"sync"
	"time"

	toolscache "k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// sweepEvery is for what a cluster that was away, or an earlier leader, has left.
const sweepEvery = time.Minute

func (t *term) sweepSoon() {
	select {
	case t.sweeps <- struct{}{}:
	default:
	}
}

// sweepAlways leaves the clusters of a hub without policies alone, after one sweep.
func (t *term) sweepAlways(ctx context.Context, policies toolscache.Store) {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	for due := true; ; {
		select {
		case <-ctx.Done():
			return
		case <-t.sweeps:
			due = true
		case <-ticker.C:
		}
		if !due && len(policies.ListKeys()) == 0 {
			continue
		}
		err := t.sweep(ctx)
		if due = err != nil; due {
			t.Log.Debug("cannot delete all temporary namespaces of finished test restores", "error", err)
		}
	}
}

func (t *term) sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	var fleet v1alpha1.ClusterList
	if err := t.hub.List(ctx, &fleet); err != nil {
		return err
	}
	faults := make([]error, len(fleet.Items))
	var work sync.WaitGroup
	for i := range fleet.Items {
		if c := &fleet.Items[i]; c.HasJoined() {
			work.Go(func() { faults[i] = t.sweepCluster(ctx, c.Name) })
		}
	}
	work.Wait()
	return errors.Join(faults...)
}

// sweepCluster removes the namespaces of checks that no policy has under way. It reads the
// policies last: a namespace is made only for a check that was committed before.
func (t *term) sweepCluster(ctx context.Context, name string) error {
	cluster, err := t.clusters.of(name)
	if err != nil {
		return err
	}
	namespaces, err := cluster.Checks(ctx)
	if err != nil || len(namespaces) == 0 {
		return err
	}
	var policies v1alpha1.BackupPolicyList
	if err := t.hub.List(ctx, &policies); err != nil {
		return err
	}
	wanted := map[string]bool{}
	for i := range policies.Items {
		for _, b := range policies.Items[i].Status.Backups {
			if b.Phase == v1alpha1.BackupChecking && b.CheckedIn == name {
				wanted[velero.CheckNamespace(b)] = true
			}
		}
	}
	for _, namespace := range namespaces {
		if !wanted[namespace] {
			err = errors.Join(err, cluster.EndCheck(ctx, namespace))
		}
	}
	return err
}
