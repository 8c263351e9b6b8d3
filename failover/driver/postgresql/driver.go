// Package postgresql is the driver of PostgreSQL's physical replication. What
// needs the data folder or the process is done by the guard; what needs SQL is
// done here, over TLS, as a user without privileges on anyone's data.
package postgresql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Name of the driver in Dataset.spec.driver.
const Name = "postgresql"

// Host is the guard beside one database.
type Host = guardclient.Host

// Hosts finds the guard of a dataset.
type Hosts = guardclient.Hosts

// Secrets reads a Secret of this cluster. It may answer from memory: a database
// must be promotable while the API server does not answer.
type Secrets interface {
	Secret(ctx context.Context, namespace, name string) (map[string][]byte, error)
}

// Driver implements driver.Driver.
type Driver struct {
	*dialer
	*findings
	hosts Hosts
}

var _ driver.Driver = (*Driver)(nil)

// New returns a driver that connects to nothing yet.
func New(hosts Hosts, secrets Secrets) *Driver {
	return &Driver{hosts: hosts, findings: newFindings(),
		dialer: &dialer{hosts: hosts, secrets: secrets, sessions: sessions{open: map[string]*session{}}}}
}

// Close ends the driver's connections.
func (d *Driver) Close() { d.sessions.closeAll() }

// Identity says what the driver can do.
func (d *Driver) Identity() driver.Identity {
	return driver.Identity{Name: Name, Version: "15", ZeroLoss: true}
}

// guarded is one dataset's copy during one call, with PostgreSQL's own commands.
type guarded struct{ *guardclient.Copy }

func withOptions(c *guardclient.Copy, err error) (guarded, error) {
	if err == nil {
		c.Options = Options(c.Call.Dataset.Parameters)
	}
	return guarded{c}, err
}

func (d *Driver) begin(c driver.Call) (guarded, error) {
	return withOptions(guardclient.Begin(d.hosts, c))
}

func (d *Driver) beginIdle(ctx context.Context, c driver.Call) (guarded, error) {
	return withOptions(guardclient.BeginIdle(ctx, d.hosts, c))
}

// Promote makes this copy the primary at the call's epoch.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (_ driver.Observation, err error) {
	defer func() { d.noteOutcome(ctx, c.Dataset, err) }()
	g, err := d.beginIdle(ctx, c)
	if err != nil {
		return driver.Observation{}, err
	}
	if err := g.BecomePrimary(ctx); err != nil {
		return driver.Observation{}, err
	}
	// The write is local: the sync set may have nobody yet to confirm it.
	if err := d.withSession(ctx, c.Dataset, g.Address, func(s *session) error { return s.prove(ctx, c) }); err != nil {
		return driver.Observation{}, fmt.Errorf("dataset %s: a test write to the newly promoted primary failed: %w", c.Dataset.Key(), err)
	}
	d.record(c.Dataset.Key(), func(r *record) { r.diverged, r.account = nil, "" })
	return d.Observe(ctx, c.Dataset), nil
}

// Demote stops this primary in order.
func (d *Driver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := d.begin(c)
	if err != nil {
		return driver.Observation{}, err
	}
	if g.Status.GetMode() == agentv1.DatabaseMode_DATABASE_MODE_PRIMARY {
		d.prepareShutdown(ctx, c.Dataset, g.Address)
	}
	if err := g.Close(ctx); err != nil {
		return driver.Observation{}, err
	}
	d.sessions.drop(c.Dataset.Key())
	o := fromStatus(g.Status)
	if o.Served = g.Served; o.State != driver.StateClosed || o.Position.Bytes <= 0 {
		return o, fmt.Errorf("dataset %s: the database pod did not report a clean shutdown with a final WAL position (state %s)", c.Dataset.Key(), o.State)
	}
	return o, nil
}

// Fence kills the database and then asks from outside whether it is gone.
func (d *Driver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := d.begin(c)
	if err != nil {
		return driver.Observation{}, err
	}
	if err := g.Fence(ctx); err != nil {
		return driver.Observation{}, err
	}
	probed, err := d.Probe(ctx, c)
	if err != nil {
		return driver.Observation{}, err
	}
	if probed.Listening {
		return driver.Observation{},
			fmt.Errorf("dataset %s: the pod reports the database as stopped, but the address %s still responds: %s",
				c.Dataset.Key(), g.Address, probed.Message)
	}
	return d.Observe(ctx, c.Dataset), nil
}

// Probe tries a write on a connection of its own.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	g, err := d.begin(c)
	if err != nil {
		return driver.Probed{}, err
	}
	if err := netprobe.TCP(ctx, g.Address, time.Second); err != nil {
		return driver.Probed{Message: err.Error()}, nil
	}
	d.sessions.drop(c.Dataset.Key())
	err = d.withSession(ctx, c.Dataset, g.Address, func(s *session) error { return s.prove(ctx, c) })
	if err != nil {
		return driver.Probed{Listening: true, Message: err.Error()}, nil
	}
	return driver.Probed{Listening: true, Writable: true}, nil
}

// SecretName is the name of a dataset's credentials Secret.
func SecretName(d driver.Dataset) string {
	return v1alpha1.CredentialsSecretOf(d.Name, d.Parameters)
}

// isRefusal tells a final answer from one that may be tried again.
func isRefusal(err error) bool {
	return errors.Is(err, driver.ErrRefused) || errors.Is(err, driver.ErrOlder)
}
