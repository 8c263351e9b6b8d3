package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// benchFailures measures rows in as few labs as possible. Each profile needs a lab, and so do the failures of
// a standby, in which the peer uses quorum commit.
func benchFailures(ctx context.Context, config BenchConfig, rows []failureRow, tell func(string)) error {
	for len(rows) > 0 {
		first := rows[0]
		sharesLab := func(row failureRow) bool {
			return row.profile == first.profile && row.failure.ofPrimary == first.failure.ofPrimary
		}
		chosen := slices.DeleteFunc(slices.Clone(rows), func(row failureRow) bool { return !sharesLab(row) })
		rows, config.Lab.Profile = slices.DeleteFunc(rows, sharesLab), first.profile
		results, err := benchInLab(ctx, config, chosen, tell)
		for i, rounds := range results {
			if len(rounds) > 0 {
				err = errors.Join(err, emit(config.Out, chosen[i].results(rounds)...))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// benchInLab measures rows in a new lab with workers and volumes. The caller removes it.
func benchInLab(ctx context.Context, config BenchConfig, rows []failureRow, tell func(string)) ([][]failureRound, error) {
	// The audit needs a ledger without the transfers of an earlier run.
	if err := lab.Down(ctx, config.Lab.StateRoot, config.Lab.Name, tell); err != nil {
		return nil, err
	}
	f, err := Boot(ctx, withWorkers(config.Lab), tell)
	if err != nil {
		return nil, err
	}
	if err := f.Deploy(ctx); err != nil {
		return nil, err
	}
	trial := failureTrial{fleet: f}
	if trial.journals, err = f.journalsIn(ctx, config.Folder); err != nil {
		return nil, err
	}
	if config.StartPeer != nil {
		if trial.peer, err = config.StartPeer(ctx, f.Lab, !rows[0].failure.ofPrimary); err != nil {
			return nil, err
		}
	}
	if _, err := f.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances}); err != nil {
		return nil, err
	}
	return trial.measureInTurn(ctx, rows, config.Rounds)
}

// measureInTurn gives every row one round before any has its next. It stops at the first violation,
// because every later audit would count that violation again.
func (t failureTrial) measureInTurn(ctx context.Context, rows []failureRow, count int) ([][]failureRound, error) {
	results := make([][]failureRound, len(rows))
	for n := range count {
		for i, row := range rows {
			t.fleet.tell(fmt.Sprintf("%s: round %d of %d", row.name(), n+1, count))
			round, err := t.measure(ctx, row, n%2 == 1)
			if err == nil {
				results[i], err = append(results[i], round), round.audit.Err()
			}
			if err != nil {
				return results, fmt.Errorf("measure %s: %w", row.name(), err)
			}
		}
	}
	return results, nil
}
