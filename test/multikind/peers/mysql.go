package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/deploy/mysql"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/priority"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
	"tripod.dev/tripod/test/multikind/traffic"
)

const (
	mysqlPrefix  = "mysql/"
	mysqlCommits = mysqlPrefix + "commit"
)

// mysqlComparison is a lab at real distances that runs MySQL under Tripod and Group Replication on the same nodes.
type mysqlComparison struct {
	fleet *scenario.Fleet
	group replicationGroup
	// routers has Tripod's router, and then the peer's.
	routers [2]mysqlRouter
	// pendingRepair ends the fault that is in force, if there is one.
	pendingRepair func(context.Context) error
	out           io.Writer
	tell          func(string)
}

func (c Config) mysqlFailures() []scenario.MySQLFailure {
	return slices.DeleteFunc(scenario.MySQLFailures(), func(x scenario.MySQLFailure) bool { return !c.Only.MatchString(mysqlPrefix + x.Name) })
}

func (c Config) selectsMySQL() bool {
	return c.Only.MatchString(mysqlCommits) || len(c.mysqlFailures()) > 0
}

// errPeerStuck means that Group Replication has not recovered from a fault, not even after the repair.
var errPeerStuck = errors.New("the replication group has not recovered")

// mysqlRound measures some rows.
type mysqlRound struct {
	name    string
	measure func(*mysqlComparison, context.Context) error
}

// compareMySQL measures all selected MySQL rows. If the peer is stuck, it repeats that round in a new lab.
func compareMySQL(ctx context.Context, config Config) error {
	if config.MySQL == "" {
		return errors.New("the MySQL rows need MySQL: set TRIPOD_MYSQL to the directory that `test/mysql/programs.sh 8.4.2` prints")
	}
	var rounds []mysqlRound
	if config.Only.MatchString(mysqlCommits) {
		rounds = append(rounds, mysqlRound{mysqlCommits, (*mysqlComparison).measureCommits})
	}
	for _, failure := range config.mysqlFailures() {
		rounds = append(rounds, mysqlRound{mysqlPrefix + failure.Name, func(c *mysqlComparison, ctx context.Context) error { return c.measureFailure(ctx, failure) }})
	}
	for {
		done, err := measureInOneLab(ctx, config, rounds)
		if done == 0 || !errors.Is(err, errPeerStuck) || ctx.Err() != nil {
			return err
		}
		fmt.Fprintf(config.Tell, "%v; repeating the round in a new lab\n", err)
		rounds = rounds[done:]
	}
}

// measureInOneLab creates and removes a lab, and returns how many rounds it has completed.
func measureInOneLab(ctx context.Context, config Config, rounds []mysqlRound) (done int, err error) {
	if err := removeLab(ctx, config.Lab); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, removeLab(ctx, config.Lab)) }()
	defer priority.Raise()()
	start := time.Now()
	c := &mysqlComparison{out: config.Out, tell: func(line string) { fmt.Fprintf(config.Tell, "%6.1fs  %s\n", time.Since(start).Seconds(), line) }}
	if err := c.install(ctx, config.Lab, config.MySQL); err != nil {
		return 0, err
	}
	routing, stop := context.WithCancel(ctx)
	var routers sync.WaitGroup
	defer func() { stop(); routers.Wait() }()
	for n := range c.routers {
		routers.Go(func() { c.routers[n].run(routing) })
		if err := retry(ctx, time.Minute, traffic.New(c.routers[n].clients()).Open); err != nil {
			return 0, err
		}
	}
	for done, round := range rounds {
		if err := round.measure(c, ctx); err != nil {
			return done, fmt.Errorf("measure %s: %w", round.name, err)
		}
	}
	return len(rounds), nil
}

func (c *mysqlComparison) install(ctx context.Context, config lab.Config, installation string) (err error) {
	if c.fleet, err = scenario.BootMySQL(ctx, config, installation, c.tell); err != nil {
		return err
	}
	c.tell("starting both MySQL systems")
	if c.group, err = startGroup(ctx, c.fleet); err != nil {
		return err
	}
	ours, theirs := &c.routers[0], &c.routers[1]
	ours.system, theirs.system = tripod, groupReplication
	for _, node := range c.group {
		ours.endpoints = append(ours.endpoints, net.JoinHostPort(node.Address.String(), mysql.Port))
		theirs.endpoints = append(theirs.endpoints, memberEndpoint(node))
	}
	_, _, err = c.prepare(ctx, scenario.MySQLFailure{})
	return err
}

// prepare repairs the last fault, and waits until both systems should survive the next one. Both primaries
// are then in the same center. The hub's leader is there too, like the group's consensus leader.
func (c *mysqlComparison) prepare(ctx context.Context, next scenario.MySQLFailure) (primary, standby string, err error) {
	if c.pendingRepair != nil {
		if err := c.pendingRepair(ctx); err != nil {
			return "", "", err
		}
		c.pendingRepair = nil
	}
	systems, waiting := errgroup.WithContext(ctx)
	systems.Go(func() error { return c.group.rejoin(waiting) })
	systems.Go(func() (err error) {
		primary, standby, err = next.AwaitRoles(waiting, c.fleet)
		return err
	})
	if err := systems.Wait(); err != nil {
		return "", "", err
	}
	if err := errors.Join(c.group.setPrimary(ctx, primary), c.fleet.LeadFrom(ctx, primary)); err != nil {
		return "", "", err
	}
	_, err = c.fleet.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances})
	return primary, standby, err
}

// mysqlRow returns a row whose goal is the peer's figure.
func mysqlRow(name, unit string, ours, theirs float64) report.Row {
	return report.Row{Bench: name, Ours: ours, Peer: groupReplication, Theirs: theirs, Unit: unit, Better: report.Lower, Goal: &theirs}
}
