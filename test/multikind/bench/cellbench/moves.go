package cellbench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// Every move takes the first tenth of the slots.
const (
	movingSlots = cells.Slots / 10
	movingRange = "0-99"
)

// The moving slots get half of the transfers, so that their pause is measured to 67 ms.
var (
	movingUsers = cellload.Config{PerSecond: 15, Slots: movingSlots}
	otherUsers  = cellload.Config{PerSecond: 15, FirstSlot: movingSlots, Slots: cells.Slots - movingSlots}
)

func sentBetween(transfers cellload.Transfers, start, end time.Time) cellload.Transfers {
	return transfers.Where(func(t cellload.Transfer) bool { return t.Sent.After(start) && t.Sent.Before(end) })
}

// measureMoves moves the slots back and forth between the northern cells. Each move is followed by an equally long time at rest.
func (b *bench) measureMoves(ctx context.Context) error {
	moving, others := b.bank.Start(ctx, movingUsers), b.bank.Start(ctx, otherUsers)
	if err := b.bank.AwaitTransfers(ctx, others, 20); err != nil {
		return err
	}
	var periods [][3]time.Time
	for range b.Moves {
		start, to := time.Now(), "ledger-b"
		if b.bank.Owner(0) == to {
			to = "ledger-a"
		}
		output, err := b.bank.Move(ctx, movingRange, to)
		if err := errors.Join(err, b.bank.AwaitReady(ctx)); err != nil || b.bank.Owner(0) != to {
			return errors.Join(fmt.Errorf("the slots did not move to %s: %s", to, output), err)
		}
		end := time.Now()
		b.logf("the slots moved to %s in %.1f s", to, end.Sub(start).Seconds())
		pause(ctx, end.Sub(start))
		periods = append(periods, [3]time.Time{start, end, time.Now()})
	}
	moved, stayed := moving.Stop(), others.Stop()
	var pauses []time.Duration
	var during, atRest cellload.Transfers
	for _, p := range periods {
		pauses = append(pauses, sentBetween(moved, p[0], p[1]).LongestPause(p[0]))
		during, atRest = append(during, sentBetween(stayed, p[0], p[1])...), append(atRest, sentBetween(stayed, p[1], p[2])...)
	}
	failed := append(moved.Failed(), stayed.Failed()...)
	b.logf("pauses: %v; other transfers during the moves: %d; first failures: %+v", pauses, len(during), failed[:min(3, len(failed))])
	usual := milliseconds(atRest.Latency(99))
	return b.print(
		report.Row{Bench: "cells/move/pause/p95", Ours: stats.Percentile(pauses, 95).Seconds(), Unit: "s", Rounds: b.Moves, Goal: new(1.0)},
		report.Row{Bench: "cells/move/failed", Ours: float64(len(failed)), Unit: "requests", Rounds: b.Moves, Goal: new(0.0)},
		report.Row{Bench: "cells/move/other-slots/p99", Ours: milliseconds(during.Latency(99)), Peer: "at rest", Theirs: usual, Unit: "ms",
			Rounds: b.Moves, Goal: new(1.2 * usual)})
}
