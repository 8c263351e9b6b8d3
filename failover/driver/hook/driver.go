package hook

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/failover/driver/socket"
)

const (
	observeLimit = 5 * time.Second
	// fenceLead is how long a fence waits for the hook before it deletes the pods all the same.
	fenceLead = time.Second
	// detachTimeout is how long the nodes of a former primary get to unmount mirrored volumes before a resynchronization.
	detachTimeout = 20 * time.Second
)

// Driver serves every dataset that names a hook.
type Driver struct {
	declared  map[string]Declared
	hooks     map[string]*socket.Client
	cluster   *claims.Cluster
	namespace string // the agent's
	turns     order.Turns
}

var (
	_ driver.Driver   = (*Driver)(nil)
	_ driver.Onlooker = (*Driver)(nil)
)

// Identity implements driver.Driver.
func (*Driver) Identity() driver.Identity {
	return driver.Identity{Name: Name, Version: "1", Unfenced: true, StorageFencing: true}
}

// Close ends the connections to the hooks.
func (d *Driver) Close() {
	for _, hook := range d.hooks {
		hook.Close()
	}
}

// target is a dataset's hook and claims.
type target struct {
	hook   *socket.Client
	claims claims.Set
}

// target refuses a hook of other namespaces in the words in which it refuses an unknown one.
func (d *Driver) target(dataset driver.Dataset) (target, error) {
	name := dataset.Parameters[Name]
	if !d.declared[name].serves(dataset.Namespace) {
		return target{}, fmt.Errorf("dataset %s: the agent in cluster %s has no hook %q configured for namespace %s. "+
			"Ask the cluster's administrator to declare the hook: %w",
			dataset.Key(), dataset.Cluster, name, dataset.Namespace, driver.ErrRefused)
	}
	set, err := d.cluster.Of(dataset)
	if err != nil {
		return target{}, fmt.Errorf("dataset %s: %w: %w", dataset.Key(), err, driver.ErrRefused)
	}
	return target{hook: d.hooks[name], claims: set}, nil
}

// Observe implements driver.Driver.
func (d *Driver) Observe(ctx context.Context, dataset driver.Dataset) driver.Observation {
	t, err := d.target(dataset)
	if err != nil {
		return driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, GuardKnown: true, Message: err.Error()}
	}
	return t.checkStandby(ctx, t.observe(ctx, dataset))
}

func (t target) observe(ctx context.Context, dataset driver.Dataset) driver.Observation {
	ctx, cancel := context.WithTimeout(ctx, observeLimit)
	defer cancel()
	o := t.hook.Observe(ctx, dataset)
	if o.HeldEpoch == 0 && (leads(o) || o.State == driver.StateClosed) { // the field is optional for a hook
		o.HeldEpoch = o.Epoch
	}
	return o
}

// change does an admitted call in the dataset's turn.
func change[Answer any](ctx context.Context, d *Driver, c driver.Call, do func(target) (Answer, error)) (none Answer, _ error) {
	t, err := d.target(c.Dataset)
	if err != nil {
		return none, err
	}
	done, err := d.turns.Take(ctx, c.Dataset)
	if err != nil {
		return none, err
	}
	defer done()
	if err := d.admit(ctx, c); err != nil {
		return none, err
	}
	return do(t)
}

// Promote starts the workloads when the hook is seen to be the primary. Where the hook cannot
// make a write wait, the target of a planned move starts them only when SetSyncSet opens it.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return change(ctx, d, c, func(t target) (driver.Observation, error) {
		if err := t.preparePromotion(ctx, c); err != nil {
			return driver.Observation{}, err
		}
		if o, err := t.hook.Promote(ctx, c); err != nil {
			return o, err
		}
		o := t.observe(ctx, c.Dataset)
		switch {
		case !leads(o) || o.Epoch != c.Epoch:
			return o, unconfirmed(c, "Promote", o)
		case len(c.SyncSet) > 1 && (!t.hook.Identity().ZeroLoss || t.hook.Identity().StorageFencing):
			return o, nil
		}
		return o, t.start(ctx)
	})
}

// preparePromotion stops the pods that must not write to the promoted volumes.
func (t target) preparePromotion(ctx context.Context, c driver.Call) error {
	if err := t.hook.Check(ctx); err != nil {
		return err
	}
	switch {
	case t.hook.Identity().StorageFencing:
		return t.dropStaleMounts(ctx, c)
	case len(c.SyncSet) > 1 && !leads(t.observe(ctx, c.Dataset)):
		// A workload that was deployed since the copy began to follow would write before it is opened.
		return t.claims.Evict(ctx)
	}
	return nil
}

