package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/cellaudit"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// regionDemo is the state of DemoRegion.
type regionDemo struct {
	*Bank
	operators *Operators
	load      *cellload.Load
	out       io.Writer
	chapter   func(string)
}

// DemoRegion cuts the power of the northern region under load, recovers in the south, brings the north back, and audits.
// It fails if more is lost than the operators have accepted, or if the audit finds a violation.
func DemoRegion(ctx context.Context, config DemoConfig) error {
	bank, chapter, err := bootCells(ctx, config)
	if err != nil {
		return err
	}
	dir := filepath.Join(config.Folder, "operators")
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	chapter("Two operators register their keys, and check that the fleet could lose the north")
	d := regionDemo{Bank: bank, out: config.Out, chapter: chapter}
	if d.operators, err = bank.fleet.RegisterOperators(ctx, dir); err != nil {
		return err
	}
	if err := d.operators.AwaitReady(ctx); err != nil {
		return err
	}
	d.load = bank.Start(ctx, cellload.Config{PerSecond: demoTransferRate}, northernCenters...)
	defer d.load.Stop()
	if err := bank.fleet.awaitSettled(ctx, d.load); err != nil {
		return err
	}
	losses, err := d.loseNorth(ctx)
	if err != nil {
		return err
	}
	if err := d.returnNorth(ctx); err != nil {
		return err
	}
	chapter("What each cell lost, and the audit of all transfers")
	audit, err := bank.AuditAfterLoss(ctx)
	if err != nil {
		return err
	}
	exceeded := printLosses(config.Out, losses, audit)
	fmt.Fprintf(config.Out, "\nThe lab is still up, and make demo-down removes it. The result is in %s.\n", filepath.Join(config.Folder, "result.json"))
	return errors.Join(exceeded, audit.Err(), bank.saveDemo(config.Folder, DemoResult{Failures: []FailureResult{}, Region: losses}, audit),
		bank.fleet.offerConsole(ctx, config.Out))
}

func (d regionDemo) loseNorth(ctx context.Context) ([]CellLoss, error) {
	d.chapter("The north loses power, with two of the three cells and the hub's majority")
	stopped, err := d.LoseNorth(ctx)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(d.operators.AwaitSilence(ctx), d.run(ctx, "alice", "status")); err != nil {
		return nil, err
	}
	d.chapter("One operator declares the loss, and another one confirms it")
	if err := d.run(ctx, "alice", "declare-lost", "north", "--yes"); err != nil {
		return nil, err
	}
	confirmed := time.Now()
	if err := d.run(ctx, "bob", "confirm-lost", "north", "--yes"); err != nil {
		return nil, err
	}
	if err := d.AwaitTransfers(ctx, d.load, 30); err != nil {
		return nil, err
	}
	return d.MeasureLoss(ctx, d.operators, stopped, confirmed)
}

func (d regionDemo) returnNorth(ctx context.Context) error {
	d.chapter("The south serves all cells, and the ledger reconciles the transfers between them")
	d.fleet.show(ctx, d.out, "cells", keySpaceName)
	repaired, err := d.Reconcile(ctx)
	if err != nil {
		return err
	}
	d.fleet.tell(fmt.Sprintf("the ledger has repaired %d transfers of which one half was lost", repaired))
	d.fleet.show(ctx, d.out, "cells", "reconciled", keySpaceName)
	d.chapter("The north returns")
	if _, err := d.fleet.PowerNorth(ctx, fault.PowerOn); err != nil {
		return err
	}
	fmt.Fprintln(d.out, "\n$ tripodctl region return north")
	if _, err := d.operators.Return(ctx); err != nil {
		return err
	}
	err = errors.Join(d.AwaitReady(ctx), d.AwaitTransfers(ctx, d.load, 30))
	d.fleet.show(ctx, d.out, "hub", "members")
	d.fleet.show(ctx, d.out, "cells", keySpaceName)
	return err
}

func (d regionDemo) run(ctx context.Context, operator string, arguments ...string) error {
	fmt.Fprintf(d.out, "\n%s$ tripodctl region %s --key %[1]s.key\n", operator, strings.Join(arguments, " "))
	text, err := d.operators.region(ctx, operator, arguments...)
	fmt.Fprint(d.out, text)
	return err
}

// printLosses returns an error if a cell has lost more than was shown, or if anything was lost after the recovery.
func printLosses(out io.Writer, losses []CellLoss, audit cellaudit.Report) (exceeded error) {
	w, lost := tabwriter.NewWriter(out, 0, 4, 3, ' ', 0), 0
	fmt.Fprintln(w, "CELL\tCONFIRMATION TO WRITES\tLOSS SHOWN\tREAL LOSS\tTRANSFERS LOST")
	for _, l := range losses {
		fmt.Fprintf(w, "%s\t%.1f s\t%d s\t%.2f s\t%d\n", l.Cell, l.ResumedSeconds, l.ShownSeconds, l.RealSeconds, len(l.Lost))
		if lost += len(l.Lost); l.RealSeconds > float64(l.ShownSeconds) {
			exceeded = fmt.Errorf("cell %s has lost more than the operators accepted", l.Cell)
		}
	}
	printAudit(w, audit)
	if audit.Lost > lost {
		exceeded = fmt.Errorf("%d transfers were lost after the recovery", audit.Lost-lost)
	}
	return errors.Join(exceeded, w.Flush())
}
