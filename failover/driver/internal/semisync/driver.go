// Package semisync is the driver logic that MariaDB and MySQL share: replication by GTID with
// semi-synchronous commits. The guard does what needs the files or the process. The driver queries
// the database over TLS and makes the decisions.
package semisync

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/internal/mysql/mycnf"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/internal/retry"
)

// Driver implements driver.Driver.
type Driver struct {
	*monitors
	flavor *Flavor
	guards guardclient.Hosts
	// findings hold a finding for each dataset's key.
	findings sync.Map
	// inspections hold the last inspection for each dataset's key.
	inspections sync.Map
	// progress holds a *standbyProgress for the key of each dataset whose primary is here.
	progress sync.Map
}

// finding is what the last promotion or resynchronisation has left for later observations.
type finding struct {
	diverged *driver.Diverged
	// account says what was taken back, and failure why the call failed.
	account, failure string
}

// New returns a driver that connects to nothing yet.
func New(flavor *Flavor, guards guardclient.Hosts, secrets catalog.Secrets) *Driver {
	return &Driver{flavor: flavor, guards: guards, monitors: &monitors{hosts: guards, secrets: secrets, open: map[string]monitor{}}}
}

// Identity says what the driver can do.
func (d *Driver) Identity() driver.Identity {
	return driver.Identity{Name: d.flavor.Name, Version: d.flavor.Version, ZeroLoss: true}
}

func (d *Driver) beginIdle(ctx context.Context, c driver.Call) (*guardclient.Copy, error) {
	g, err := guardclient.BeginIdle(ctx, d.guards, c)
	if err != nil {
		return nil, err
	}
	if g.Options = d.flavor.Options(c.Dataset.Parameters); g.Status.GetSettings() == nil {
		g.Options = d.flavor.optionsOfEveryGuard(c.Dataset.Parameters)
	}
	return g, nil
}

// optionsOfEveryGuard leaves out the options with which the guard of release 7db1377 would not start.
// Neither that guard nor a drill runs events, and a drill lacks the files that my.cnf may name.
func (f *Flavor) optionsOfEveryGuard(parameters map[string]string) map[string]string {
	options := f.Options(parameters)
	delete(options, "event_scheduler")
	delete(options, mycnf.Parameter)
	return options
}

// Promote makes this copy the primary at the call's epoch. Of several standbys it waits for one.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := d.beginIdle(ctx, c)
	if err != nil {
		return driver.Observation{}, err
	}
	g.Call.SyncSet = choose(g.Standbys(), g.Status.GetWaitsFor(), g.Standbys())
	if err = checkPromotable(ctx, g); err == nil {
		err = g.BecomePrimary(ctx)
	}
	if err == nil {
		err = d.prove(ctx, g)
	}
	d.note(ctx, c.Dataset, finding{}, err)
	if err != nil {
		return driver.Observation{}, err
	}
	return d.Observe(ctx, c.Dataset), nil
}

// prove writes past the log, because the standby may not be there yet.
func (d *Driver) prove(ctx context.Context, g *guardclient.Copy) error {
	set := g.Call.Dataset
	err := d.ask(ctx, set, g.Address, func(c *server.Client) error {
		return c.Exec(ctx, "REPLACE INTO tripod.probe (cluster, epoch, at) VALUES (?, ?, UTC_TIMESTAMP(6))", set.Cluster, g.Call.Epoch)
	})
	if err != nil {
		return fmt.Errorf("dataset %s: cannot write a test row to the database: %w", set.Key(), err)
	}
	return nil
}

// Demote stops this primary in order.
func (d *Driver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := guardclient.Begin(d.guards, c)
	if err != nil {
		return driver.Observation{}, err
	}
	if err := g.Close(ctx); err != nil {
		return driver.Observation{}, err
	}
	o := d.flavor.fromStatus(g.Status)
	if o.Served = g.Served; o.State != driver.StateClosed || o.Position.Bytes <= 0 {
		return o, fmt.Errorf("dataset %s: the database pod did not report a clean shutdown with a final binlog position (state %s)", c.Dataset.Key(), o.State)
	}
	return o, nil
}

// Fence kills the database and then asks from outside whether it is gone.
func (d *Driver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := guardclient.Begin(d.guards, c)
	if err != nil {
		return driver.Observation{}, err
	}
	if err := g.Fence(ctx); err != nil {
		return driver.Observation{}, err
	}
	if netprobe.TCP(ctx, g.Address, time.Second) == nil {
		return driver.Observation{}, fmt.Errorf("dataset %s: the pod reports the database as stopped, but the address %s still responds",
			c.Dataset.Key(), g.Address)
	}
	return d.Observe(ctx, c.Dataset), nil
}

// Probe tries a write.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	g, err := guardclient.Begin(d.guards, c)
	if err != nil {
		return driver.Probed{}, err
	}
	if err := d.prove(ctx, g); err != nil {
		return driver.Probed{Listening: netprobe.TCP(ctx, g.Address, time.Second) == nil, Message: err.Error()}, nil
	}
	return driver.Probed{Listening: true, Writable: true}, nil
}

// within reports whether met becomes true before the limit.
func within(ctx context.Context, limit time.Duration, met func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return retry.Poll(ctx, 50*time.Millisecond, func() (bool, error) { return met(), nil }) == nil
}