// SetSyncSet implements driver.Driver.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return change(ctx, d, c, func(t target) (driver.Observation, error) {
		o, err := t.hook.SetSyncSet(ctx, c)
		if err != nil || !leads(o) {
			return o, err
		}
		return o, t.start(ctx)
	})
}

// Demote waits until the pods have ended and the volumes are detached, before the hook takes its last position.
func (d *Driver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return change(ctx, d, c, func(t target) (driver.Observation, error) {
		if err := t.claims.RequireVisibleUnmount(ctx); err != nil {
			return driver.Observation{}, err
		}
		if err := t.claims.Stop(ctx); err != nil {
			return driver.Observation{}, err
		}
		if err := t.detach(ctx, t.claims.AwaitDetached); err != nil {
			return driver.Observation{}, err
		}
		o, err := t.hook.Demote(ctx, c)
		if err != nil {
			return o, err
		}
		return o, t.confirmStop(ctx, c, "Demote")
	})
}

// Fence tells the hook first, and deletes the pods whatever it answers, and if it does not. A hook that
// cannot fence a volume in use succeeds when it is asked again.
func (d *Driver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return change(ctx, d, c, func(t target) (driver.Observation, error) {
		var o driver.Observation
		var told error
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			o, told = t.hook.Fence(ctx, c)
		}()
		select {
		case <-answered:
			if errors.Is(told, driver.ErrOlder) {
				return o, told
			}
		case <-time.After(fenceLead):
		}
		evicted := t.claims.Evict(ctx)
		<-answered
		if err := errors.Join(told, evicted); err != nil {
			return o, err
		}
		if err := t.detach(ctx, func(context.Context) error { return nil }); err != nil { // the hook has already stopped the writes
			return o, err
		}
		return o, t.confirmStop(ctx, c, "Fence")
	})
}

// confirmStop asks the hook anew, and has it try a write. The agent's own look comes after it.
func (t target) confirmStop(ctx context.Context, c driver.Call, method string) error {
	if o := t.observe(ctx, c.Dataset); !slices.Contains([]driver.State{driver.StateFenced, driver.StateClosed, driver.StateStopped}, o.State) {
		return unconfirmed(c, method, o)
	}
	c.Revision = 0
	probed, err := t.hook.Probe(ctx, c)
	if err == nil && probed.Writable {
		err = fmt.Errorf("dataset %s: hook %s reported that the call %s succeeded, but the replica still accepts writes",
			c.Dataset.Key(), c.Dataset.Parameters[Name], method)
	}
	return err
}

// Resync implements driver.Driver.
func (d *Driver) Resync(ctx context.Context, c driver.Call, discard bool) (driver.Resynced, error) {
	return change(ctx, d, c, func(t target) (driver.Resynced, error) {
		if c.Primary == "" || c.Primary == c.Dataset.Cluster {
			return driver.Resynced{}, fmt.Errorf("dataset %s: this replica cannot become a standby, "+
				"because the hub's request does not name another cluster as the primary: %w", c.Dataset.Key(), driver.ErrRefused)
		}
		if err := errors.Join(t.recordDoubleMount(ctx, c), t.claims.Evict(ctx)); err != nil {
			return driver.Resynced{}, err
		}
		if err := t.detach(ctx, func(ctx context.Context) error { return t.claims.TryAwaitDetached(ctx, detachTimeout) }); err != nil {
			return driver.Resynced{}, err
		}
		return t.hook.Resync(ctx, c, discard)
	})
}

// Probe is the hook's, and asks for a pod on the claims where a workload wants one.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	return change(ctx, d, c, func(t target) (driver.Probed, error) {
		probed, err := t.hook.Probe(ctx, c)
		if err != nil || !probed.Writable {
			return probed, err
		}
		unserved, err := t.claims.Unserved(ctx)
		if unserved != "" {
			probed.Writable, probed.Message = false, unserved
		}
		return probed, err
	})
}

// Unused implements driver.Onlooker.
func (d *Driver) Unused(ctx context.Context, dataset driver.Dataset) (string, error) {
	t, err := d.target(dataset)
	if err != nil {
		return "", err
	}
	return t.claims.Unused(ctx)
}

func leads(o driver.Observation) bool {
	return o.Role == driver.RolePrimary && o.State == driver.StateRunning
}

func unconfirmed(c driver.Call, method string, o driver.Observation) error {
	return fmt.Errorf("dataset %s: hook %s reported that the call %s succeeded, but its status contradicts that: role %s, state %s, "+
		"failover epoch %d (requested: %d), message %q",
		c.Dataset.Key(), c.Dataset.Parameters[Name], method, o.Role, o.State, o.Epoch, c.Epoch, o.Message)
}
