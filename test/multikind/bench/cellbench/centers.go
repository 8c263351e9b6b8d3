package cellbench

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
)

const (
	lease         = 5 * time.Second
	commitSamples = 200
)

// measureCommits compares the southern cell, whose standbys are both in the other region, with a northern one.
func (b *bench) measureCommits(ctx context.Context) error {
	north, northErr := b.medianCommit(ctx, "ledger-a")
	south, southErr := b.medianCommit(ctx, "ledger-c")
	if err := errors.Join(northErr, southErr); err != nil {
		return err
	}
	return b.print(report.Row{Bench: "cells/commit/southern-cell/p50", Ours: milliseconds(south), Peer: "northern cell", Theirs: milliseconds(north),
		Unit: "ms", Rounds: commitSamples})
}

func (b *bench) medianCommit(ctx context.Context, cell string) (time.Duration, error) {
	var samples []time.Duration
	err := b.bank.OnPrimary(ctx, cell, func(conn *pgx.Conn) error {
		var account int64
		err := conn.QueryRow(ctx, `SELECT id FROM accounts WHERE tripod.owns(id) LIMIT 1`).Scan(&account)
		for err == nil && len(samples) < commitSamples {
			start := time.Now()
			_, err = conn.Exec(ctx, `UPDATE accounts SET balance = balance WHERE id = $1`, account)
			samples = append(samples, time.Since(start))
		}
		return err
	})
	return stats.Median(samples), err
}

func (b *bench) measureLostCenters(ctx context.Context) error {
	var lostPause, otherPause, otherFailed float64
	for round := range b.Rounds {
		lost, leader := homes[cellNames[round%len(cellNames)]], "north-2"
		if lost == leader {
			leader = "north-1"
		}
		result, seen, err := b.bank.LoseCenter(ctx, lost, leader)
		if err != nil {
			return err
		}
		b.logf("round %d: %+v %+v", round+1, result, seen)
		lostPause = max(lostPause, result.RTOSeconds)
		for _, cell := range seen {
			if !cell.LostPrimary() {
				otherPause, otherFailed = max(otherPause, cell.PauseSeconds), otherFailed+float64(cell.Retried)
			}
		}
		if err := b.bank.Restore(ctx); err != nil {
			return err
		}
	}
	return b.print(
		report.Row{Bench: "cells/lost-center/other-cells/failed", Ours: otherFailed, Unit: "requests", Rounds: b.Rounds, Goal: new(0.0)},
		report.Row{Bench: "cells/lost-center/other-cells/pause/max", Ours: otherPause, Unit: "s", Rounds: b.Rounds, Goal: new(0.5)},
		report.Row{Bench: "cells/lost-center/lost-cell/pause/max", Ours: lostPause, Unit: "s", Rounds: b.Rounds, Goal: new(lease.Seconds() + 1.5)})
}
