package csiaddons

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver"
)

const (
	observeLimit = 3 * time.Second
	// clockSkew is how far the storage's clock may be ahead of the agent's. It is added to
	// every age that is computed from the two.
	clockSkew = time.Second
)

// Observe implements driver.Driver.
func (d *Driver) Observe(ctx context.Context, dataset driver.Dataset) driver.Observation {
	ctx, cancel := context.WithTimeout(ctx, observeLimit)
	defer cancel()
	var o driver.Observation
	v, err := d.volumes(dataset)
	if err == nil {
		o, err = v.observe(ctx)
	}
	if err != nil {
		return driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, GuardKnown: true, Message: err.Error()}
	}
	return o
}

func (v volumes) observe(ctx context.Context) (driver.Observation, error) {
	_, r, err := v.get(ctx)
	if err != nil {
		return driver.Observation{}, err
	}
	if r.memory.Mode == "" {
		why := cmp.Or(v.checkClaims(ctx, r), v.whyNotManaged(r))
		return driver.Observation{Role: driver.RoleNone, State: driver.StateStopped, GuardKnown: true, Copy: driver.CopyEmpty,
			Message: why, Waits: "is waiting: " + why}, nil
	}
	var interval time.Duration
	var rollsBack bool
	var provisioner string
	if r.isPrimary() {
		interval, rollsBack, provisioner = v.schedule(ctx)
	}
	o := r.observation(v.Peers, interval, time.Now())
	if rollsBack {
		r.allowForRollback(&o, interval)
	}
	if r.isPrimary() {
		o.Checks = append(o.Checks, v.checkSnapshotClass(ctx, provisioner))
	} else if o.State == driver.StateDiverged {
		o.Checks = append(o.Checks, v.checkSnapshots(ctx, r))
	}
	if v.Parameters[networkFence] != "" {
		o.Checks = append(o.Checks, mirrorFenceCheck(v.fence(ctx)))
	}
	if r.isPrimary() || r.replicates() {
		o.Checks = append(o.Checks, driver.Check{Name: "Claims", Problem: v.mismatch(r)})
	}
	if v.mismatch(r) != "" {
		o.Streaming, o.Behind = nil, nil // what the storage says is not about all of the dataset
	}
	return o, nil
}

// observation is pure. The storage numbers no writes, so a position is only an epoch: a closed
// primary has it once the storage says that the other side holds its last write, and a replica
// while it follows in that epoch. A primary that runs has none. It tells instead how far the
// other side is behind.
func (r *replication) observation(peers []string, interval time.Duration, now time.Time) driver.Observation {
	m := r.memory
	o := driver.Observation{Role: driver.RoleNone, Epoch: m.Epoch, HeldEpoch: m.HeldEpoch, GuardKnown: true, Copy: driver.CopyPartial}
	if m.Whole {
		o.Copy = driver.CopyWhole
	}
	if m.Settled && m.Mode != modeFenced {
		o.Position = driver.Position{Text: fmt.Sprintf("the last write of epoch %d", m.Epoch), Bytes: m.Epoch}
	}
	switch {
	case m.Mode == modeClosed, m.Mode == modePrimary && m.Reopening:
		o.State = driver.StateClosed
	case m.Mode == modePrimary && r.isPrimary():
		r.observePrimary(&o, peers, interval, now)
	case m.Mode == modeFenced && r.isSecondary():
		o.State = driver.StateFenced
	case m.Mode == modeReplica && r.isSecondary():
		r.observeReplica(&o)
	default:
		o.State, o.Message, o.Waits = driver.StateStopped, r.says(), "is waiting for its storage: "+r.says()
	}
	return o
}

func (r *replication) observePrimary(o *driver.Observation, peers []string, interval time.Duration, now time.Time) {
	o.Role, o.State, o.Acknowledges = driver.RolePrimary, driver.StateRunning, r.memory.WaitsFor
	o.Position.Text, o.Message = fmt.Sprintf("epoch %d", r.memory.Epoch), r.mirrorProblem(interval, now)
	last, clock := r.lastSync(), driver.Check{Name: "StorageClock"}
	behind := now.Sub(last) + clockSkew
	switch {
	case last.IsZero() || len(peers) != 1:
	case behind < 0:
		clock.Problem = "the storage's clock is ahead of the agent's, so the possible data loss cannot be estimated: synchronize the two clocks"
	case o.Message == "":
		o.Streaming = peers
		fallthrough
	default:
		o.Behind = map[string]time.Duration{peers[0]: behind}
	}
	o.Checks = append(o.Checks, clock, driver.Check{Name: "Mirror", Problem: o.Message})
}

func (r *replication) observeReplica(o *driver.Observation) {
	m := r.memory
	o.Role, o.Message = driver.RoleReplica, r.says()
	if m.Settled {
		o.Position.Text = fmt.Sprintf("the data replicated so far in failover epoch %d", m.Epoch)
	}
	switch {
	case r.isCopying():
		o.State, o.Copy, o.Waits = driver.StateCopying, driver.CopyPartial, "is waiting for the storage system to complete a full copy; "+r.says()
	case r.replicates() && m.Settled && r.Spec.State == stateSecondary:
		o.State, o.Message = driver.StateStreaming, ""
	case m.Diverged && !r.replicates():
		o.Role, o.State = driver.RoleNone, driver.StateDiverged
		o.Message = (&driver.Diverged{Dataset: r.Namespace + "/" + r.Labels[labelDataset], Divergence: r.divergence(), Reason: r.says()}).Error()
	case m.Settled:
		o.State = driver.StateDetached
	default:
		o.Role, o.State, o.Waits = driver.RoleNone, driver.StateStopped, "is waiting for the storage system to resume replication"
	}
}
