package csiaddons

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/utils/lru"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
)

const (
	// fenceTimeout ends an attempt early, so that the run shows the storage's error. The hub tries again.
	fenceTimeout     = 10 * time.Second
	maxCachedHandles = 4096
)

// sharedDriver serves volumes that two clusters can mount. The storage has no roles, so a cluster is the primary because it runs
// the workloads, and the other cluster has unmounted the volumes or is fenced.
type sharedDriver struct {
	cluster   *claims.Cluster
	namespace string // the agent's
	turns     order.Turns
	// handles maps the UID of a bound claim to its volume handle, which is immutable.
	handles *lru.Cache
	nodes   nodeAddressCache
}

var (
	_ driver.StorageFencer = (*sharedDriver)(nil)
	_ driver.Onlooker      = (*sharedDriver)(nil)
)

func newSharedDriver(cluster *claims.Cluster, namespace string) *sharedDriver {
	return &sharedDriver{cluster: cluster, namespace: namespace, handles: lru.New(maxCachedHandles)}
}

// Identity implements driver.Driver.
func (*sharedDriver) Identity() driver.Identity {
	return driver.Identity{Name: sharedName, Version: "1", Unfenced: true, StorageFencing: true,
		Proof: "the claims are bound to the shared volumes, and this cluster is the primary"}
}

// change executes a call in the dataset's turn, and observes the result.
func (d *sharedDriver) change(ctx context.Context, c driver.Call, do func(*sharedReplica) error) (driver.Observation, error) {
	done, err := d.turns.Take(ctx, c.Dataset)
	if err != nil {
		return driver.Observation{}, err
	}
	defer done()
	r, err := d.load(ctx, c.Dataset)
	if err == nil {
		err = do(r)
	}
	if err != nil {
		return driver.Observation{}, err
	}
	return r.observe(ctx)
}

// Promote starts the workloads. The target of a switchover starts them only when SetSyncSet opens it.
func (d *sharedDriver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(r *sharedReplica) error {
		next, err := r.state.promote(c, time.Now())
		if err != nil {
			return err
		}
		if _, err := r.volumeID(ctx); err != nil {
			return err
		}
		if c.Epoch > 1 && r.state.HeldEpoch != c.Epoch { // an existing mount has not seen the other cluster's writes
			if err := r.volumes.claims.Detach(ctx); err != nil {
				return err
			}
		}
		if err := r.save(ctx, next); err != nil || len(next.WaitsFor) > 0 {
			return err
		}
		return r.start(ctx, c)
	})
}

// SetSyncSet opens a primary.
func (d *sharedDriver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(r *sharedReplica) error { return r.start(ctx, c) })
}

// Demote implements driver.Driver.
func (d *sharedDriver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(r *sharedReplica) error {
		if err := r.volumes.claims.RequireVisibleUnmount(ctx); err != nil {
			return err
		}
		return r.stop(ctx, c, r.state.close)
	})
}

// Fence implements driver.Driver.
func (d *sharedDriver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(r *sharedReplica) error { return r.stop(ctx, c, r.state.fence) })
}

// Resync only stops the workloads, because there is no data to copy.
func (d *sharedDriver) Resync(ctx context.Context, c driver.Call, _ bool) (driver.Resynced, error) {
	o, err := d.change(ctx, c, func(r *sharedReplica) error { return r.stop(ctx, c, r.state.follow) })
	return driver.Resynced{Method: driver.MethodAttach, Observation: o}, err
}

// FencePeer implements driver.StorageFencer.
func (d *sharedDriver) FencePeer(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.changeFence(ctx, c, volumes.raiseFence)
}

// UnfencePeer implements driver.StorageFencer.
func (d *sharedDriver) UnfencePeer(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.changeFence(ctx, c, volumes.releaseFence)
}

func (d *sharedDriver) changeFence(ctx context.Context, c driver.Call, do func(volumes, context.Context, string) error) (driver.Observation, error) {
	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()
	return d.change(ctx, c, func(r *sharedReplica) (err error) {
		_, outdated := r.state.Admit(c)
		if r.state.PeerMark, err = r.state.PeerMark.Admit(c); err != nil || outdated != nil {
			return errors.Join(err, outdated)
		}
		if err := r.save(ctx, r.state.memory); err != nil {
			return err
		}
		// The holder names the peer, so that replacing that member of the Dataset does not lift its fence.
		return do(r.volumes, ctx, fmt.Sprintf("%s@%s", c.Dataset.Key(), c.Peer))
	})
}

// Probe makes no write. It checks that a pod runs on the volumes if a workload wants one.
func (d *sharedDriver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	r, err := d.load(ctx, c.Dataset)
	if err == nil {
		_, err = r.state.Admit(c)
	}
	if err != nil || r.state.Mode != modePrimary || len(r.state.WaitsFor) > 0 {
		return driver.Probed{Message: "the hub has not allowed the workloads in this cluster to start"}, err
	}
	unserved, err := r.volumes.claims.Unserved(ctx)
	return driver.Probed{Writable: err == nil && unserved == "", Message: unserved}, err
}

// Unused implements driver.Onlooker.
func (d *sharedDriver) Unused(ctx context.Context, dataset driver.Dataset) (string, error) {
	set, err := d.cluster.Of(dataset)
	if err != nil {
		return "", err
	}
	return set.Unused(ctx)
}
