package semisync

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/internal/mysql/server"
)

var _ driver.QuorumDriver = (*Driver)(nil)

// enterQuorum lets the call's alternates acknowledge commits in place of the confirmed standby.
func (d *Driver) enterQuorum(ctx context.Context, g *guardclient.Copy) error {
	if !g.Status.GetSupportsSemisyncQuorum() {
		return fmt.Errorf("this tripod-guard does not support quorum commit for %s: %w", d.flavor.Product, driver.ErrRefused)
	}
	return g.WaitForAny(ctx, g.Standbys(), g.Call.Alternates)
}

// leaveQuorum makes every commit wait for one standby, and proves that it has all earlier commits.
// If that fails, the quorum stays in force.
func (d *Driver) leaveQuorum(ctx context.Context, g *guardclient.Copy) error {
	quorum := g.Status.GetQuorum()
	standby := choose(g.Standbys(), quorum, g.Standbys())
	if standby == nil {
		return g.WaitFor(ctx, nil, true)
	}
	if err := d.awaitNextReport(ctx, g, standby[0]); err != nil {
		return err
	}
	err := g.WaitFor(ctx, standby, false)
	if err == nil {
		err = d.confirm(ctx, g, standby[0])
	}
	if err == nil {
		return g.WaitFor(ctx, standby, true)
	}
	back, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
	defer cancel()
	return errors.Join(err, g.WaitForAny(back, quorum[:1], quorum[1:]))
}

// awaitNextReport returns when a standby reports again, and has all that any standby had at the time of the call.
// A standby that has just failed still counts as streaming, and commits must not wait for it alone.
func (d *Driver) awaitNextReport(ctx context.Context, g *guardclient.Copy, standby string) error {
	return d.ask(ctx, g.Call.Dataset, g.Address, func(c *server.Client) error {
		start, err := c.Row(ctx, "SELECT UTC_TIMESTAMP(6) AS at, max(received) AS received FROM ("+standbysQuery+") AS reports")
		if err != nil || within(ctx, readyGrace, func() bool {
			report, _ := c.Row(ctx, "SELECT 1 FROM tripod.standbys WHERE cluster = ? AND at > ? AND received >= ?", standby, start["at"], start.Int("received"))
			return report != nil
		}) {
			return err
		}
		return fmt.Errorf("standby %s has not caught up within %v, so quorum commit stays in force", standby, readyGrace)
	})
}

// Detach implements driver.QuorumDriver. It starts a replica that has stopped. The position includes
// the acknowledged transactions in the relay log, which the replica continues to apply.
func (d *Driver) Detach(ctx context.Context, c driver.Call) (o driver.Observation, err error) {
	c.PrimaryAddress = ""
	if err := d.Fetch(ctx, c); err != nil {
		return o, err
	}
	if !within(ctx, attachGrace, func() bool {
		o = d.Observe(ctx, c.Dataset)
		return o.Role == driver.RoleReplica && o.State == driver.StateDetached
	}) {
		return o, fmt.Errorf("dataset %s: the standby has not reported its final binlog position. Its state is %s: %s", c.Dataset.Key(), o.State, o.Message)
	}
	// A position below what the standby had acknowledged would hide a loss.
	status, _, _ := d.guards.Host(c.Dataset.Namespace, c.Dataset.Name).Status()
	if refusal := promotionRefusal(status); refusal != "" {
		return o, fmt.Errorf("dataset %s: %s", c.Dataset.Key(), refusal)
	}
	return o, nil
}

// Fetch implements driver.QuorumDriver. Every replica writes a binlog, so it can be the source of another.
func (d *Driver) Fetch(ctx context.Context, c driver.Call) error {
	g, err := d.beginIdle(ctx, c)
	if err != nil {
		return err
	}
	if !g.Status.GetSupportsSemisyncQuorum() || !g.Status.GetStandby() {
		return fmt.Errorf("dataset %s: cannot change this database's replication source for the failover. Either it is not a standby, "+
			"or its tripod-guard does not support quorum commit for %s: %w", c.Dataset.Key(), d.flavor.Product, driver.ErrRefused)
	}
	// Positions are counts, so errant transactions could hide missing ones.
	if diverged := d.found(c.Dataset).diverged; diverged != nil {
		return diverged
	}
	return g.Follow(ctx, nil)
}

// keepsQuorum is true if the call asks for the quorum that the guard already has.
func keepsQuorum(g *guardclient.Copy) bool {
	return len(g.Call.Alternates) > 0 && slices.Equal(g.Status.GetQuorum(), slices.Concat(g.Standbys(), g.Call.Alternates))
}
