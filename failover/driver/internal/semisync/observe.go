package semisync

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	observationTimeout = 2 * time.Second
	// caughtUpTransactions is how little behind counts as without lag: a standby reports only a
	// few times a second.
	caughtUpTransactions = 1000
)

// standbysQuery lists the standbys whose guards have lately reported that they receive the log.
const standbysQuery = "SELECT cluster, received FROM tripod.standbys WHERE at > UTC_TIMESTAMP(6) - INTERVAL 3 SECOND ORDER BY cluster"

// awaited returns the standbys of which commits now wait for any one.
func (f *Flavor) awaited(ctx context.Context, c *server.Client) (standbys []string, err error) {
	status, err := c.Status(ctx, f.SourcePrefix+"status")
	if err != nil || status["Value"] != "ON" {
		return nil, err
	}
	rows, err := c.Rows(ctx, "SELECT cluster FROM tripod.awaited WHERE @@"+f.SourcePrefix+"enabled ORDER BY id")
	for _, row := range rows {
		standbys = append(standbys, row["cluster"])
	}
	return standbys, err
}

// Observe asks the guard's status and then the database itself.
func (d *Driver) Observe(ctx context.Context, set driver.Dataset) (o driver.Observation) {
	status, address, _ := d.guards.Host(set.Namespace, set.Name).Status()
	o = d.flavor.fromStatus(status)
	defer d.explain(set, &o)
	o.Checks = d.checks(set, status)
	switch {
	case o.Role == driver.RoleNone:
		d.keep(set.Key(), monitor{})
		d.progress.Delete(set.Key())
		return o
	case strings.HasPrefix(status.GetBusy(), "Start"):
		o.State, o.Message = driver.StateStopped, "the database is starting"
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, observationTimeout)
	defer cancel()
	if err := d.ask(ctx, set, address, func(c *server.Client) error { return d.observe(ctx, c, set, status, &o) }); err != nil {
		o.State, o.Message = driver.StateUnknown, err.Error()
	}
	return o
}

func (f *Flavor) fromStatus(s *agentv1.GuardStatus) driver.Observation {
	o := guardclient.Observation(s)
	o.Position.Bytes = f.Transactions(o.Position.Text)
	o.SupportsQuorum = s.GetSupportsSemisyncQuorum()
	return o
}

func (d *Driver) observe(ctx context.Context, c *server.Client, set driver.Dataset, status *agentv1.GuardStatus, o *driver.Observation) error {
	state, err := d.flavor.ReadState(ctx, c)
	if err != nil {
		return err
	}
	if state.Writable {
		o.Role, o.State, o.Position = driver.RolePrimary, driver.StateRunning, state.Position
		return d.observeStandbys(ctx, c, set, status, o)
	}
	if status.GetMode() == guardclient.Primary && status.GetBusy() == "Close" {
		return errors.New("the database is shutting down")
	}
	r := state.Replication
	o.Role, o.Position, o.LagSeconds = driver.RoleReplica, state.Position, r.Behind
	if r.Behind != nil {
		o.Replay = new(time.Duration(*r.Behind) * time.Second)
	}
	paused := status.GetVerifying() && r.Error == "" // a verification stops the SQL thread briefly
	if o.State = driver.StateStreaming; !r.Receives || !r.Applies && !paused {
		o.State, o.Message = driver.StateDetached, cmp.Or(r.Error, "the replica is not receiving the binlog")
	}
	observeCrashCheck(status.GetCrashCheck(), o)
	return nil
}

func (d *Driver) observeStandbys(ctx context.Context, c *server.Client, set driver.Dataset, status *agentv1.GuardStatus, o *driver.Observation) error {
	switch waitsFor, err := d.flavor.awaited(ctx, c); {
	case err != nil:
		return err
	case len(waitsFor) == 1 && slices.Contains(o.HeldSyncSet, waitsFor[0]):
		o.Acknowledges = waitsFor
	case slices.Equal(waitsFor, status.GetQuorum()):
		o.Quorum = waitsFor
	}
	standbys, err := c.Rows(ctx, standbysQuery)
	received := map[string]int64{}
	for _, standby := range standbys {
		name := standby["cluster"]
		o.Streaming, received[name] = append(o.Streaming, name), standby.Int("received")
		if received[name] >= o.Position.Bytes-caughtUpTransactions {
			o.CaughtUp = append(o.CaughtUp, name)
		}
	}
	if err == nil {
		progress, _ := d.progress.LoadOrStore(set.Key(), &standbyProgress{})
		progress.(*standbyProgress).observe(o, received, time.Now())
	}
	return err
}

// note keeps what a call has found. A caller that has stopped waiting has seen no failure.
func (d *Driver) note(ctx context.Context, set driver.Dataset, f finding, err error) {
	if !errors.As(err, &f.diverged) && err != nil {
		if f.diverged = d.found(set).diverged; ctx.Err() == nil {
			f.failure = "cannot continue: " + strings.TrimPrefix(err.Error(), "dataset "+set.Key()+": ")
		}
	}
	d.findings.Store(set.Key(), f)
}

func (d *Driver) found(set driver.Dataset) finding {
	stored, _ := d.findings.Load(set.Key())
	f, _ := stored.(finding)
	return f
}

func (d *Driver) explain(set driver.Dataset, o *driver.Observation) {
	switch f := d.found(set); {
	case !o.GuardKnown:
	case f.diverged != nil && o.Role == driver.RoleNone && o.State != driver.StateCopying:
		o.State, o.Message = driver.StateDiverged, f.diverged.Error()
	case o.State == driver.StateStreaming:
		o.Message = f.account
	case o.State != driver.StateRunning:
		o.Waits = cmp.Or(f.failure, o.Waits)
	}
}
