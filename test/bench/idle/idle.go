// Package idle measures the processor time of hub members, agents and guards in a lab in
// which nothing happens, beside the lab's kube-apiservers with their etcd, and beside a release.
package idle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"tripod.dev/tripod/test/bench/process"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

// Config says what is measured and how long.
type Config struct {
	report.Plan
	// Lab is booted or repaired, and left running. The release runs first, in a lab of the same name.
	Lab lab.Config
	// Applications are placed in every cluster, beside the ledger with its database.
	Applications int
	// Duration of one round.
	Duration time.Duration
	// Release is the released commit to compare with. If it is empty, that row is omitted.
	Release string
}

// shares holds, by program, the percentage of a core that each process takes.
type shares map[string][]float64

// row is a figure of the CPU shares by program, and the same figure of the peer.
type row struct {
	name         string
	ours, theirs func(shares) float64
	// goal is a percentage of a core. Zero means that the goal is the peer's result.
	goal float64
}

var rows = []row{
	{"idle/hub", busiest(center.Hub), oneControlPlane, 0},
	{"idle/agent", busiest("agent"), oneControlPlane, 0.3},
	{"idle/guard", busiest("guard"), oneControlPlane, 0.3},
	{"idle/all-processes", allOfTripod, total(center.APIServer, center.Etcd), 33.3},
}

var allOfTripod = total(center.Hub, "agent", "guard")

func busiest(program string) func(shares) float64 {
	return func(s shares) float64 { return slices.Max(s[program]) }
}

func oneControlPlane(s shares) float64 {
	return stats.Median(s[center.APIServer]) + stats.Median(s[center.Etcd])
}

func total(programs ...string) func(shares) float64 {
	return func(s shares) (sum float64) {
		for _, program := range programs {
			for _, share := range s[program] {
				sum += share
			}
		}
		return sum
	}
}

const (
	peer       = "kube-apiserver v1.36.8 with etcd 3.6.18"
	releaseRow = "idle/beside-release"
)

// Run measures all rows that are asked for.
func Run(ctx context.Context, c Config) (err error) {
	if c.Duration <= 0 || c.Rounds < 1 || c.Applications < 1 {
		return errors.New("bench idle: duration, rounds and applications must be positive")
	}
	wanted := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !c.Wants(r.name) })
	var released []shares
	if c.Release != "" && c.Wants(releaseRow) {
		if released, err = c.measureRelease(ctx); err != nil {
			return fmt.Errorf("measure release %s: %w", c.Release, err)
		}
	} else if len(wanted) == 0 {
		return nil
	}
	current, err := c.measure(ctx, c.Lab, (*scenario.Fleet).Deploy)
	if err != nil {
		return err
	}
	printRow := func(name string, ours float64, peer string, theirs, goal float64) {
		err = errors.Join(err, report.Row{Bench: name, Ours: ours, Peer: peer, Theirs: theirs, Goal: &goal,
			Unit: "% of a core", Better: report.Lower, Rounds: c.Rounds}.Print(c.Out))
	}
	for _, r := range wanted {
		theirs := median(current, r.theirs)
		printRow(r.name, median(current, r.ours), peer, theirs, cmp.Or(r.goal, theirs))
	}
	if released != nil {
		theirs := median(released, allOfTripod)
		printRow(releaseRow, median(current, allOfTripod), "Tripod "+c.Release, theirs, theirs/2)
	}
	return err
}

func median(rounds []shares, figure func(shares) float64) float64 {
	var figures []float64
	for _, s := range rounds {
		figures = append(figures, figure(s))
	}
	return stats.Median(figures)
}

// measureRelease removes its lab afterwards.
func (c Config) measureRelease(ctx context.Context) (rounds []shares, err error) {
	c.progress("building and measuring release " + c.Release)
	programs, err := scenario.BuildRelease(ctx, c.Lab.BinDir, c.Release)
	if err != nil {
		return nil, err
	}
	config := c.Lab
	if config.BinDir, err = scenario.InstallRelease(c.Lab.BinDir, programs); err != nil {
		return nil, err
	}
	rounds, err = c.measure(ctx, config, (*scenario.Fleet).DeployOnRelease)
	return rounds, errors.Join(err, lab.Down(context.WithoutCancel(ctx), config.StateRoot, config.Name, c.progress), os.RemoveAll(config.BinDir))
}

func (c Config) progress(line string) { fmt.Fprintln(c.Progress, line) }

// measure boots a lab with the ledger and the applications, and returns the result of each round.
func (c Config) measure(ctx context.Context, config lab.Config, deploy func(*scenario.Fleet, context.Context) error) (rounds []shares, err error) {
	fleet, err := scenario.Boot(ctx, config, c.progress)
	if err != nil {
		return nil, err
	}
	if err := deploy(fleet, ctx); err != nil {
		return nil, err
	}
	if err := place(ctx, fleet, c.Applications); err != nil {
		return nil, err
	}
	for range c.Rounds {
		s, err := c.round(ctx, fleet.Lab)
		if err != nil {
			return nil, err
		}
		for _, program := range slices.Sorted(maps.Keys(s)) {
			c.progress(fmt.Sprintf("%s, each process: %.2f %% of a core", program, s[program]))
		}
		rounds = append(rounds, s)
	}
	return rounds, nil
}

func (c Config) round(ctx context.Context, l *lab.Lab) (shares, error) {
	processes, err := find(ctx, l, center.Hub, "agent", "guard", center.APIServer, center.Etcd)
	if err != nil {
		return nil, err
	}
	before, began := make([]time.Duration, len(processes)), time.Now()
	for i, p := range processes {
		if before[i], err = process.ProcessorTime(p.PID); err != nil {
			return nil, err
		}
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(c.Duration):
	}
	s := shares{}
	for i, p := range processes {
		after, err := process.ProcessorTime(p.PID)
		if err != nil {
			return nil, fmt.Errorf("the lab is not at rest: %s: %w", p.Name, err)
		}
		s[p.Name] = append(s[p.Name], 100*(after-before[i]).Seconds()/time.Since(began).Seconds())
	}
	return s, nil
}

// find returns the processes of the programs, each of which must run in every center.
func find(ctx context.Context, l *lab.Lab, programs ...string) (found []lab.ProcessStatus, err error) {
	status, err := l.Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range status.Centers {
		for _, program := range programs {
			running := slices.DeleteFunc(slices.Clone(c.Processes), func(p lab.ProcessStatus) bool { return p.Name != program || p.State != lab.Running })
			if len(running) == 0 {
				return nil, fmt.Errorf("no %s runs in %s: look at multikind status", program, c.Name)
			}
			found = append(found, running...)
		}
	}
	return found, nil
}
