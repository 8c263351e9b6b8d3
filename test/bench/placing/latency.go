package placing

import (
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
)

// Single changes are made at this pace, so that each finds the fleet at rest.
const pace = 25 * time.Millisecond

// comparison measures the latency of single changes through the hub and directly in the cluster.
type comparison struct {
	row, peer string
	// goal is the highest acceptable ratio of the medians, or zero.
	goal            float64
	events          *counter
	eventsPerChange int
	ours, theirs    *series
}

// series holds the latencies of the changes in one namespace.
type series struct {
	way       *way
	namespace string
	// acknowledged ends with the response to the write, and delivered ends with its last event.
	acknowledged, delivered []time.Duration
}

func (b *bench) wantsQuantiles(row string) bool { return b.Wants(row+"/p50") || b.Wants(row+"/p99") }

// compare alternates between the two series, and prints the requested rows.
func (b *bench) compare(ctx context.Context, c comparison) error {
	defer b.account()()
	for turn := range 200 * b.Rounds {
		<-time.After(pace)
		s := []*series{c.ours, c.theirs}[turn%2]
		delivered, err := c.events.time(ctx, c.eventsPerChange, func() error {
			begun := time.Now()
			err := s.way.change(ctx, s.namespace)
			s.acknowledged = append(s.acknowledged, time.Since(begun))
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %s: %w", c.row, s.way.name, err)
		}
		s.delivered = append(s.delivered, delivered)
	}
	if err := b.verifyRoles(ctx); err != nil {
		return fmt.Errorf("%s: %w", c.row, err)
	}
	fmt.Fprintf(b.Progress, "%s: at p50, the hub acknowledges a write after %.2f ms and the cluster after %.2f ms\n",
		c.row, percentileMillis(c.ours.acknowledged, 50), percentileMillis(c.theirs.acknowledged, 50))
	return c.print(b.Plan)
}

func (c comparison) print(plan report.Plan) error {
	for _, p := range []int{50, 99} {
		row := report.Row{Bench: fmt.Sprint(c.row, "/p", p), Unit: "ms", Better: report.Lower, Rounds: len(c.ours.delivered),
			Ours: percentileMillis(c.ours.delivered, p), Peer: c.peer, Theirs: percentileMillis(c.theirs.delivered, p)}
		if !plan.Wants(row.Bench) {
			continue
		}
		if p == 50 && c.goal != 0 {
			row.Goal = new(c.goal * row.Theirs)
		}
		if err := row.Print(plan.Out); err != nil {
			return err
		}
	}
	return nil
}

func percentileMillis(latencies []time.Duration, p int) float64 {
	return stats.Percentile(latencies, p).Seconds() * 1000
}
