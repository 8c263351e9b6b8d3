package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/validate"
)

// DemoConfig is what a person may choose about the demo.
type DemoConfig struct {
	Lab lab.Config
	// Rounds of losing the primary's center; the centers alternate.
	Rounds int
	// Folder takes result.json and the clients' journals.
	Folder string
	Out    io.Writer
}

// DemoResult is _demo/result.json. The figures on top are the worst round's.
type DemoResult struct {
	// Region is what each cell lost together with the northern region.
	Region         []CellLoss `json:"region,omitempty"`
	RTOSeconds     float64    `json:"rtoSeconds"`
	DetectSeconds  float64    `json:"detectSeconds"`
	FenceSeconds   float64    `json:"fenceSeconds"`
	PromoteSeconds float64    `json:"promoteSeconds"`
	RouteSeconds   float64    `json:"routeSeconds"`
	validate.Report
	EvidenceVerified bool     `json:"evidenceVerified"`
	Rounds           []Result `json:"rounds"`
	// Failures are those of single components, which follow the rounds.
	Failures []FailureResult `json:"failures"`
	// API has one entry for each round and failure. It is empty if the demo ran without gateways.
	API []APIResult `json:"api,omitempty"`
	// Only the demo with cells sets Cells, which has one entry for each round and cell, and Misplaced, which counts rows in the wrong cell.
	Cells     []CellResult `json:"cells,omitempty"`
	Misplaced *int         `json:"misplaced,omitempty"`
}

// rtoObjective is what the demo promises with the default profile.
const rtoObjective = 8.0

// Demo boots a fleet, deploys the ledger, loses the primary's center with the
// hub's leader in it, then the standby's center, then the primary's database, and audits.
// It fails when anything promised is not so.
func Demo(ctx context.Context, config DemoConfig) error {
	tell, chapter := narrate(config.Out)
	chapter("Three centers, a Kubernetes cluster in each, a hub across them")
	fleet, err := Boot(ctx, config.Lab, tell)
	if err != nil {
		return err
	}
	chapter("A ledger: an unchanged Deployment and a PostgreSQL, placed by policy")
	api, err := fleet.deployDemo(ctx, config.Out)
	if err != nil {
		return err
	}
	defer api.stop()
	if err := errors.Join(fleet.awaitSettled(ctx, nil), fleet.AwaitApplication(ctx, 3*time.Minute)); err != nil {
		return err
	}
	fleet.show(ctx, config.Out, "apps")
	chapter("Clients make transfers")
	journals, err := fleet.journalsIn(ctx, config.Folder)
	if err != nil {
		return err
	}
	business, err := fleet.OpenBusiness(ctx, journals, fmt.Sprintf("demo%d", time.Now().Unix()))
	if err != nil {
		return err
	}
	business.Start(ctx)
	defer func() { _ = business.Stop() }()

	var result DemoResult
	for round := 1; round <= config.Rounds; round++ {
		chapter(fmt.Sprintf("Round %d of %d: the primary's center loses power, with the hub's leader in it", round, config.Rounds))
		r, err := fleet.demoRound(ctx, business, api, round, config.Out)
		if err != nil {
			return err
		}
		result.add(r)
	}
	if result.Failures, err = fleet.demoFailures(ctx, business, api, result.Rounds[len(result.Rounds)-1], chapter); err != nil {
		return err
	}
	chapter("The audit: clients' journals against every copy of the database")
	if result.Report, err = business.AwaitCopies(ctx, time.Minute); err != nil {
		return err
	}
	result.API = api.results
	if err := saveJSON(filepath.Join(config.Folder, "result.json"), result); err != nil {
		return err
	}
	result.print(config.Out)
	api.print(config.Out)
	fmt.Fprint(config.Out, next)
	return errors.Join(fleet.offerConsole(ctx, config.Out), result.Err(), result.checkFailovers(rtoObjective))
}

// narrate returns the functions that print a line with the elapsed time, and a heading.
func narrate(out io.Writer) (tell, chapter func(string)) {
	start := time.Now()
	return func(line string) { fmt.Fprintf(out, "%6.1fs  %s\n", time.Since(start).Seconds(), line) },
		func(title string) { fmt.Fprintf(out, "\n== %s\n", title) }
}

// offerConsole leaves a console running, and prints its address.
func (f *Fleet) offerConsole(ctx context.Context, out io.Writer) error {
	address, err := f.Lab.StartConsole(ctx, filepath.Join(f.config.BinDir, "tripodctl"))
	if err == nil {
		fmt.Fprintf(out, "\nThe console, for a browser on this machine:\n  %s\n", address)
	}
	return err
}

func (f *Fleet) demoRound(ctx context.Context, business *Business, api *demoAPI, round int, out io.Writer) (Result, error) {
	api.start(ctx)
	r, err := business.LosePrimary(ctx, true)
	r.Round = round
	if err != nil {
		return r, err
	}
	f.show(ctx, out, "run", r.Run)
	if err := business.AwaitTransfers(ctx, 200, time.Minute); err != nil {
		return r, err
	}
	f.tell("power returns to " + r.Lost)
	if err := business.Restore(ctx, r); err != nil {
		return r, err
	}
	return r, api.finish(ctx, "The primary's center loses power", r.Lost)
}

