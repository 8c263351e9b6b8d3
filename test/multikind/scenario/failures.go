package scenario

import (
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

// ledgerVolume is the ledger's hostPath directory.
const ledgerVolume = "/var/lib/ledger-db"

// withWorkers returns config for a lab in which the nodes and volumes of the primary and
// of its synchronous standby can fail. Both databases run on a worker.
func withWorkers(config lab.Config) lab.Config {
	config.Workers, config.Volume = map[string]int{"north-1": 1, "north-2": 1}, ledgerVolume
	return config
}

// roles names the centers of the primary and of the standby in the primary's region.
type roles struct{ primary, standby string }

// failure makes one component of the primary or of the standby fail.
type failure struct {
	// ofPrimary is true if the failure requires a failover.
	ofPrimary bool
	// fault returns the fault to inject, given the center and node of the affected database.
	fault func(center, node string, r roles) fault.Fault
	// damage and undo are optional scripts that run on that node before the fault and
	// before the repair.
	damage, undo string
}

func ofCenter(kind fault.Kind) func(string, string, roles) fault.Fault {
	return func(center, _ string, _ roles) fault.Fault { return fault.Fault{Kind: kind, Center: center} }
}

func ofNode(kind fault.Kind) func(string, string, roles) fault.Fault {
	return func(_, node string, _ roles) fault.Fault { return fault.Fault{Kind: kind, Node: node} }
}

func ofPostgres(kind fault.Kind) func(string, string, roles) fault.Fault {
	return func(center, _ string, _ roles) fault.Fault {
		return fault.Fault{Kind: kind, Center: center, Process: "postgres"}
	}
}

func ofReplicationLink(_, _ string, r roles) fault.Fault {
	return fault.Fault{Kind: fault.Cut, Center: r.primary, Peer: r.standby}
}

// PostgreSQL cannot start without its control file.
const (
	hideControlFile    = `find ` + ledgerVolume + ` -path '*/global/pg_control' -exec mv {} {}.hidden ';'`
	restoreControlFile = `find ` + ledgerVolume + ` -name pg_control.hidden -execdir mv --no-clobber {} pg_control ';'`
)

// affected returns the center whose database the failure affects.
func (x failure) affected(r roles) string {
	if x.ofPrimary {
		return r.primary
	}
	return r.standby
}

// inject makes the component fail. It returns a function that repairs the lab.
func (x failure) inject(ctx context.Context, f *Fleet, r roles) (_ fault.Effect, repair func(context.Context) error, _ error) {
	center := x.affected(r)
	node, err := f.Kubectl(ctx, nil, "--context", lab.DirectContext(center), "--namespace", ledger.Namespace,
		"get", "pod", "ledger-db-0", "--output", "jsonpath={.spec.nodeName}")
	if err != nil {
		return fault.Effect{}, nil, err
	}
	if err := f.runScript(ctx, node, x.damage); err != nil {
		return fault.Effect{}, nil, err
	}
	effect, err := f.Inject(ctx, x.fault(center, node, r))
	return effect, func(ctx context.Context) error {
		if err := f.runScript(ctx, node, x.undo); err != nil {
			return err
		}
		return f.Repair(ctx)
	}, err
}

func (f *Fleet) runScript(ctx context.Context, node, script string) error {
	if script == "" {
		return nil
	}
	command, err := f.Lab.Command(ctx, node, "env", "PATH=/usr/bin:/bin", "sh", "-ec", script)
	if err != nil {
		return err
	}
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("run %q on %s: %w: %s", script, node, err, out)
	}
	return nil
}

// awaitRoles waits until the ledger would fail over automatically, and returns its roles.
func (f *Fleet) awaitRoles(ctx context.Context) (roles, error) {
	if err := f.AwaitProtected(ctx, 3*time.Minute, "north-1", "north-2"); err != nil {
		return roles{}, err
	}
	if err := f.AwaitApplication(ctx, 3*time.Minute); err != nil {
		return roles{}, err
	}
	d, err := f.Dataset(ctx)
	if err != nil {
		return roles{}, err
	}
	r := roles{primary: d.Status.Primary, standby: "north-1"}
	if r.primary == r.standby {
		r.standby = "north-2"
	}
	return r, nil
}

// awaitPromotion waits until the standby is the primary.
func (f *Fleet) awaitPromotion(ctx context.Context, r roles, timeout time.Duration) error {
	return f.await(ctx, timeout, r.standby+" is the primary", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx, r.primary)
		if err != nil || d.Status.Primary == r.standby {
			return "", err
		}
		return states(d), nil
	})
}
