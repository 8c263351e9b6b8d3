package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/scenario"
	"tripod.dev/tripod/test/multikind/traffic"
	"tripod.dev/tripod/test/multikind/validate"
)

const (
	// minFaultDuration includes the end of a lease and the expulsion of a member, which may pause writes again.
	minFaultDuration = 12 * time.Second
	// resumeTimeout is how much longer a fault stays in force while a system accepts no writes.
	resumeTimeout = 48 * time.Second
	// steadyTransfers is how many acknowledgements show that a system accepts writes.
	steadyTransfers = 100
)

// outage is what one failure did to one system.
type outage struct {
	withoutWrites time.Duration
	resumed       bool
	audit         validate.Report
}

func (o *outage) lost() float64 { return float64(o.audit.Lost + o.audit.FoundLost) }

// measureFailure injects one fault while both systems have clients, and prints its rows.
func (c *mysqlComparison) measureFailure(ctx context.Context, failure scenario.MySQLFailure) error {
	primary, standby, err := c.prepare(ctx, failure)
	if err != nil {
		return err
	}
	var ledgers [2]*traffic.Ledger
	var clients errgroup.Group
	running, stop := context.WithCancel(ctx)
	defer stop()
	for n := range c.routers {
		config := c.routers[n].clients()
		config.Dir, config.Run = filepath.Join(c.fleet.Lab.Folder(""), "journals", c.routers[n].system, failure.Name), failure.Name
		ledgers[n] = traffic.New(config)
		clients.Go(func() error { return ledgers[n].Run(running) })
	}
	writing, began := awaitTransfers(ctx, ledgers), traffic.Monotonic()
	if !writing[0] {
		err = errors.New("the MySQL under Tripod accepts no writes before the fault")
	} else if !writing[1] {
		err = fmt.Errorf("%w: it accepts no writes before the fault", errPeerStuck)
	} else if c.pendingRepair, err = failure.Inject(ctx, c.fleet, primary, standby); err == nil {
		pass(ctx, minFaultDuration)
		writing = awaitTransfers(ctx, ledgers)
	}
	ended := traffic.Monotonic()
	stop()
	if err := errors.Join(err, clients.Wait(), ctx.Err()); err != nil {
		return err
	}
	if !writing[0] || !writing[1] { // the audit needs a primary
		if _, _, err := c.prepare(ctx, scenario.MySQLFailure{}); err != nil {
			return err
		}
	}
	var outages [2]outage
	for n, l := range ledgers {
		o := &outages[n]
		o.resumed = writing[n]
		if err := retry(ctx, time.Minute, func(ctx context.Context) error { return o.read(ctx, l.Config(), began, ended) }); err != nil {
			// A round in which Tripod failed is never repeated.
			if c.routers[n].system == groupReplication && outages[0].resumed && outages[0].lost() == 0 {
				return fmt.Errorf("%w: %w", errPeerStuck, err)
			}
			return err
		}
		c.tell(fmt.Sprintf("%s: %s acknowledged %d transfers; writes resumed: %t", failure.Name, c.routers[n].system, o.audit.Acknowledged, o.resumed))
	}
	pause, lost := outageRows(mysqlPrefix+failure.Name, outages[0], outages[1])
	return errors.Join(pause.Print(c.out), lost.Print(c.out))
}

// awaitTransfers reports which ledgers acknowledge steadyTransfers more transfers within resumeTimeout.
func awaitTransfers(ctx context.Context, ledgers [2]*traffic.Ledger) (writing [2]bool) {
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	count := func(n int) int64 { return ledgers[n].Counters().Acknowledged.Load() }
	before := [2]int64{count(0), count(1)}
	for ctx.Err() == nil && (!writing[0] || !writing[1]) {
		pass(ctx, healthCheckInterval)
		for n := range ledgers {
			writing[n] = count(n) >= before[n]+steadyTransfers
		}
	}
	return writing
}

// read measures the outage from the clients' journals, and compares those with the current primary.
func (o *outage) read(ctx context.Context, clients traffic.Config, began, ended int64) error {
	records, err := traffic.ReadJournals(clients.Dir)
	if err != nil {
		return err
	}
	endpoint, err := clients.Primary()
	if err != nil {
		return err
	}
	kept, err := validate.ReadCopyAs(ctx, validate.Endpoint{Name: endpoint, Address: endpoint}, clients)
	if err != nil {
		return err
	}
	if !kept.Primary {
		return fmt.Errorf("%s is no longer the primary", endpoint)
	}
	o.audit = validate.Audit(records, []validate.Copy{kept}, clients.Total())
	answers := slices.DeleteFunc(records, func(r traffic.Record) bool { return r.Event != traffic.Acknowledged })
	slices.SortFunc(answers, func(a, b traffic.Record) int { return cmp.Compare(a.Monotonic, b.Monotonic) })
	o.withoutWrites = withoutWrites(answers, began, ended)
	return nil
}

// outageRows applies the goals: Tripod resumes writes, is without them no longer than the peer, and loses none.
func outageRows(name string, ours, theirs outage) (pause, lost report.Row) {
	pause = mysqlRow(name+"/without-writes", "s", ours.withoutWrites.Seconds(), theirs.withoutWrites.Seconds())
	pause.Incomplete = !ours.resumed
	lost = mysqlRow(name+"/lost", "transfers", ours.lost(), theirs.lost())
	lost.Goal = new(0.0)
	return pause, lost
}
