package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// FailureResult is what the clients saw of one component's failure.
type FailureResult struct {
	Failure string `json:"failure"`
	// PauseSeconds is the longest time without an acknowledged write.
	PauseSeconds float64 `json:"pauseSeconds"`
	// SyncSet holds the primary and its standbys while the component was still broken.
	SyncSet []string `json:"syncSet"`
}

// controlFile is the file without which the ledger's PostgreSQL cannot start.
const controlFile = "/var/lib/tripod-db/data/global/pg_control"

// surviveFailure injects a fault under traffic, and waits until writes are acknowledged again and
// are on two replicas. The broken center may be one of them only after a failover, whose fence cures a hang.
func (b *Business) surviveFailure(ctx context.Context, broken string, inject func() (fault.Effect, error)) (result FailureResult, err error) {
	f := b.fleet
	if err := errors.Join(f.AwaitQuorum(ctx), b.AwaitTransfers(ctx, 100, time.Minute)); err != nil {
		return result, err
	}
	before, err := f.Dataset(ctx)
	if err != nil {
		return result, err
	}
	effect, err := inject()
	if err != nil {
		return result, err
	}
	err = f.await(ctx, 2*time.Minute, "two replicas have every write after the failure in "+broken, func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx, broken)
		if err != nil {
			return "", err
		}
		moved := d.Status.Epoch > before.Status.Epoch && d.Status.Phase == v1alpha1.DatasetSteady
		if result.SyncSet = d.Status.Synchronous(); len(result.SyncSet) < 2 || slices.Contains(result.SyncSet, broken) && !moved {
			return fmt.Sprintf("the sync set is %v (%s)", result.SyncSet, states(d)), nil
		}
		return "", nil
	})
	if err == nil {
		err = b.AwaitTransfers(ctx, 100, time.Minute)
	}
	if err != nil {
		return result, err
	}
	pause, err := b.longestPause(int64(effect.Monotonic))
	b.longest, result.PauseSeconds = max(b.longest, pause), seconds(pause)
	f.tell(fmt.Sprintf("transfers go on with the sync set %v; the longest pause was %.2f s", result.SyncSet, result.PauseSeconds))
	return result, err
}

// damageDatabase takes the control file from a center's PostgreSQL and kills it, so that it cannot start again.
func (f *Fleet) damageDatabase(ctx context.Context, center string) (fault.Effect, error) {
	if _, err := f.execInDatabase(ctx, center, "mv", controlFile, controlFile+".lost"); err != nil {
		return fault.Effect{}, err
	}
	return f.Inject(ctx, fault.Fault{Kind: fault.Kill, Process: "postgres", Center: center})
}

// repairDatabase undoes damageDatabase.
func (f *Fleet) repairDatabase(ctx context.Context, center string) error {
	return f.await(ctx, time.Minute, "the control file of "+center+" is back", func(ctx context.Context) (string, error) {
		_, err := f.execInDatabase(ctx, center, "sh", "-c", `[ ! -e "$0.lost" ] || mv "$0.lost" "$0"`, controlFile)
		return "", err
	})
}

func (f *Fleet) execInDatabase(ctx context.Context, center string, command ...string) (string, error) {
	return f.Kubectl(ctx, nil, append([]string{"--context", "direct-" + center, "-n", ledger.Namespace, "exec", "ledger-db-0", "--"}, command...)...)
}

// awaitStandInGone waits until the declared pair is the whole sync set again, and neither of them is held.
func (f *Fleet) awaitStandInGone(ctx context.Context, pair ...string) error {
	if err := f.AwaitProtected(ctx, 3*time.Minute, pair...); err != nil {
		return err
	}
	return f.await(ctx, time.Minute, "the stand-in has left the sync set", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || d.Status.Replacement == nil {
			return "", err
		}
		return fmt.Sprintf("the replacement is %+v", *d.Status.Replacement), nil
	})
}

// standbyOf is the first standby of a dataset's sync set, or empty.
func standbyOf(d *v1alpha1.Dataset) string {
	for _, name := range d.Status.Synchronous() {
		if name != d.Status.Primary {
			return name
		}
	}
	return ""
}
