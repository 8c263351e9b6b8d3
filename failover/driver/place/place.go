// Package place is the driver of a dataset that holds no data. Its primary role only says where
// an application runs, so a standby application without datasets moves by the same runs, plans,
// policies and approvals as any other.
//
// Nothing can be written to such a dataset. So every copy has all of it, no writer is left to
// stop, and the driver remembers nothing: a copy is what its grant says. The driver does not stop
// the application's pods, and its fence proves nothing about them.
package place

import (
	"context"
	"slices"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// end is where the log of every copy ends. A switchover takes 0 for a source that has not closed.
var end = driver.Position{Text: "empty", Bytes: 1}

// Entry is the driver in the list of the built-in ones.
func Entry() catalog.Entry {
	return catalog.Entry{Name: v1alpha1.DriverPlace, New: func(catalog.Agent) (driver.Driver, error) { return place{}, nil }}
}

type place struct{}

func (place) Identity() driver.Identity {
	return driver.Identity{Name: v1alpha1.DriverPlace, Version: "1", ZeroLoss: true, Empty: true,
		Proof: "this cluster is now the active cluster (the dataset holds no data to test)"}
}

func (place) Observe(_ context.Context, d driver.Dataset) driver.Observation {
	if d.Grant == nil {
		return observed(driver.RoleNone, driver.StateUnknown, 0)
	}
	if d.Grant.Primary {
		return primary(d, d.Grant.Epoch)
	}
	return observed(driver.RoleReplica, driver.StateStreaming, d.Grant.Epoch)
}

func observed(role driver.Role, state driver.State, epoch int64) driver.Observation {
	return driver.Observation{Role: role, State: state, Epoch: epoch, Position: end, Copy: driver.CopyWhole,
		Guarded: true, GuardKnown: true, LagBytes: new(int64), LagSeconds: new(int64)}
}

func primary(d driver.Dataset, epoch int64) driver.Observation {
	o := observed(driver.RolePrimary, driver.StateRunning, epoch)
	o.HeldEpoch, o.Answers = epoch, &driver.Answers{Enforced: true}
	others := slices.Sorted(slices.Values(d.Peers))
	o.Acknowledges, o.HeldSyncSet, o.Streaming, o.CaughtUp = others, others, others, others
	return o
}

func (place) Promote(_ context.Context, c driver.Call) (driver.Observation, error) {
	return primary(c.Dataset, c.Epoch), nil
}

func (place) SetSyncSet(_ context.Context, c driver.Call) (driver.Observation, error) {
	return primary(c.Dataset, c.Epoch), nil
}

func (place) Demote(_ context.Context, c driver.Call) (driver.Observation, error) {
	return observed(driver.RolePrimary, driver.StateClosed, c.Epoch), nil
}

func (place) Fence(_ context.Context, c driver.Call) (driver.Observation, error) {
	return observed(driver.RoleNone, driver.StateFenced, c.Epoch), nil
}

func (place) Probe(_ context.Context, c driver.Call) (driver.Probed, error) {
	return driver.Probed{Writable: c.Primary == c.Dataset.Cluster, Message: "the dataset holds no data, and counts as writable only in the active cluster"}, nil
}

func (place) Resync(_ context.Context, c driver.Call, _ bool) (driver.Resynced, error) {
	return driver.Resynced{Method: driver.MethodNone, Observation: observed(driver.RoleReplica, driver.StateStreaming, c.Epoch)}, nil
}

func (place) StartDrill(context.Context, driver.Drill) (string, error) {
	return "the dataset holds no data, so the drill had nothing to test", nil
}

func (place) StopDrill(context.Context, driver.Drill) error { return nil }
