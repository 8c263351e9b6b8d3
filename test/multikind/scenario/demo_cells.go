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

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/multikind/internal/cellaudit"
	"tripod.dev/tripod/test/multikind/validate"
)

// cellRTOObjective is rtoSeconds in deploy/cells. It allows for nine databases that share two cores.
const cellRTOObjective = 15.0

// demoTransferRate is the number of transfers per second across all cells. Two slow cores can serve it during a failover.
const demoTransferRate = 15

// DemoCells boots a fleet, deploys the ledger as three cells, cuts the power of one center in each round, and audits.
// It fails if the audit finds a violation, or a failover misses its objective.
func DemoCells(ctx context.Context, config DemoConfig) error {
	bank, chapter, err := bootCells(ctx, config)
	if err != nil {
		return err
	}
	f := bank.fleet
	result, centers := DemoResult{Failures: []FailureResult{}}, f.Lab.Centers()
	for round := 1; round <= config.Rounds; round++ {
		lost := centers[(round-1)%len(centers)].Name
		chapter(fmt.Sprintf("Round %d of %d: %s loses power, with a primary and the hub's leader in it", round, config.Rounds, lost))
		if err := bank.demoRound(ctx, round, lost, &result, config.Out); err != nil {
			return err
		}
	}
	chapter("What the users of each cell saw, and the audit of their transfers across all cells")
	audit, err := bank.Audit(ctx)
	if err != nil {
		return err
	}
	if err := bank.saveDemo(config.Folder, result, audit); err != nil {
		return err
	}
	printCells(config.Out, result.Cells, audit)
	fmt.Fprintf(config.Out, nextWithCells, cells.Host, centers[0].Address, bank.entryPort(bank.keySpace, 700), filepath.Join(config.Folder, "result.json"))
	return errors.Join(f.offerConsole(ctx, config.Out), audit.Err(), result.checkFailovers(cellRTOObjective))
}

// bootCells runs the first two chapters of a demo with cells.
func bootCells(ctx context.Context, config DemoConfig) (*Bank, func(chapter string), error) {
	tell, chapter := narrate(config.Out)
	chapter("Three centers, a Kubernetes cluster in each, a hub across them")
	f, err := Boot(ctx, config.Lab, tell)
	if err != nil {
		return nil, nil, err
	}
	chapter("A ledger whose accounts are divided among three cells, with one primary in each center")
	noGateways := FindTraefik(f.config.BinDir)
	if noGateways != nil {
		if traefikRequired() {
			return nil, nil, noGateways
		}
		tell("users call their cells directly instead of through gateways, because " + noGateways.Error())
	}
	bank, err := f.DeployCells(ctx, noGateways == nil)
	if err != nil {
		return nil, nil, err
	}
	f.show(ctx, config.Out, "cells", keySpaceName)

	return bank, chapter, nil
}

func (b *Bank) demoRound(ctx context.Context, round int, lost string, result *DemoResult, out io.Writer) error {
	// The previous round has not waited for the quorums. Without its quorum, a cell would pause when it loses a standby.
	if err := b.AwaitReady(ctx); err != nil {
		return err
	}
	r, seen, err := b.loseCenter(ctx, lost, lost, lossLoad{perSecond: demoTransferRate, beforeFault: b.fleet.awaitSettled, transfersAfter: 10})
	if err != nil {
		return err
	}
	r.Round = round
	result.add(r)
	for _, c := range seen {
		c.Round = round
		result.Cells = append(result.Cells, c)
		b.fleet.tell(fmt.Sprintf("the longest time without an acknowledged transfer in %s was %.2f s", c.Cell, c.PauseSeconds))
	}
	b.fleet.show(ctx, out, "run", r.Run)
	b.fleet.tell("power returns to " + lost)
	if err := b.fleet.Repair(ctx); err != nil {
		return err
	}
	return b.returnHomeEarly(ctx)
}

func (b *Bank) saveDemo(folder string, result DemoResult, audit cellaudit.Report) error {
	result.Misplaced = &audit.Misplaced
	result.Report = validate.Report{
		Sent: audit.Sent, Acknowledged: audit.Acknowledged, Unknown: audit.Sent - audit.Acknowledged, Lost: audit.Lost, Duplicated: audit.Duplicated,
		BalanceKept: audit.Sum == 0 && audit.WrongBalances == 0, Examples: audit.Examples,
	}
	if audit.WrongSlots == 0 {
		result.Primaries = 1 // Each account has one.
	}
	journals := filepath.Join(folder, "journals")
	return errors.Join(os.MkdirAll(journals, 0o755),
		saveJSON(filepath.Join(journals, "cells.json"), b.Stop()), saveJSON(filepath.Join(folder, "result.json"), result))
}

func printCells(out io.Writer, results []CellResult, audit cellaudit.Report) {
	w := tabwriter.NewWriter(out, 0, 4, 3, ' ', 0)
	fmt.Fprintln(w, "ROUND\tLOST CENTER\tCELL\tPRIMARY\tTRANSFERS\tFAILED AND RETRIED\tLONGEST PAUSE")
	for _, r := range results {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%d\t%d\t%.2f s\n", r.Round, r.Lost, r.Cell, strings.Join(r.Primaries, ", then "), r.Transfers, r.Retried, r.PauseSeconds)
	}
	printAudit(w, audit)
	_ = w.Flush()
}

func printAudit(w io.Writer, audit cellaudit.Report) {
	fmt.Fprintf(w, "\ntransfers acknowledged\t%d\nacknowledged and lost (RPO)\t%d\nbooked twice\t%d\nbooked in the wrong cell\t%d\nsum of all balances kept\t%t\n",
		audit.Acknowledged, audit.Lost, audit.Duplicated, audit.Misplaced, audit.Sum == 0)
}

const nextWithCells = `
The lab is still up. Try next:
  eval "$(bin/multikind env)"
  bin/tripodctl cells ` + keySpaceName + `
  curl --noproxy '*' -H 'Host: %s' http://%s:%s/accounts/700
  bin/tripodctl cells move ` + keySpaceName + ` --slots 700-799 --to ledger-a     (then repeat the curl command)
  bin/multikind fault power-off south-1     (then: bin/tripodctl runs; a second loss within a minute needs an approval)
  bin/multikind up                          (repairs everything)
  make demo-down                            (removes everything)
The result is in %s.
`
