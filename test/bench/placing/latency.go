package placing

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/test/bench/load"
	"tripod.dev/tripod/test/bench/report"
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
		c.row, quantileMillis(c.ours.acknowledged, 0.5), quantileMillis(c.theirs.acknowledged, 0.5))
	return c.print(b.Plan)
}

func (c comparison) print(plan report.Plan) error {
	for _, q := range []struct {
		suffix         string
		quantile, goal float64
	}{{"/p50", 0.5, c.goal}, {"/p99", 0.99, 0}} {
		if !plan.Wants(c.row + q.suffix) {
			continue
		}
		ours, theirs := quantileMillis(c.ours.delivered, q.quantile), quantileMillis(c.theirs.delivered, q.quantile)
		row := report.Row{Bench: c.row + q.suffix, Unit: "ms", Ours: ours, Peer: c.peer, Theirs: theirs, Better: report.Lower, Goal: q.goal * theirs}
		if err := row.Print(plan.Out); err != nil {
			return err
		}
	}
	return nil
}

func quantileMillis(latencies []time.Duration, quantile float64) float64 {
	return load.Quantile(slices.Sorted(slices.Values(latencies)), quantile).Seconds() * 1000
}
