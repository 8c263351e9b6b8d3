package hook

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/driver"
)

var _ driver.StorageFencer = (*Driver)(nil)

// FencePeer implements driver.StorageFencer.
func (d *Driver) FencePeer(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return change(ctx, d, c, func(t target) (driver.Observation, error) { return t.hook.FencePeer(ctx, c) })
}

// UnfencePeer implements driver.StorageFencer.
func (d *Driver) UnfencePeer(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return change(ctx, d, c, func(t target) (driver.Observation, error) { return t.hook.UnfencePeer(ctx, c) })
}

// detach takes the volumes away from this cluster if the storage is synchronous, because a late write would reach the other
// cluster's data. For any other storage, it calls ifAsynchronous.
func (t target) detach(ctx context.Context, ifAsynchronous func(context.Context) error) error {
	if err := t.hook.Check(ctx); err != nil {
		return err
	}
	if !t.hook.Identity().StorageFencing {
		return ifAsynchronous(ctx)
	}
	return t.claims.Detach(ctx)
}

// recordDoubleMount applies only to the first epoch. In a later one, a standby's mount may be left from its time as the primary.
func (t target) recordDoubleMount(ctx context.Context, c driver.Call) error {
	if err := t.hook.Check(ctx); err != nil || !t.hook.Identity().StorageFencing || c.Epoch != 1 {
		return err
	}
	return t.claims.RecordDoubleMount(ctx)
}

// start starts the workloads of a primary.
func (t target) start(ctx context.Context) error {
	if t.hook.Identity().StorageFencing {
		if err := t.claims.Unblock(ctx); err != nil {
			return err
		}
	}
	return t.claims.Start(ctx)
}

// dropStaleMounts unmounts the volumes before this cluster takes over, because the other cluster has written to them.
func (t target) dropStaleMounts(ctx context.Context, c driver.Call) error {
	switch o := t.observe(ctx, c.Dataset); {
	case o.State == driver.StateUnknown:
		return fmt.Errorf("dataset %s: the hook cannot report the replica's state: %s", c.Dataset.Key(), o.Message)
	case c.Epoch == 1, o.Epoch == c.Epoch && (leads(o) || o.State == driver.StateClosed):
		return nil
	}
	return t.claims.Detach(ctx)
}

// checkStandby verifies that no pod can use the claims of a standby on synchronous storage.
func (t target) checkStandby(ctx context.Context, o driver.Observation) driver.Observation {
	if o.Synchronized = o.Synchronized && t.hook.Identity().StorageFencing; !o.Synchronized || o.Role != driver.RoleReplica {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, observeLimit)
	defer cancel()
	t.claims.ObserveDetached(ctx, &o)
	return o
}
