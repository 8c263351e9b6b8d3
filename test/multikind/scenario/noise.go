package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// NoiseConfig is what a person may choose about a campaign of noise.
type NoiseConfig struct {
	Lab lab.Config
	// Duration is how long disturbances go on; Seed chooses them, 0 by chance.
	Duration time.Duration
	Seed     uint64
	// Folder takes the clients' journals. Out gets the result, Tell what happens.
	Folder    string
	Out, Tell io.Writer
}

// Noise disturbs a healthy fleet with what must never move a role: any one path cut
// for four leases, all of them for part of one, lost packets, agents that are killed, processes that
// stand still for less than a lease. It fails when a role moved, the primary restarted, anything was isolated, or the ledger's audit
// finds a violation.
func Noise(ctx context.Context, config NoiseConfig) error {
	start := time.Now()
	tell := func(line string) { fmt.Fprintf(config.Tell, "%6.1fs  %s\n", time.Since(start).Seconds(), line) }
	if config.Seed == 0 {
		config.Seed = uint64(start.UnixNano())
	}
	fleet, err := Boot(ctx, config.Lab, tell)
	if err != nil {
		return err
	}
	if err := fleet.Deploy(ctx); err != nil {
		return err
	}
	if err := fleet.enableIsolation(ctx); err != nil {
		return err
	}
	journals, err := fleet.journalsIn(ctx, config.Folder)
	if err != nil {
		return err
	}
	business, err := fleet.OpenBusiness(ctx, journals, fmt.Sprintf("noise%d", start.Unix()))
	if err != nil {
		return err
	}
	business.Start(ctx)
	defer func() { _ = business.Stop() }()
	before, err := fleet.Dataset(ctx)
	if err != nil {
		return err
	}
	started, err := fleet.databaseStart(ctx, before.Status.Primary)
	if err != nil {
		return err
	}
	n := noise{fleet: fleet, random: rand.New(rand.NewPCG(config.Seed, 0)), lease: leaseOf(config.Lab.Profile), killed: map[string]time.Time{}}
	tell(fmt.Sprintf("the seed is %d", config.Seed))
	began, disturbances := time.Now(), 0
	for time.Since(began) < config.Duration {
		name, err := n.disturb(ctx)
		if err != nil {
			return fmt.Errorf("disturb with %s (seed %d): %w", name, config.Seed, err)
		}
		disturbances++
		if err := business.AwaitTransfers(ctx, 50, time.Minute); err != nil {
			return fmt.Errorf("after %s (seed %d): %w", name, config.Seed, err)
		}
	}
	row := report.Row{Rounds: disturbances, Counts: map[string]int{"seconds": int(time.Since(began).Seconds())}}
	failovers, isolations := row, row
	failovers.Bench, isolations.Bench = "noise/false-failovers", "isolation/noise"
	if strings.EqualFold(config.Lab.Profile, "Fast") {
		row.Bench, failovers.Bench, isolations.Bench = "noise/primary-restarted-fast", failovers.Bench+"-fast", isolations.Bench+"-fast"
	} else {
		row.Bench = "noise/primary-restarted"
	}
	return errors.Join(business.checkNoFailover(ctx, before, failovers, config.Out), fleet.checkNoIsolation(ctx, start, isolations, config.Out),
		fleet.checkNoRestart(ctx, before.Status.Primary, started, row, config.Out))
}

// databaseStart returns the process ID and the start time of a center's PostgreSQL.
func (f *Fleet) databaseStart(ctx context.Context, center string) (string, error) {
	return f.execInDatabase(ctx, center, "sed", "-n", "1p;3p", path.Join(path.Dir(controlFile), "../postmaster.pid"))
}

// checkNoRestart completes and prints a row that is 1 if the primary has restarted, and then fails.
func (f *Fleet) checkNoRestart(ctx context.Context, center, started string, row report.Row, out io.Writer) error {
	now, err := f.databaseStart(ctx, center)
	if err != nil {
		return err
	}
	if row.Unit, row.Better, row.Goal = "primaries", report.Lower, new(0.0); now != started {
		row.Ours, err = 1, fmt.Errorf("the healthy primary in %s was restarted", center)
	}
	return errors.Join(err, emit(out, row))
}

