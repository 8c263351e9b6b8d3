package peers

import (
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/traffic"
)

const mysqlCommitsPerRound = 150

// measureCommits times single-row transactions of one client. The systems take turns, because they share the disks.
func (c *mysqlComparison) measureCommits(ctx context.Context) error {
	var latencies [2][]float64
	for range commitRounds {
		for n := range c.routers {
			round, err := timeCommits(ctx, &c.routers[n])
			if err != nil {
				return err
			}
			latencies[n] = append(latencies[n], round...)
		}
	}
	for _, p := range []int{50, 99} {
		row := mysqlRow(fmt.Sprintf("%s/p%d", mysqlCommits, p), "ms", stats.Percentile(latencies[0], p), stats.Percentile(latencies[1], p))
		row.Rounds = len(latencies[0])
		if err := row.Print(c.out); err != nil {
			return err
		}
	}
	return nil
}

func timeCommits(ctx context.Context, router *mysqlRouter) (milliseconds []float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	endpoint, err := router.primary()
	if err != nil {
		return nil, err
	}
	db, err := traffic.DialMariaDB(ctx, endpoint, router.clients())
	if err != nil {
		return nil, err
	}
	defer db.HangUp()
	for range mysqlCommitsPerRound {
		start := time.Now()
		if _, err := db.ExecContext(ctx, "INSERT INTO requests VALUES (uuid())"); err != nil {
			return nil, fmt.Errorf("commit on %s: %w", router.system, err)
		}
		milliseconds = append(milliseconds, time.Since(start).Seconds()*1000)
	}
	return milliseconds, nil
}
