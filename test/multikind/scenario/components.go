package scenario

import (
	"context"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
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
	// cannotStart replaces the fault: the database is damaged and killed.
	cannotStart bool
	// planned replaces the fault: it moves the primary as an operator would.
	planned func(context.Context, *Fleet, roles) error
}

func switchOver(ctx context.Context, f *Fleet, r roles) error {
	_, err := f.Tripodctl(ctx, "switchover", ledger.Namespace+"/ledger", "--to", r.standby)
	return err
}

// drainAndRestore starts and ends a maintenance of the primary's center.
func drainAndRestore(ctx context.Context, f *Fleet, r roles) error {
	_, err := f.Tripodctl(ctx, "maintenance", "start", r.primary, "--timeout", "3m")
	if err == nil {
		_, err = f.Tripodctl(ctx, "maintenance", "end", r.primary, "--timeout", "4m")
	}
	return err
}

func ofCenter(kind fault.Kind) func(string, string, roles) fault.Fault {
	return func(center, _ string, _ roles) fault.Fault { return fault.Fault{Kind: kind, Center: center} }
}

func ofNode(kind fault.Kind) func(string, string, roles) fault.Fault {
	return func(_, node string, _ roles) fault.Fault { return fault.Fault{Kind: kind, Node: node} }
}

func hangingDatabase(center, _ string, _ roles) fault.Fault {
	return fault.Fault{Kind: fault.Stop, Center: center, Process: "postgres"}
}

func ofReplicationLink(_, _ string, r roles) fault.Fault {
	return fault.Fault{Kind: fault.Cut, Center: r.primary, Peer: r.standby}
}

// inject makes the component fail.
func (x failure) inject(ctx context.Context, f *Fleet, r roles) (fault.Effect, error) {
	center := x.affected(r)
	switch {
	case x.cannotStart:
		return f.damageDatabase(ctx, center)
	case x.planned != nil:
		began := fault.Effect{Monotonic: time.Duration(traffic.Monotonic()), Wall: time.Now()}
		return began, x.planned(ctx, f, r)
	}
	node, err := f.Kubectl(ctx, nil, "--context", lab.DirectContext(center), "--namespace", ledger.Namespace,
		"get", "pod", "ledger-db-0", "--output", "jsonpath={.spec.nodeName}")
	if err != nil {
		return fault.Effect{}, err
	}
	return f.Inject(ctx, x.fault(center, node, r))
}

// repair undoes inject, and waits until the northern replicas are the sync set again.
func (x failure) repair(ctx context.Context, f *Fleet, r roles) error {
	if x.cannotStart {
		if err := f.repairDatabase(ctx, x.affected(r)); err != nil {
			return err
		}
	}
	if err := f.Repair(ctx); err != nil {
		return err
	}
	return f.awaitStandInGone(ctx, r.primary, r.standby)
}

// affected returns the center whose database the failure affects.
func (x failure) affected(r roles) string {
	if x.ofPrimary {
		return r.primary
	}
	return r.standby
}

// awaitRoles waits until the ledger should survive the failure, and returns its roles.
func (x failure) awaitRoles(ctx context.Context, f *Fleet) (roles, error) {
	if err := f.awaitStandInGone(ctx, "north-1", "north-2"); err != nil {
		return roles{}, err
	}
	if err := f.AwaitApplication(ctx, 3*time.Minute); err != nil {
		return roles{}, err
	}
	d, err := f.Dataset(ctx)
	if err != nil {
		return roles{}, err
	}
	if err := f.AwaitQuorum(ctx); err != nil {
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