// checkNoFailover completes and prints a row with the number of failovers, followed by the rows of the audit. It fails unless all are zero.
func (b *Business) checkNoFailover(ctx context.Context, before *v1alpha1.Dataset, row report.Row, out io.Writer) error {
	if err := b.fleet.Repair(ctx); err != nil {
		return err
	}
	if err := b.fleet.AwaitClusters(ctx); err != nil {
		return err
	}
	after, err := b.fleet.Dataset(ctx)
	if err != nil {
		return err
	}
	failovers := after.Status.Epoch - before.Status.Epoch
	row.Ours, row.Unit, row.Better, row.Goal = float64(failovers), "failovers", report.Lower, new(0.0)
	err = errors.Join(emit(out, row), b.auditNoise(ctx, row, out))
	if failovers != 0 {
		return errors.Join(err, fmt.Errorf("the role moved %d times, from %s at epoch %d to %s", failovers,
			before.Status.Primary, before.Status.Epoch, after.Status.Primary))
	}
	return err
}

// auditNoise prints the rows of the audit, which reads every transfer and so gets more time after a longer run.
func (b *Business) auditNoise(ctx context.Context, run report.Row, out io.Writer) error {
	audit, err := b.AwaitCopies(ctx, 2*time.Minute+time.Duration(run.Counts["seconds"])*time.Second/6)
	if err != nil {
		return err
	}
	return errors.Join(emit(out, violations("noise", audit, run.Rounds)...), audit.Err())
}

// noise chooses what to disturb.
type noise struct {
	fleet  *Fleet
	random *rand.Rand
	lease  time.Duration
	// killed is when the agents of each center were last killed.
	killed map[string]time.Time
}

// backOffReset is how long a container must run until the kubelet restarts it at once again, plus a margin. More frequent
// kills would make the run spend most of its time in restart delays of five minutes.
const backOffReset = 11 * time.Minute

// leaseOf is the shortest lease that a hub with a profile grants (docs/safety.md#time).
func leaseOf(profile string) time.Duration {
	switch strings.ToUpper(profile) {
	case "FAST":
		return 1500 * time.Millisecond
	case "WAN":
		return 15 * time.Second
	}
	return leaseSeconds * time.Second
}

// toleratedStall is what docs/failures.md promises for the profile Fast.
const toleratedStall = time.Second

// The disturbances are scaled to the lease. With 5 s they last 20, 2 and 3 s.
func (n noise) long() time.Duration       { return 4 * n.lease }
func (n noise) blackout() time.Duration   { return max(toleratedStall, n.lease*2/5) }
func (n noise) standstill() time.Duration { return max(toleratedStall, n.lease*3/5) }

// disturb does one thing and undoes it.
func (n noise) disturb(ctx context.Context) (string, error) {
	type disturbance struct {
		name string
		do   func(context.Context) error
	}
	kinds := []disturbance{
		{fmt.Sprintf("path cut for %g s", n.long().Seconds()), n.cutOne},
		{fmt.Sprintf("all paths cut for %g s", n.blackout().Seconds()), n.cutAll},
		{fmt.Sprintf("center isolated for %g s", n.blackout().Seconds()), n.isolate},
		{fmt.Sprintf("5 %% of packets lost for %g s", n.long().Seconds()), n.lose},
		{fmt.Sprintf("process stands still for %g s", n.standstill().Seconds()), n.pause},
	}
	if center := n.center(); time.Since(n.killed[center]) > backOffReset {
		kinds = append(kinds, disturbance{"agents killed", func(ctx context.Context) error { return n.killAgents(ctx, center) }})
	}
	kind := kinds[n.random.IntN(len(kinds))]
	n.fleet.tell(kind.name)
	return kind.name, kind.do(ctx)
}

func (n noise) center() string {
	centers := n.fleet.Lab.Centers()
	return centers[n.random.IntN(len(centers))].Name
}

