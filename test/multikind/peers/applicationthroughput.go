package peers

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
)

const throughputRounds = 16

// measureThroughput alternates short runs, so that a change of the machine's speed affects all paths. The query is
// trivial, which makes the proxy's share of the work as large as possible.
func (c *applicationComparison) measureThroughput(ctx context.Context) error {
	paths := []struct{ row, peer, host, port string }{
		{host: routes[viaTripod].Service, port: "5432"},
		{"applications/throughput", routes[viaPatroni].name, routes[viaPatroni].Service, "5432"},
		{"applications/throughput/same-database", "Patroni's HAProxy", routes[viaPatroni].Service, "5433"},
		{"applications/throughput/beside-direct", "no proxy", c.fleet.Lab.Centers()[0].Address.String(), strconv.Itoa(shopPort)},
	}
	for _, via := range routes {
		if _, err := c.query(ctx, via, shop, "SELECT 1"); err != nil {
			return err
		}
	}
	rates := make([][]float64, len(paths))
	for round := range throughputRounds {
		for turn := range paths {
			i := (turn + round) % len(paths)
			out, err := c.runTool(ctx, "SELECT 1;", "pgbench", "--no-vacuum", "--protocol=prepared", "--client=16", "--time=2", "--file=-",
				"--host", paths[i].host, "--port", paths[i].port, shop)
			if err != nil {
				return err
			}
			rate, err := pgbenchFigure(pgbenchRate, out)
			if err != nil {
				return err
			}
			rates[i] = append(rates[i], rate)
		}
	}
	c.tell(fmt.Sprintf("queries per second in each round: %.0f", rates))
	var err error
	for i := 1; i < len(paths); i++ {
		row := throughputRow(paths[i].row, paths[i].peer, rates[0], rates[i])
		if paths[i].host == routes[viaPatroni].Service {
			row.Goal = new(row.Theirs)
		}
		err = errors.Join(err, row.Print(c.plan.Out))
	}
	return err
}

// throughputRow compares the medians. The count roundsAhead shows whether the difference is noise.
func throughputRow(name, peer string, ours, theirs []float64) report.Row {
	ahead := 0
	for i := range ours {
		if ours[i] > theirs[i] {
			ahead++
		}
	}
	return report.Row{Bench: name, Ours: stats.Median(ours), Peer: peer, Theirs: stats.Median(theirs), Unit: "queries/s", Better: report.Higher,
		Rounds: len(ours), Counts: map[string]int{"roundsAhead": ahead}}
}
