// Package releasebench measures release orders beside plain Deployments and Argo Rollouts. docs/data/README.md
// describes the method.
package releasebench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/priority"
	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	requestsPerSecond = 200
	canaryPercent     = 20
	// canaryCluster is updated first. The hub's leader is in the other center of its region.
	canaryCluster = "north-1"
	leaderCenter  = "north-2"
	// checkDelaySeconds is how long a bad canary serves before it is checked.
	checkDelaySeconds = 3
)

var clusters = []string{canaryCluster, leaderCenter, "south-1"}

// Config of one run.
type Config struct {
	report.Plan
	Lab lab.Config
	// Peers selects among "deployment", "prestop" and "argo". It may be empty.
	Peers []string
	// Releases and PeerReleases count the releases of Tripod and of each peer in the row lossless.
	Releases, PeerReleases int
	// Apps counts the applications that the row lossless releases concurrently.
	Apps int
	// Staged gives the row lossless the stages and replicas of the other rows.
	Staged bool
	// TimeLimit is how long each system may start releases in the row lossless. Zero means no limit.
	TimeLimit time.Duration
	// Pods counts the pods in the row in-place.
	Pods int
	// Edits counts the random edits of the row chart, which Seed chooses.
	Edits int
	Seed  uint64
	// HostReleases counts the releases of the row hosts.
	HostReleases int
}

type bench struct {
	Config
	start time.Time
	fleet *scenario.Fleet
	env   *webapp.Env
	peers []system
}

// system releases an application to its clusters.
type system interface {
	fmt.Stringer
	deploy(ctx context.Context, app *webapp.App) error
	// release rolls out the application's current values one cluster at a time, and returns the times of the stages. For the version "bad",
	// it adds a check if the system has checks, and returns no stages after the rollback.
	release(ctx context.Context, app *webapp.App) ([]interval, error)
	// releaseInOneStage updates all clusters concurrently, without a canary.
	releaseInOneStage(ctx context.Context, app *webapp.App) error
	remove(ctx context.Context, app *webapp.App) error
}

// experiment measures one system. It returns rows with that system's figures in Ours.
type experiment struct {
	name      string
	measure   func(context.Context, system) ([]report.Row, error)
	withPeers bool
}

// Run boots a lab and measures the selected rows. A missed goal is not an error. The caller removes the lab.
func Run(ctx context.Context, config Config) (err error) {
	defer priority.Raise()()
	b := &bench{Config: config, start: time.Now()}
	experiments := slices.DeleteFunc([]experiment{
		{"release/overhead", b.measureOverhead, true}, {"release/bad-image", b.measureBadImage, true},
		{"release/lossless", b.measureLossless, true}, {"release/in-place", b.measureInPlace, false},
		{"release/one-cluster", b.measureOneCluster, true}, {"release/chart", b.measureChartEdits, false}, {"release/hosts", b.measureHosts, false},
	}, func(e experiment) bool { return !b.Only.MatchString(e.name) })
	if len(experiments) == 0 {
		return fmt.Errorf("%q matches none of the rows overhead, one-cluster, bad-image, lossless, in-place, chart and hosts", b.Only)
	}
	if min(b.Releases, b.PeerReleases, b.Apps, b.Rounds) < 1 || b.Pods < 2*len(clusters) {
		return fmt.Errorf("--releases, --peer-releases, --apps and --rounds must be at least 1, and --pods at least %d", 2*len(clusters))
	}
	if err := b.setUp(ctx); err != nil {
		return err
	}
	for _, e := range experiments {
		if err = errors.Join(err, b.compare(ctx, e)); ctx.Err() != nil {
			break
		}
	}
	return err
}

func (b *bench) setUp(ctx context.Context) error {
	if err := scenario.FindTraefik(b.Lab.BinDir); err != nil {
		return err
	}
	fleet, err := scenario.Boot(ctx, b.Lab, func(line string) { b.logf("%s", line) })
	if err != nil {
		return err
	}
	b.fleet = fleet
	if b.env, err = webapp.NewEnv(ctx, fleet, fleet.Lab, 3*time.Minute); err != nil {
		return err
	}
	if err := fleet.AddGateways(ctx); err != nil {
		return err
	}
	for _, name := range b.Peers {
		switch name {
		case "deployment":
			b.peers = append(b.peers, deploymentPeer("Deployment", 0))
		case "prestop":
			b.peers = append(b.peers, deploymentPeer("Deployment with preStop", peerDrainSeconds))
		case "argo":
			err = b.addArgoRollouts(ctx, fleet)
		default:
			err = fmt.Errorf("--peers accepts deployment, prestop and argo, but not %q", name)
		}
		if err != nil {
			return err
		}
	}
	if _, err := fleet.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances}); err != nil {
		return err
	}
	return fleet.LeadFrom(ctx, leaderCenter)
}

// compare prints each of Tripod's rows beside every peer that has the same row, or alone if no peer has it.
func (b *bench) compare(ctx context.Context, e experiment) (errs error) {
	measure := func(s system) []report.Row {
		b.logf("measuring %s for %s", e.name, s)
		rows, err := e.measure(ctx, s)
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("measure %s for %s: %w", e.name, s, err))
		}
		return rows
	}
	ours := measure(tripod{})
	compared := map[string]bool{}
	printRow := func(row report.Row, peer string, theirs float64) {
		compared[row.Bench] = true
		if row.Bench = e.name + "/" + row.Bench; peer != "" {
			row.Peer, row.Theirs = peer, theirs
		}
		if row.Bench == oneClusterOverhead && peer == argoName {
			row.Goal = new(1.5 * theirs)
		}
		errs = errors.Join(errs, row.Print(b.Out))
	}
	if e.withPeers && errs == nil {
		for _, peer := range b.peers {
			for _, theirs := range measure(peer) {
				if i := slices.IndexFunc(ours, func(r report.Row) bool { return r.Bench == theirs.Bench }); i >= 0 {
					printRow(ours[i], peer.String(), theirs.Ours)
				}
			}
		}
	}
	for _, row := range ours {
		if !compared[row.Bench] {
			printRow(row, "", 0)
		}
	}
	return errs
}

// withApps deploys count applications in new namespaces, calls use, and waits until their pods are gone again.
func (b *bench) withApps(ctx context.Context, s system, count int, values webapp.App, use func([]*webapp.App) error) error {
	if values.Clusters == nil {
		values.Clusters = clusters
	}
	var apps []*webapp.App
	var deploying errgroup.Group
	for range count {
		app := b.env.NewApp(values)
		apps = append(apps, app)
		deploying.Go(func() error { return s.deploy(ctx, app) })
	}
	err := deploying.Wait()
	if err == nil {
		err = use(apps)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, app := range apps {
		if err != nil {
			b.logf("%v\n%s", err, app.Diagnostics(ctx))
		}
		err = errors.Join(err, s.remove(ctx, app))
	}
	for _, app := range apps {
		for _, cluster := range app.Clusters {
			err = errors.Join(err, b.env.Await(ctx, func(ctx context.Context) error { return app.CheckVersions(ctx, cluster, nil) }))
		}
	}
	return err
}

func (b *bench) logf(format string, values ...any) {
	fmt.Fprintf(b.Progress, "%6.1fs  %s\n", time.Since(b.start).Seconds(), fmt.Sprintf(format, values...))
}

// observe lets the load run for a time that is part of the measurement.
func observe(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