func (n noise) cutOne(ctx context.Context) error {
	centers := n.fleet.Lab.Centers()
	i := n.random.IntN(len(centers))
	j := (i + 1 + n.random.IntN(len(centers)-1)) % len(centers)
	_, err := n.fleet.Inject(ctx, fault.Fault{Kind: fault.Cut, Center: centers[i].Name, Peer: centers[j].Name})
	return n.heal(ctx, n.long(), err)
}

func (n noise) cutAll(ctx context.Context) error {
	centers := n.fleet.Lab.Centers()
	for i, a := range centers {
		for _, b := range centers[i+1:] {
			if _, err := n.fleet.Inject(ctx, fault.Fault{Kind: fault.Cut, Center: a.Name, Peer: b.Name}); err != nil {
				return err
			}
		}
	}
	return n.heal(ctx, n.blackout(), nil)
}

func (n noise) isolate(ctx context.Context) error {
	_, err := n.fleet.Inject(ctx, fault.Fault{Kind: fault.Isolate, Center: n.center()})
	return n.heal(ctx, n.blackout(), err)
}

func (n noise) heal(ctx context.Context, after time.Duration, err error) error {
	if err == nil {
		err = n.fleet.outlive(ctx, after)
	}
	if err != nil {
		return err
	}
	_, err = n.fleet.Inject(ctx, fault.Fault{Kind: fault.Heal})
	return err
}

// lossy drops one packet in twenty that comes into a center.
const lossy = `nft -f - <<'END'
table inet noise
delete table inet noise
table inet noise {
	chain arriving { type filter hook prerouting priority -310; iifname "eth0" numgen random mod 20 == 0 drop; }
}
END`

const lossless = `nft -f - <<'END'
table inet noise
delete table inet noise
END`

func (n noise) lose(ctx context.Context) error {
	for _, script := range []string{lossy, lossless} {
		for _, c := range n.fleet.Lab.Centers() {
			command, err := n.fleet.Lab.Command(ctx, c.Name, "bash", "-c", script)
			if err != nil {
				return err
			}
			if out, err := command.CombinedOutput(); err != nil {
				return fmt.Errorf("in %s: %w: %s", c.Name, err, strings.TrimSpace(string(out)))
			}
		}
		if script == lossy {
			if err := n.fleet.outlive(ctx, n.long()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n noise) killAgents(ctx context.Context, center string) error {
	n.killed[center] = time.Now()
	if _, err := n.fleet.Inject(ctx, fault.Fault{Kind: fault.Kill, Process: "agent", Center: center}); err != nil {
		return err
	}
	if err := n.agentsRun(ctx, center); err != nil {
		return err
	}
	return n.fleet.AwaitClusters(ctx)
}

// agentsRun waits until a center has an agent again, because the cluster still counts as connected for a lease after a kill.
func (n noise) agentsRun(ctx context.Context, center string) error {
	return n.fleet.await(ctx, 2*time.Minute, "an agent runs again in "+center, func(ctx context.Context) (string, error) {
		status, err := n.fleet.Lab.Status(ctx)
		if err != nil {
			return "", err
		}
		for _, c := range status.Centers {
			if c.Name == center && slices.ContainsFunc(c.Processes, func(p lab.ProcessStatus) bool { return p.Name == "agent" && p.State == lab.Running }) {
				return "", nil
			}
		}
		return "none does", nil
	})
}

func (n noise) pause(ctx context.Context) error {
	processes := []string{"hub", "agent", "guard", "postgres", "apiserver", "kubelet"}
	victim := fault.Fault{Kind: fault.Stop, Process: processes[n.random.IntN(len(processes))], Center: n.center()}
	if _, err := n.fleet.Inject(ctx, victim); err != nil {
		return err
	}
	err := n.fleet.outlive(ctx, n.standstill())
	victim.Kind = fault.Cont
	_, undo := n.fleet.Inject(context.WithoutCancel(ctx), victim)
	return errors.Join(err, undo)
}
