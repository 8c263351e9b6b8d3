// Package restore is the driver "velero": a dataset that is a whole namespace and has no copies
// but backups. A promotion restores the backup that the hub has committed, and a fence leaves
// the namespace without pods. No guard stops it, so elapsed time proves nothing.
package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// pace is how often a call looks at what it waits for.
	pace = 250 * time.Millisecond
	// answerEarly is how long before its deadline a call says what it still waits for, so that
	// the hub hears it.
	answerEarly = 3 * time.Second
)

// Entry is the driver in the list of built-in ones.
func Entry() catalog.Entry {
	own := traits.Set{FromBackup: true, WholeNamespace: true, NeverGuarded: true}
	return catalog.Entry{Name: v1alpha1.DriverVelero, Traits: own, Check: check, New: func(a catalog.Agent) (_ driver.Driver, err error) {
		d := &Driver{home: a.Namespace, log: a.Log, sights: map[string]sight{}}
		if a.RESTConfig != nil {
			d.cluster, err = velero.Connect(a.RESTConfig)
		}
		return d, err
	}}
}

func check(d *v1alpha1.Dataset) field.ErrorList {
	faults := catalog.EachParameter(d, func(string, string) error {
		return errors.New("the driver velero has no parameters, because it always backs up the whole namespace. Remove the parameters")
	})
	if d.Spec.Protection != v1alpha1.Asynchronous {
		faults = append(faults,
			field.Invalid(field.NewPath("spec", "protection"), d.Spec.Protection, "a restore loses what was written after its backup, "+
				"so the protection must be Asynchronous"))
	}
	return faults
}

// Driver keeps what it knows in the cluster, so every replica of the agent goes on from there.
type Driver struct {
	cluster velero.Cluster
	home    string // the agent's namespace
	log     *slog.Logger

	mu     sync.Mutex
	sights map[string]sight
}

// Identity implements driver.Driver.
func (d *Driver) Identity() driver.Identity {
	return driver.Identity{Name: v1alpha1.DriverVelero, Version: "1", Unfenced: true, Proof: "the backup is restored, and its workloads are available"}
}

// Fence implements driver.Driver. The volumes stay as they are.
func (d *Driver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	m, err := d.admit(ctx, c)
	if err != nil {
		return driver.Observation{}, err
	}
	return d.standDown(ctx, c, m, partFenced)
}

// Resync implements driver.Driver. A replica holds nothing, so only a former primary has
// something to do: it stops, if nobody could tell it to while it was lost.
func (d *Driver) Resync(ctx context.Context, c driver.Call, _ bool) (driver.Resynced, error) {
	m, err := d.admit(ctx, c)
	if err != nil {
		return driver.Resynced{}, err
	}
	if c.Primary == c.Dataset.Cluster {
		return driver.Resynced{}, fmt.Errorf("dataset %s: cluster %s cannot be a standby of itself: %w", c.Dataset.Key(), c.Primary, driver.ErrRefused)
	}
	var o driver.Observation
	if m.Used {
		o, err = d.standDown(ctx, c, m, partReplica)
	} else {
		o, err = d.become(ctx, c, m, partReplica)
	}
	return driver.Resynced{Method: driver.MethodNone, Observation: o}, err
}

// standDown notes the epoch before it stops anything, so that a promotion of an older one
// that is still at work ends at its next step.
func (d *Driver) standDown(ctx context.Context, c driver.Call, m *memory, then part) (driver.Observation, error) {
	m.Part = partStopping
	if err := d.remember(ctx, c.Dataset, m); err != nil {
		return driver.Observation{}, err
	}
	if err := d.await(ctx, c.Dataset, (&stopper{Driver: d, namespace: c.Dataset.Namespace, restores: m.restores()}).step); err != nil {
		return driver.Observation{}, err
	}
	d.cancelFileRestores(ctx, m)
	d.cancelReservation(ctx, c.Dataset.Namespace)
	return d.become(ctx, c, m, then)
}

// cancelFileRestores frees Velero's restore queue after the namespace's pods were stopped. A fence must not
// depend on Velero, so an error is only logged.
func (d *Driver) cancelFileRestores(ctx context.Context, m *memory) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	for _, name := range m.restores() {
		if err := d.cluster.CancelFileRestores(ctx, name); err != nil {
			d.log.Warn("cannot cancel an abandoned file-system restore, which may delay other restores", "restore", name, "error", err)
		}
	}
}

func (d *Driver) become(ctx context.Context, c driver.Call, m *memory, p part) (driver.Observation, error) {
	m.Part = p
	if err := d.remember(ctx, c.Dataset, m); err != nil {
		return driver.Observation{}, err
	}
	return d.Observe(ctx, c.Dataset), nil
}

// Demote implements driver.Driver.
func (d *Driver) Demote(_ context.Context, c driver.Call) (driver.Observation, error) {
	return driver.Observation{},
		fmt.Errorf("dataset %s is protected only by backups and has no replica to switch over to. Move it with tripodctl restore: %w",
			c.Dataset.Key(), driver.ErrRefused)
}

// SetSyncSet implements driver.Driver.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	for _, name := range c.SyncSet {
		if name != c.Dataset.Cluster {
			return driver.Observation{},
				fmt.Errorf("dataset %s cannot replicate synchronously to cluster %s, which holds no replica: %w", c.Dataset.Key(), name, driver.ErrRefused)
		}
	}
	return d.Observe(ctx, c.Dataset), nil
}

// Probe implements driver.Driver. The driver cannot write in an application that it does not
// know, so it goes by the application's own readiness probes.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	m, err := d.recall(ctx, c.Dataset)
	if err != nil || m.Part != partPrimary || m.Epoch != c.Epoch {
		return driver.Probed{Message: "this replica is not the current primary"}, err
	}
	waits, err := d.unavailable(ctx, c.Dataset.Namespace)
	probed := driver.Probed{Writable: err == nil && waits == "", Listening: true, Message: waits}
	if m.Objects.Refusal != "" {
		probed.Caveat = "the application runs without some objects of the backup, as approved. " + m.Objects.Refusal
	}
	return probed, err
}

// await repeats a step until it says that it waits for nothing, or fails.
func (d *Driver) await(ctx context.Context, set driver.Dataset, step func(context.Context) (waits string, _ error)) error {
	if deadline, bounded := ctx.Deadline(); bounded && time.Until(deadline) > 2*answerEarly {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-answerEarly))
		defer cancel()
	}
	ticker := time.NewTicker(pace)
	defer ticker.Stop()
	defer d.tell(set, "")
	for last := "is waiting for the Kubernetes API server to respond"; ; {
		waits, err := step(ctx)
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("dataset %s: the cluster %s", set.Key(), last)
		case err != nil:
			return fmt.Errorf("dataset %s: %w", set.Key(), err)
		case waits == "":
			return nil
		}
		last = waits
		d.tell(set, waits)
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}
