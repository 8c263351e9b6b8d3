package csiaddons

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver"
)

// resyncTimeout is how long the storage has to resume replication to a former primary, before that replica is reported
// as diverged. The controller first checks the mirror after 15 s. The report is withdrawn if replication resumes later.
const resyncTimeout = 20 * time.Second

// Resync makes the volumes a secondary. The storage finds out whether they hold writes that the
// primary lacks; the driver lets it overwrite them only with discard, and after a snapshot.
func (d *Driver) Resync(ctx context.Context, c driver.Call, discard bool) (done driver.Resynced, err error) {
	done.Observation, err = d.change(ctx, c, func(v volumes) error {
		f := follower{volumes: v, call: c}
		done.Method, done.Divergence, err = f.run(ctx, discard)
		return err
	})
	if diverged := (*driver.Diverged)(nil); errors.As(err, &diverged) {
		done.Observation = d.Observe(ctx, c.Dataset)
	}
	return done, err
}

// follower is one resynchronisation.
type follower struct {
	volumes
	call driver.Call
}

func (f follower) run(ctx context.Context, discard bool) (driver.Method, driver.Divergence, error) {
	var none driver.Divergence
	r, err := f.demote(ctx)
	if err != nil {
		return "", none, err
	}
	method, divergence := driver.MethodAttach, none
	switch {
	case r.Spec.State == stateResync:
		method = driver.MethodCopy
	case r.replicates():
	case !r.mayHaveDiverged():
		return "", none, fmt.Errorf("dataset %s is not receiving data from cluster %s; %s", f.Key(), f.call.Primary, r.says())
	case discard:
		method, divergence = driver.MethodCopy, r.divergence()
		err = f.discard(ctx, r)
	default:
		diverged := &driver.Diverged{Dataset: f.Key(), Divergence: r.divergence(), Reason: "the storage would overwrite that data (" + r.says() + ")"}
		return "", diverged.Divergence, errors.Join(diverged, f.remember(ctx, "", func(m *memory) { m.Diverged, m.Settled = true, false }))
	}
	if err == nil {
		err = f.finish(ctx)
	}
	return method, divergence, err
}

// remember writes the replica's memory.
func (f follower) remember(ctx context.Context, state string, change func(*memory)) error {
	return f.write(ctx, func(r *replication) (memory, string, error) {
		next, err := r.memory.follow(f.call)
		next = next.noting(r)
		change(&next)
		return next, state, err
	})
}

// demote ends all writing, and returns the object when the storage has judged the copy or has
// had its time for that.
func (f follower) demote(ctx context.Context) (*replication, error) {
	if err := f.remember(ctx, "", func(*memory) {}); err != nil {
		return nil, err
	}
	if err := f.claims.Evict(ctx); err != nil {
		return nil, err
	}
	_, r, err := f.get(ctx)
	if err != nil {
		return nil, err
	}
	if r.Spec.State == statePrimary {
		if err := f.claims.TryAwaitDetached(ctx, f.resyncTimeout); err != nil {
			return nil, err
		}
		if err := f.keepAsideBeforeDemotion(ctx, r); err != nil {
			return nil, err
		}
		if err := f.remember(ctx, stateSecondary, func(m *memory) { m.Settled = false }); err != nil {
			return nil, err
		}
	}
	if r, err = f.await(ctx, "the volumes to be demoted", (*replication).isSecondary); err != nil || r.memory.Diverged {
		return r, err
	}
	limited, cancel := context.WithTimeout(ctx, f.resyncTimeout)
	defer cancel()
	_, _ = f.await(limited, "the storage to report whether the volumes have diverged", func(r *replication) bool {
		return r.replicates() || r.Spec.State == stateResync || r.divergedBytes() > 0
	})
	_, r, err = f.get(ctx)
	return r, err
}

// discard lets the storage overwrite the copy, once every claim has its snapshot or an operator has waived them.
func (f follower) discard(ctx context.Context, r *replication) error {
	if err := f.keepAsideBeforeDiscard(ctx, r); err != nil {
		return err
	}
	return f.remember(ctx, stateResync, func(m *memory) { m.Whole, m.Settled, m.Diverged, m.Discards = false, false, false, m.Discards+1 })
}

// finish waits for the copy, however long it takes, and ends the permission to overwrite it.
func (f follower) finish(ctx context.Context) error {
	r, err := f.await(ctx, "the full resynchronization from cluster "+f.call.Primary, (*replication).replicates)
	if err != nil {
		return err
	}
	if problem := f.mismatch(r); problem != "" {
		return errors.New(problem)
	}
	if !r.memory.Settled {
		if err := f.dropAside(ctx, r); err != nil {
			return err
		}
	}
	if err := f.remember(ctx, stateSecondary, func(m *memory) { m.Whole, m.Settled, m.Diverged = true, true, false }); err != nil {
		return err
	}
	_, err = f.await(ctx, "the storage to resume replication", (*replication).replicates)
	return err
}

// mayHaveDiverged tells a split brain from the other causes of a failed resync: only a former primary can hold writes
// that its peer lacks. Any other replica must remain a failover target while its mirror is broken.
func (r *replication) mayHaveDiverged() bool {
	return r.divergedBytes() > 0 || r.memory.Diverged || r.phase() == phaseResyncFailed && r.memory.Whole && !r.memory.Settled
}

func (r *replication) divergence() driver.Divergence {
	fork := "the start of replication"
	if !r.memory.LastSync.IsZero() {
		fork = "the synchronization at " + r.memory.LastSync.UTC().Format(time.RFC3339)
	}
	return driver.Divergence{Measured: r.divergedBytes() > 0, Bytes: r.divergedBytes(), Fork: fork}
}
