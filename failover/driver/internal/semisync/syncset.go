package semisync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/internal/mysql/server"
)

const (
	// readyGrace is how long a standby may take to be nearly caught up.
	readyGrace = 3 * time.Second
	// confirmTimeout bounds the time for which writes wait for a standby that is not proven yet.
	confirmTimeout = 5 * time.Second
)

// choose picks the one standby that the primary can wait for: the present one while it is wanted, else
// the first that is ready.
func choose(wanted, present, ready []string) []string {
	for _, standby := range slices.Concat(present, ready) {
		if slices.Contains(wanted, standby) {
			return []string{standby}
		}
	}
	return nil
}

// SetSyncSet makes this primary wait for one standby of the call's sync set, or for none if the
// set has none. The observation's Acknowledges names it, and the hub commits no other.
// With alternates, any one of that standby and the alternates may acknowledge a commit.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	g, err := guardclient.Begin(d.guards, c)
	if err != nil {
		return driver.Observation{}, err
	}
	if g.Status.GetMode() != guardclient.Primary || g.Status.GetHeldEpoch() != c.Epoch {
		return driver.Observation{}, fmt.Errorf("dataset %s: the synchronous standbys cannot be changed here, "+
			"because this replica is not the running primary", c.Dataset.Key())
	}
	if err := d.setSyncSet(ctx, g); err != nil {
		return driver.Observation{}, fmt.Errorf("dataset %s: cannot set the synchronous standbys to %v: %w",
			c.Dataset.Key(), slices.Concat(g.Standbys(), c.Alternates), err)
	}
	return d.Observe(ctx, c.Dataset), nil
}

func (d *Driver) setSyncSet(ctx context.Context, g *guardclient.Copy) (err error) {
	switch kept := choose(g.Standbys(), g.Status.GetWaitsFor(), nil); {
	case keepsQuorum(g):
	case len(g.Status.GetQuorum()) > 0:
		err = d.leaveQuorum(ctx, g)
	case len(kept) > 0 || len(g.Standbys()) == 0:
		err = g.WaitFor(ctx, kept, true)
	default:
		err = d.grow(ctx, g)
	}
	if err != nil || len(g.Call.Alternates) == 0 {
		return err
	}
	return d.enterQuorum(ctx, g)
}

// grow leaves no gap: a standby has caught up; the primary waits for it; it has confirmed a write
// made after that, and so has all before; then that is remembered. A primary that waits for another
// standby goes from that one to the new one, and answers no commit without either.
func (d *Driver) grow(ctx context.Context, g *guardclient.Copy) error {
	var standby []string
	if !within(ctx, readyGrace, func() bool {
		standby = choose(g.Standbys(), nil, d.Observe(ctx, g.Call.Dataset).CaughtUp)
		return standby != nil
	}) {
		return fmt.Errorf("every standby is disconnected or more than %d transactions behind this primary. "+
			"A standby must catch up before it can become synchronous",
			caughtUpTransactions)
	}
	var before []string
	if err := d.ask(ctx, g.Call.Dataset, g.Address, func(c *server.Client) (err error) {
		before, err = d.flavor.awaited(ctx, c)
		return err
	}); err != nil {
		return err
	}
	err := beginWaiting(ctx, g, standby)
	if err == nil {
		err = d.confirm(ctx, g, standby[0])
	}
	if err == nil {
		return g.WaitFor(ctx, standby, true)
	}
	if len(before) > 0 {
		return err // commits have waited for a standby so far, and only the hub may end that
	}
	// Nothing has relied on the standby yet, and writes must not wait for one that does not come.
	back, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
	defer cancel()
	return errors.Join(err, g.WaitFor(back, nil, false))
}

// beginWaiting has the primary wait for a standby that is not confirmed yet.
func beginWaiting(ctx context.Context, g *guardclient.Copy, standby []string) error {
	// A status that names nobody may be a moment old: it is no reason to forget a standby.
	if len(g.Status.GetWaitsFor()) > 0 {
		if err := g.WaitInstead(ctx, standby); !errors.Is(err, driver.ErrRefused) {
			return err
		}
		if err := g.WaitFor(ctx, nil, true); err != nil { // an older guard must stop waiting first
			return err
		}
	}
	return g.WaitFor(ctx, standby, false)
}

func (d *Driver) confirm(ctx context.Context, g *guardclient.Copy, standby string) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	c, err := d.connect(ctx, g.Call.Dataset, server.Login{Address: g.Address, User: server.MonitorUser, Logged: true})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Exec(ctx, server.Mark); err != nil {
		return fmt.Errorf("standby %s did not acknowledge a test write: %w", standby, err)
	}
	// A primary that has restarted meanwhile has answered without waiting.
	waitsFor, err := d.flavor.awaited(ctx, c)
	if err == nil && !slices.Equal(waitsFor, []string{standby}) {
		err = fmt.Errorf("semi-synchronous replication to standby %s is not active on the primary, which may have restarted during the change", standby)
	}
	return err
}
