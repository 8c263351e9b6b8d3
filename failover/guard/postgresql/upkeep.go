package postgresql

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/internal/pginspection"
	"tripod.dev/tripod/internal/retry"
)

// upkeep follows the Secrets, ALTER SYSTEM, the volumes, the collation versions and unarchived WAL beside one running database.
type upkeep struct {
	*Engine
	database *process.Process
	applied  credentials
	bound    int64
	sharing
	// collations is nil before the first inspection. published is the content of inspectionFile.
	collations atomic.Pointer[pginspection.Collations]
	published  string
}

func (u *upkeep) run(ctx context.Context) {
	var inspecting sync.WaitGroup
	defer inspecting.Wait()
	inspecting.Go(func() { u.watchCollations(ctx) })
	inspecting.Go(func() { unarchivedWAL{u.place}.archive(ctx) })
	for started, told := time.Now(), ""; ; {
		state, err := u.state()
		primary := state == inProduction
		if err := errors.Join(err, u.boundSlots(), u.publishInspection(), u.renewPasswords(ctx, primary), u.reloadStandbyConfig(),
			u.renewCertificate(), u.shareAltered(ctx, primary), u.dropOrphanedArchiveSlots(ctx, started)); err != nil && ctx.Err() == nil && err.Error() != told {
			told = err.Error()
			fmt.Fprintln(os.Stderr, "tripod-guard:", told)
		}
		select {
		case <-retry.NextTick(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

func (u *upkeep) reloadStandbyConfig() error {
	changed, err := u.refreshStandbyConfig()
	if changed {
		u.database.Signal(syscall.SIGHUP)
	}
	return err
}

func (u *upkeep) renewCertificate() error {
	return u.certificates.Refresh(func() error {
		u.database.Signal(syscall.SIGHUP)
		return nil
	})
}

func (u *upkeep) renewPasswords(ctx context.Context, primary bool) error {
	p := passwords{u.place}
	if !primary {
		return p.follow(ctx, *u.follows.Load())
	}
	wanted, err := p.read()
	if err != nil || wanted == u.applied {
		return err
	}
	c, err := u.control(ctx)
	if err != nil {
		return err
	}
	statements, err := wanted.statements(c.system)
	if err != nil {
		return err
	}
	if _, err := u.ask(ctx, statements); err != nil {
		return fmt.Errorf("cannot set the roles' passwords from the credentials Secret: %w", err)
	}
	u.applied = wanted
	return p.use(wanted.replication)
}

// boundSlots lets the WAL that is kept for absent replicas take a quarter of the space that is
// available to WAL on the file system of pg_wal. The bound is rounded down to a power of two,
// so it changes rarely.
func (u *upkeep) boundSlots() error {
	segments, size, err := u.segments()
	if err != nil {
		return err
	}
	_, free := diskSpace(u.data("pg_wal"))
	megabytes := min(max(1, (free+int64(len(segments))*size)/4>>20), 1<<30)
	bound := int64(1) << (bits.Len64(uint64(megabytes)) - 1)
	if bound == u.bound {
		return nil
	}
	if err := u.writeOwned(u.volume.Path("tripod", "slots.conf"), fmt.Appendf(nil, "max_slot_wal_keep_size = %dMB\n", bound), 0o600); err != nil {
		return fmt.Errorf("cannot limit the WAL retained for other replicas: %w", err)
	}
	u.bound = bound
	u.database.Signal(syscall.SIGHUP)
	return nil
}
