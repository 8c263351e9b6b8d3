// Package idle measures the processor time of hub members, agents and guards in a lab in
// which nothing happens, beside the lab's kube-apiservers with their etcd.
package idle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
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
	// Lab is booted or repaired, and left running.
	Lab lab.Config
	// Applications are placed in every cluster, beside the ledger with its database.
	Applications int
	// Duration of one round.
	Duration time.Duration
}

// row is a figure of the CPU shares by program, and the same figure of the peer.
type row struct {
	name         string
	ours, theirs func(shares map[string][]float64) float64
	// goal is a percentage of a core. Zero means that the goal is the peer's result.
	goal float64
}

var rows = []row{
	{"idle/hub", busiest(center.Hub), oneControlPlane, 0},
	{"idle/agent", busiest("agent"), oneControlPlane, 0.3},
	{"idle/guard", busiest("guard"), oneControlPlane, 0.3},
	{"idle/all-processes", total(center.Hub, "agent", "guard"), total(center.APIServer, center.Etcd), 33.3},
}

func busiest(program string) func(map[string][]float64) float64 {
	return func(shares map[string][]float64) float64 { return slices.Max(shares[program]) }
}

func oneControlPlane(shares map[string][]float64) float64 {
	return stats.Median(shares[center.APIServer]) + stats.Median(shares[center.Etcd])
}

func total(programs ...string) func(map[string][]float64) float64 {
	return func(shares map[string][]float64) (sum float64) {
		for _, program := range programs {
			for _, share := range shares[program] {
				sum += share
			}
		}
		return sum
	}
}

const peer = "kube-apiserver v1.36.3 with etcd 3.6.8"

// Run measures all rows that are asked for.
func Run(ctx context.Context, c Config) error {
	if c.Duration <= 0 || c.Rounds < 1 || c.Applications < 1 {
		return errors.New("bench idle: duration, rounds and applications must be positive")
	}
	wanted := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !c.Wants(r.name) })
	if len(wanted) == 0 {
		return nil
	}
	fleet, err := scenario.Boot(ctx, c.Lab, func(line string) { fmt.Fprintln(c.Progress, line) })
	if err != nil {
		return err
	}
	if err := fleet.Deploy(ctx); err != nil {
		return err
	}
	if err := place(ctx, fleet, c.Applications); err != nil {
		return err
	}
	ours, theirs := map[string][]float64{}, map[string][]float64{}
	for range c.Rounds {
		shares, err := c.round(ctx, fleet.Lab)
		if err != nil {
			return err
		}
		for _, program := range slices.Sorted(maps.Keys(shares)) {
			fmt.Fprintf(c.Progress, "%s, each process: %.2f %% of a core\n", program, shares[program])
		}
		for _, r := range wanted {
			ours[r.name], theirs[r.name] = append(ours[r.name], r.ours(shares)), append(theirs[r.name], r.theirs(shares))
		}
	}
	for _, r := range wanted {
		row := report.Row{Bench: r.name, Ours: stats.Median(ours[r.name]), Peer: peer, Theirs: stats.Median(theirs[r.name]),
			Unit: "% of a core", Better: report.Lower, Rounds: c.Rounds}
		row.Goal = new(cmp.Or(r.goal, row.Theirs))
		err = errors.Join(err, row.Print(c.Out))
	}
	return err
}

// round returns, by program, the percentage of a core that each process takes.
func (c Config) round(ctx context.Context, l *lab.Lab) (map[string][]float64, error) {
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
	shares := map[string][]float64{}
	for i, p := range processes {
		after, err := process.ProcessorTime(p.PID)
		if err != nil {
			return nil, fmt.Errorf("the lab is not at rest: %s: %w", p.Name, err)
		}
		shares[p.Name] = append(shares[p.Name], 100*(after-before[i]).Seconds()/time.Since(began).Seconds())
	}
	return shares, nil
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
