package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
	"tripod.dev/tripod/test/multikind/validate"
)

// BenchConfig is what a person may choose about the benchmark of failovers.
type BenchConfig struct {
	// Lab may be left running. The caller removes it.
	Lab lab.Config
	// Rounds is how often each row is measured. In every second round the hub's leader
	// is in the affected center.
	Rounds int
	// Only selects rows by name; nil selects all.
	Only *regexp.Regexp
	// StartPeer starts another system in Tripod's lab, with quorum commit if that is requested. Nil measures Tripod alone.
	StartPeer func(ctx context.Context, l *lab.Lab, quorum bool) (Peer, error)
	// Folder takes the clients' journals.
	Folder string
	// Out gets one JSON object a line, Tell what happens meanwhile.
	Out, Tell io.Writer
}

// Peer is another PostgreSQL manager with a replica on the node and the volume of each of Tripod's replicas.
// The lab's faults of links, disks and power therefore reach both systems at the same instant.
type Peer interface {
	Name() string
	// Address returns the HOST:PORT of a center's database, which has the ledger's user and database.
	Address(center string) string
	// AwaitRoles starts what has stopped, switches over if necessary, and waits for the synchronous standby.
	AwaitRoles(ctx context.Context, primary, standby string) error
	// Inject repeats a row's failure in a center, unless the lab's fault has reached the peer anyway.
	Inject(ctx context.Context, component, center string) error
	// Repair undoes Inject.
	Repair(ctx context.Context, component, center string) error
}

// samples are what the rounds measured, in seconds.
type samples struct {
	rto, rtoWithLeader, detect, engine, pause []float64
}

// failoverAndSwitchover selects the figures of benchFailoverAndSwitchover, which come from the same rounds.
const failoverAndSwitchover = "failover-and-switchover"

// Bench measures single failures, failovers and switchovers under traffic, and audits the
// ledger. A figure over its objective is printed like any other; only a lost, double or
// twice accepted transfer is an error.
func Bench(ctx context.Context, config BenchConfig) error {
	start := time.Now()
	tell := func(line string) { fmt.Fprintf(config.Tell, "%6.1fs  %s\n", time.Since(start).Seconds(), line) }
	selected := func(name string) bool { return config.Only == nil || config.Only.MatchString(name) }
	names := []string{failoverAndSwitchover}
	var rows []failureRow
	for _, row := range failureRows() {
		names = append(names, row.name())
		if selected(row.name()) {
			rows = append(rows, row)
		}
	}
	if !slices.ContainsFunc(names, selected) {
		return fmt.Errorf("%q matches none of the rows %s", config.Only, strings.Join(names, ", "))
	}
	if len(rows) > 0 {
		if err := benchFailures(ctx, config, rows, tell); err != nil {
			return err
		}
	}
	if !selected(failoverAndSwitchover) {
		return nil
	}
	return benchFailoverAndSwitchover(ctx, config, tell)
}

// benchFailoverAndSwitchover measures the phases of a failover, and a switchover, in the default lab.
func benchFailoverAndSwitchover(ctx context.Context, config BenchConfig, tell func(string)) error {
	fleet, err := Boot(ctx, config.Lab, tell)
	if err != nil {
		return err
	}
	if err := fleet.Deploy(ctx); err != nil {
		return err
	}
	journals, err := fleet.journalsIn(ctx, config.Folder)
	if err != nil {
		return err
	}
	business, err := fleet.OpenBusiness(ctx, journals, fmt.Sprintf("bench%d", time.Now().Unix()))
	if err != nil {
		return err
	}
	business.Start(ctx)
	defer func() { _ = business.Stop() }()
	var s samples
	for round := range config.Rounds {
		if err := business.measure(ctx, &s, round%2 == 1); err != nil {
			return fmt.Errorf("round %d of %d: %w", round+1, config.Rounds, err)
		}
	}
	// What was measured is told even if a copy then cannot be read.
	if err := emit(config.Out, s.rows()...); err != nil {
		return err
	}
	audit, err := business.AwaitCopies(ctx, time.Minute)
	if err != nil {
		return err
	}
	return errors.Join(emit(config.Out, violations("failover", audit, config.Rounds)...), audit.Err())
}

// violations are the rows of an audit. All must be zero.
func violations(prefix string, audit validate.Report, rounds int) []report.Row {
	row := func(name string, count int) report.Row {
		return report.Row{Bench: prefix + "/" + name, Ours: float64(count), Unit: "transfers", Better: report.Lower, Rounds: rounds, Goal: new(0.0)}
	}
	return []report.Row{row("transfers-lost-or-double", audit.Lost+audit.Duplicated+audit.AcceptedByTwoEpochs),
		row("transfers-found-and-lost", audit.FoundLost), row("transfers-read-and-lost", audit.ReadLost)}
}

// measure loses the primary's center, restores it, and moves the primary as planned.
func (b *Business) measure(ctx context.Context, s *samples, leader bool) error {
	f := b.fleet
	r, err := b.LosePrimary(ctx, leader)
	if err != nil {
		return err
	}
	if leader {
		s.rtoWithLeader = append(s.rtoWithLeader, r.RTOSeconds)
	} else {
		s.rto = append(s.rto, r.RTOSeconds)
	}
	s.detect = append(s.detect, r.DetectSeconds)
	s.engine = append(s.engine, r.FenceSeconds+r.RouteSeconds)
	if err := b.Restore(ctx, r); err != nil {
		return err
	}
	if err := b.AwaitTransfers(ctx, 100, time.Minute); err != nil {
		return err
	}
	began := traffic.Monotonic()
	if _, err := f.Tripodctl(ctx, "switchover", ledger.Namespace+"/ledger", "--to", r.Lost); err != nil {
		return err
	}
	if err := b.AwaitTransfers(ctx, 100, time.Minute); err != nil {
		return err
	}
	pause, err := b.longestPause(began)
	if err != nil {
		return err
	}
	s.pause = append(s.pause, seconds(pause))
	return f.AwaitProtected(ctx, 3*time.Minute, r.Lost, r.Promoted)
}

// leaseSeconds is the TTL of the default profile.
const leaseSeconds = 5.0

func (s *samples) rows() (all []report.Row) {
	for _, m := range []struct {
		name    string
		seconds []float64
		goal    float64
	}{
		{"failover/rto/p95", s.rto, rtoObjective}, {"failover/rto/leader-lost-too/p95", s.rtoWithLeader, rtoObjective},
		{"failover/detection-to-decision/p95", s.detect, leaseSeconds + 0.3}, {"failover/engine-beside-drivers/p95", s.engine, 0.5},
		{"switchover/write-pause/p95", s.pause, 2},
	} {
		if len(m.seconds) == 0 {
			continue
		}
		all = append(all, report.Row{Bench: m.name, Ours: stats.Percentile(m.seconds, 95), Unit: "s", Better: report.Lower, Rounds: len(m.seconds), Goal: &m.goal})
	}
	return all
}

func emit(out io.Writer, rows ...report.Row) (err error) {
	for _, row := range rows {
		err = errors.Join(err, row.Print(out))
	}
	return err
}
