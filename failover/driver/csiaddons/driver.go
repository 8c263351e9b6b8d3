package csiaddons

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
)

// Driver keeps nothing of a dataset in its process.
type Driver struct {
	cluster       *claims.Cluster
	turns         order.Turns
	resyncTimeout time.Duration
}

var (
	_ driver.Driver   = (*Driver)(nil)
	_ driver.Onlooker = (*Driver)(nil)
)

// Identity implements driver.Driver.
func (*Driver) Identity() driver.Identity {
	return driver.Identity{Name: Name, Version: "1", Unfenced: true, Proof: "the storage system reports the volumes as primary"}
}

// change does a call in the dataset's turn, and observes what came of it.
func (d *Driver) change(ctx context.Context, c driver.Call, do func(volumes) error) (driver.Observation, error) {
	v, err := d.volumes(c.Dataset)
	if err != nil {
		return driver.Observation{}, err
	}
	done, err := d.turns.Take(ctx, c.Dataset)
	if err != nil {
		return driver.Observation{}, err
	}
	defer done()
	if err := do(v); err != nil {
		return driver.Observation{}, err
	}
	return v.observe(ctx)
}

// Promote makes the volumes the primary and starts their workloads. The target of a planned
// move starts none until SetSyncSet opens it: the move can return without a loss until then.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(v volumes) error {
		if err := v.prepareTakeover(ctx, c); err != nil {
			return err
		}
		err := v.write(ctx, func(r *replication) (memory, string, error) {
			next, err := r.memory.promote(c, time.Now())
			return next, statePrimary, err
		})
		if err != nil {
			return err
		}
		r, err := v.await(ctx, "the volumes to be promoted", (*replication).isPrimary)
		switch {
		case err != nil:
			return err
		case v.mismatch(r) != "":
			return errors.New(v.mismatch(r))
		case len(r.memory.WaitsFor) > 0:
			return nil
		}
		return v.start(ctx, c)
	})
}

// prepareTakeover comes before a replica's promotion, which csi-addons forces whenever the
// storage objects. A planned one waits for this side's word that it is in step, too. Any other
// activates the dataset's NetworkFence, if it has one.
func (v volumes) prepareTakeover(ctx context.Context, c driver.Call) error {
	_, r, err := v.get(ctx)
	if err != nil {
		return err
	}
	switch _, err := r.memory.promote(c, time.Time{}); {
	case err != nil:
		return err
	case r.memory.Mode == modeFenced:
		return v.dropAside(ctx, r) // the volumes keep the data that Fence has saved
	case r.memory.Mode != modeReplica:
		return nil
	case len(others(c)) == 0:
		return v.tryRaiseFence(ctx)
	}
	// A workload that was deployed since the copy began to follow would write before it is opened.
	if err := v.claims.Evict(ctx); err != nil {
		return err
	}
	_, err = v.await(ctx, "the volumes in this cluster to be in sync", (*replication).isSynchronized)
	return err
}

// SetSyncSet opens a primary. It refuses every sync set but the empty one.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(v volumes) error { return v.start(ctx, c) })
}

// start starts a primary's workloads. The memory comes last: the hub asks again for as long as
// the copy says that it waits, or is closed.
func (v volumes) start(ctx context.Context, c driver.Call) error {
	return v.write(ctx, func(r *replication) (memory, string, error) {
		next, err := r.memory.open(c)
		if err == nil {
			err = v.claims.Start(ctx)
		}
		return next, "", err
	})
}

// Demote waits until the pods have ended and the volumes are detached. It then demotes the volumes, and waits until the storage
// reports that the other side has their last write.
func (d *Driver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(v volumes) error {
		closed := func(state string, settled bool) error {
			return v.write(ctx, func(r *replication) (memory, string, error) {
				next, err := r.memory.close(c)
				next.Settled = settled
				return next.noting(r), state, err
			})
		}
		if fence, err := v.fence(ctx); err != nil && !apierrors.IsNotFound(err) {
			return err
		} else if problem := fenceProblem(fence, err); problem != "" {
			return refuse(c, "%s", problem)
		}
		if err := v.claims.RequireVisibleUnmount(ctx); err != nil {
			return err
		}
		if err := closed("", false); err != nil {
			return err
		}
		if err := v.claims.Stop(ctx); err != nil {
			return err
		}
		if err := v.claims.AwaitDetached(ctx); err != nil {
			return err
		}
		if err := closed(stateSecondary, false); err != nil {
			return err
		}
		r, err := v.await(ctx, "the peer cluster to receive the last write", (*replication).isSynchronized)
		if err != nil {
			return err
		}
		if problem := v.mismatch(r); problem != "" {
			return refuse(c, "%s", problem)
		}
		return closed(stateSecondary, true)
	})
}

// Fence deletes the pods and demotes the volumes, so that no new pod can mount them.
func (d *Driver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(v volumes) error {
		fenced := func(state string) error {
			return v.write(ctx, func(r *replication) (memory, string, error) {
				next, err := r.memory.fence(c)
				return next.noting(r), state, err
			})
		}
		if err := fenced(""); err != nil {
			return err
		}
		if err := v.claims.Evict(ctx); err != nil {
			return err
		}
		_, r, err := v.get(ctx)
		if err != nil {
			return err
		}
		if r.Spec.State == statePrimary {
			if err := v.claims.TryAwaitDetached(ctx, v.resyncTimeout); err != nil {
				return err
			}
			v.tryKeepAside(ctx, r)
		}
		if err := fenced(stateSecondary); err != nil {
			return err
		}
		_, err = v.await(ctx, "the volumes to be demoted", (*replication).isSecondary)
		return err
	})
}

// Probe makes no write, because the agent mounts no volume. It asks whether the storage has the
// volumes as the primary, and whether a pod runs on them where a workload wants one.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	v, err := d.volumes(c.Dataset)
	if err != nil {
		return driver.Probed{}, err
	}
	_, r, err := v.get(ctx)
	if err != nil {
		return driver.Probed{}, err
	}
	if _, err := r.memory.Admit(c); err != nil {
		return driver.Probed{}, err
	}
	if r.memory.Mode != modePrimary || !r.isPrimary() {
		return driver.Probed{Message: r.says()}, nil
	}
	if len(r.memory.WaitsFor) > 0 {
		return driver.Probed{Listening: true, Message: "the storage has promoted the volumes to primary, " +
			"but the hub has not yet allowed the workloads to write to them"}, nil
	}
	unserved, err := v.claims.Unserved(ctx)
	return driver.Probed{Writable: err == nil && unserved == "", Listening: true, Message: unserved}, err
}

// Unused implements driver.Onlooker.
func (d *Driver) Unused(ctx context.Context, dataset driver.Dataset) (string, error) {
	v, err := d.volumes(dataset)
	if err != nil {
		return "", err
	}
	return v.claims.Unused(ctx)
}

// noting keeps the last synchronisation of a primary that is about to be demoted.
func (m memory) noting(r *replication) memory {
	if last := r.lastSync(); !last.IsZero() && r.Spec.State == statePrimary {
		m.LastSync = last
	}
	return m
}