// demoFailures loses the standby's center, and then kills the primary's database. The standby is in
// the center that the last round lost, so that the breaker stays closed.
func (f *Fleet) demoFailures(ctx context.Context, business *Business, api *demoAPI, last Result, chapter func(string)) ([]FailureResult, error) {
	primary, standby := last.Promoted, last.Lost
	var results []FailureResult
	for _, failure := range []struct {
		name, center, poweredOff string
		inject                   func() (fault.Effect, error)
		repair                   func() error
	}{
		{"The standby's center loses power", standby, standby,
			func() (fault.Effect, error) { return f.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: standby}) },
			func() error { return f.Repair(ctx) }},
		{"The primary's database is killed and cannot start", primary, "",
			func() (fault.Effect, error) { return f.damageDatabase(ctx, primary) },
			func() error { return f.repairDatabase(ctx, primary) }},
	} {
		chapter(failure.name)
		api.start(ctx)
		r, err := business.surviveFailure(ctx, failure.center, failure.inject)
		if err := errors.Join(err, failure.repair()); err != nil {
			return nil, err
		}
		if err := f.awaitStandInGone(ctx, primary, standby); err != nil {
			return nil, err
		}
		if err := api.finish(ctx, failure.name, failure.poweredOff); err != nil {
			return nil, err
		}
		r.Failure = failure.name
		results = append(results, r)
	}
	return results, nil
}

// show runs an operator's command for the person who watches.
func (f *Fleet) show(ctx context.Context, out io.Writer, arguments ...string) {
	text, err := f.Tripodctl(ctx, arguments...)
	if err != nil {
		text = err.Error() + "\n"
	}
	fmt.Fprintf(out, "\n$ tripodctl %s\n%s\n", strings.Join(arguments, " "), text)
}

func (d *DemoResult) add(r Result) {
	d.EvidenceVerified = r.EvidenceVerified && (len(d.Rounds) == 0 || d.EvidenceVerified)
	d.Rounds = append(d.Rounds, r)
	if r.RTOSeconds >= d.RTOSeconds {
		d.RTOSeconds, d.DetectSeconds, d.FenceSeconds = r.RTOSeconds, r.DetectSeconds, r.FenceSeconds
		d.PromoteSeconds, d.RouteSeconds = r.PromoteSeconds, r.RouteSeconds
	}
}

func saveJSON(path string, value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the result: %w", err)
	}
	if err := os.WriteFile(path, append(text, '\n'), 0o644); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return nil
}

func (d *DemoResult) print(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 4, 3, ' ', 0)
	fmt.Fprintln(w, "ROUND\tLOST\tPROMOTED\tRTO\tDETECT\tFENCE\tPROMOTE\tROUTE\tEVIDENCE")
	for _, r := range d.Rounds {
		evidence := "verified"
		if !r.EvidenceVerified {
			evidence = "NOT VERIFIED"
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%.2f s\t%.2f s\t%.2f s\t%.2f s\t%.2f s\t%s\n", r.Round, r.Lost, r.Promoted,
			r.RTOSeconds, r.DetectSeconds, r.FenceSeconds, r.PromoteSeconds, r.RouteSeconds, evidence)
	}
	fmt.Fprintln(w, "\nFAILURE\tLONGEST PAUSE\tWRITES WENT ON IN")
	for _, r := range d.Failures {
		fmt.Fprintf(w, "%s\t%.2f s\t%s\n", r.Failure, r.PauseSeconds, strings.Join(r.SyncSet, " and "))
	}
	fmt.Fprintln(w)
	for _, line := range []struct {
		name  string
		value any
	}{
		{"transfers acknowledged", d.Acknowledged}, {"acknowledged and lost (RPO)", d.Lost},
		{"found on asking again", d.Found}, {"found and lost", d.FoundLost},
		{"read by other clients", d.Read}, {"read and lost", d.ReadLost},
		{"made twice", d.Duplicated}, {"accepted by two epochs", d.AcceptedByTwoEpochs},
		{"outcome unknown to the client", d.Unknown}, {"sum of all balances kept", d.BalanceKept},
	} {
		fmt.Fprintf(w, "%s\t%v\n", line.name, line.value)
	}
	_ = w.Flush()
}

// checkFailovers returns an error if a round missed the objective, in seconds, or lacks verified evidence.
func (d *DemoResult) checkFailovers(objective float64) error {
	var failed []error
	if d.RTOSeconds > objective {
		failed = append(failed, fmt.Errorf("RTO was %.2f s, over the objective of %.0f s", d.RTOSeconds, objective))
	}
	if !d.EvidenceVerified {
		failed = append(failed, errors.New("the evidence of a run could not be verified"))
	}
	return errors.Join(failed...)
}

const next = `
The lab is still up. Try next:
  eval "$(bin/multikind env)"
  bin/tripodctl hub status
  bin/tripodctl clusters -o wide
  bin/kubernode kubectl --context fleet get pods -A
  bin/kubernode kubectl --context north-2 -n pay logs ledger-db-0 --tail 5
  bin/tripodctl apps                       (Ready a minute after the last loss; an earlier one waits for a person)
  bin/multikind fault ` + string(fault.PowerOff) + ` north-1     (then: bin/tripodctl runs)
  bin/multikind up                         (repairs everything)
  make demo-down                           (removes everything)
The result is in _demo/result.json.
`
