package report

import (
	"context"
	"fmt"
	"io"
	"regexp"

	"tripod.dev/tripod/test/bench/report/stats"
)

// Plan says which rows are measured and how often.
type Plan struct {
	// Rounds says how often each row is measured.
	Rounds int
	// Only the rows whose name matches; nil is all.
	Only *regexp.Regexp
	// Out takes the rows, Progress what is done meanwhile.
	Out, Progress io.Writer
}

// Wants is true for a row that the plan asks for.
func (p Plan) Wants(name string) bool { return p.Only == nil || p.Only.MatchString(name) }

// Bench is something of ours or the peer's that rows are measured on.
type Bench interface {
	// Name is the program's.
	Name() string
}

// Measured is a row to be measured on benches of kind B.
type Measured[B Bench] struct {
	Name, Unit string
	Better     Better
	// GoalRatio sets the goal to this multiple of the peer's result. Zero means no goal.
	GoalRatio float64
	// Once calls Measure only once for each side. If Measure repeats its operation, Repetitions says how often.
	Once        bool
	Repetitions int
	Measure     func(ctx context.Context, on B) (float64, error)
}

// Run measures the row on both in turn and prints it.
func (m Measured[B]) Run(ctx context.Context, plan Plan, ours, peer B) error {
	rounds := plan.Rounds
	if m.Once {
		rounds = 1
	}
	benches := []B{ours, peer}
	measured := make([][]float64, len(benches))
	for round := range rounds {
		for turn := range benches {
			i := (turn + round) % len(benches) // who goes first changes
			value, err := m.Measure(ctx, benches[i])
			if err != nil {
				return fmt.Errorf("%s: %s: %w", m.Name, benches[i].Name(), err)
			}
			measured[i] = append(measured[i], value)
			fmt.Fprintf(plan.Progress, "%s %s round %d of %d: %.4g %s\n", m.Name, benches[i].Name(), round+1, rounds, value, m.Unit)
		}
	}
	row := Row{Bench: m.Name, Ours: stats.Median(measured[0]), Peer: peer.Name(), Theirs: stats.Median(measured[1]),
		Unit: m.Unit, Better: m.Better, Rounds: max(rounds, m.Repetitions)}
	if m.GoalRatio != 0 {
		row.Goal = new(m.GoalRatio * row.Theirs)
	}
	return row.Print(plan.Out)
}
