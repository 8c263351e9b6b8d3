// Package cellbench measures the ledger of deploy/cells while centers are lost and slots move. docs/data/README.md
// describes the method.
package cellbench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/cellload"
	"tripod.dev/tripod/test/multikind/internal/priority"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

// cellNames and homes are those of deploy/cells.
var (
	cellNames = []string{"ledger-a", "ledger-b", "ledger-c"}
	homes     = map[string]string{"ledger-a": "north-1", "ledger-b": "north-2", "ledger-c": "south-1"}
)

// Config of one run. All fields are required.
type Config struct {
	report.Plan
	Lab lab.Config
	// Moves counts undisturbed moves, and Faults moves with a fault.
	Moves, Faults int
}

type bench struct {
	Config
	start time.Time
	fleet *scenario.Fleet
	bank  *scenario.Bank
}

type step struct {
	row     string
	measure func(context.Context) error
}

// Run boots a lab and measures the selected rows. A missed goal is not an error, but a failed audit is. The caller removes the lab.
func Run(ctx context.Context, config Config) error {
	defer priority.Raise()()
	b := &bench{Config: config, start: time.Now()}
	steps := slices.DeleteFunc([]step{
		{"cells/commit", b.measureCommits}, {"cells/move", b.measureMoves}, {"cells/lost-center", b.measureLostCenters},
		{"cells/replicated-check", b.measureCheck}, {"cells/faults", b.measureFaults},
	}, func(s step) bool { return !b.Only.MatchString(s.row) })
	if len(steps) == 0 {
		return fmt.Errorf("%q matches none of the rows commit, move, lost-center, replicated-check and faults", b.Only)
	}
	if min(b.Rounds, b.Moves, b.Faults) < 1 {
		return errors.New("--rounds, --moves and --faults must be at least 1")
	}
	if err := b.setUp(ctx); err != nil {
		return err
	}
	defer b.bank.Stop()
	for _, s := range steps {
		if err := s.measure(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.row, err)
		}
		audit, err := b.bank.Audit(ctx)
		if err := errors.Join(err, audit.Err()); err != nil {
			return fmt.Errorf("after %s: %w", s.row, err)
		}
		b.logf("after %s, the audit found all %d acknowledged transfers", s.row, audit.Acknowledged)
	}
	return nil
}

func (b *bench) setUp(ctx context.Context) (err error) {
	if err := scenario.FindTraefik(b.Lab.BinDir); err != nil {
		return err
	}
	if b.fleet, err = scenario.Boot(ctx, b.Lab, func(line string) { b.logf("%s", line) }); err != nil {
		return err
	}
	if b.bank, err = b.fleet.DeployCells(ctx, true); err != nil {
		return err
	}
	for _, cell := range cellNames {
		err = errors.Join(err, b.bank.OnPrimary(ctx, cell, func(conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, `INSERT INTO accounts SELECT n FROM generate_series(0, $1::bigint - 1) n WHERE tripod.owns(n) ON CONFLICT DO NOTHING`,
				cellload.Accounts)
			return err
		}))
	}
	return errors.Join(err, b.inject(ctx, realDistances), b.fleet.LeadFrom(ctx, "north-1"))
}

var realDistances = fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances}

func (b *bench) inject(ctx context.Context, f fault.Fault) error {
	_, err := b.fleet.Inject(ctx, f)
	return err
}

func (b *bench) logf(format string, values ...any) {
	fmt.Fprintf(b.Progress, "%6.1fs  %s\n", time.Since(b.start).Seconds(), fmt.Sprintf(format, values...))
}

func (b *bench) print(rows ...report.Row) (err error) {
	for _, row := range rows {
		row.Better = report.Lower
		err = errors.Join(err, row.Print(b.Out))
	}
	return err
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }
