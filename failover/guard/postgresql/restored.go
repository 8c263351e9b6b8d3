package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const restoredStopTimeout = 20 * time.Second

var replayTitle = regexp.MustCompile(`^postgres: (?:\S+: )?startup recovering ([0-9A-F]{24})`)

// Recovery describes the point-in-time recovery of a base backup whose WAL is in its pg_wal.
type Recovery struct {
	// The recovery follows Timeline, and stops before the record at Stop.
	Timeline int64
	Stop     wal.LSN
	// Options are the Dataset's parameters.
	Options map[string]string
	// Replaying receives the name of the WAL segment that is being replayed. Ready is called once clients can connect.
	Replaying func(segment string)
	Ready     func()
}

func restoredConfig(at guard.Place) Config {
	return Config{Programs: at.Programs, TLS: at.TLS, Secrets: at.Secrets, Port: at.Port, User: at.User, Apart: true, Listens: true}
}

// ServeRestored recovers the data directory on the volume with a drill's isolation, and serves it until ctx ends. It fails
// if the WAL ends before the target. A data directory without recovery.signal has been recovered, and is only served.
func ServeRestored(ctx context.Context, at guard.Place, r Recovery) error {
	e, _, err := New(restoredConfig(at), at.Volume, at.Processes)
	if err != nil {
		return err
	}
	if err := errors.Join(e.ownFolder(e.volume.Path("run")), e.ownTree(e.data()), e.ownTree(e.volume.Path("tablespaces"))); err != nil {
		return err
	}
	e.overrides = []string{
		// PostgreSQL requires a restore_command, and reads pg_wal when that fails.
		"--restore_command=exit 1", fmt.Sprint("--recovery_target_timeline=", r.Timeline), "--recovery_target_lsn=" + r.Stop.String(),
		"--recovery_target_inclusive=off", "--recovery_target_action=promote", "--update_process_title=on",
		// Without hot standby, no client sees an earlier state, and no limit must match the original's.
		"--hot_standby=off", "--max_prepared_transactions=1000",
		// This stops pg_cron, subscriptions and the background workers of every other extension.
		"--max_worker_processes=0",
	}
	// Rules that are refused would be replaced by the default, which may admit more clients.
	settings := &agentv1.DatabaseSettings{Cluster: "restore", Options: r.Options}
	if (Tuner{e}).take(ctx, settings, true); e.settings.GetOptions()[parameters.Rules] != r.Options[parameters.Rules] {
		return errors.Join(errors.New("the restored database cannot use the original's pg_hba.conf"), e.refusal, ctx.Err())
	}
	exited := make(chan error, 1)
	starting, started := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { e.watchReplay(starting, r.Replaying) })
	err = e.Start(ctx, agentv1.DatabaseMode_DATABASE_MODE_PRIMARY, settings, func(err error) { exited <- err })
	started()
	watching.Wait()
	if err == nil {
		r.Ready()
		select {
		case err := <-exited:
			return errors.Join(errors.New("the restored database has exited. See the pod's log for the cause"), err)
		case <-ctx.Done():
		}
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoredStopTimeout)
	defer cancel()
	_ = e.Stop(stopping) // After an unclean stop, the next start runs crash recovery.
	return err
}

func (p *volumeFiles) watchReplay(ctx context.Context, replaying func(segment string)) {
	for retry.Sleep(ctx, 250*time.Millisecond) == nil {
		var postmaster int
		lock, _ := nofollow.ReadFile(p.data("postmaster.pid")) // The server may not have started yet.
		if _, err := fmt.Sscan(string(lock), &postmaster); err != nil {
			continue
		}
		for _, title := range process.ChildTitles(postmaster) {
			if match := replayTitle.FindStringSubmatch(title); match != nil {
				replaying(match[1])
			}
		}
	}
}

// ownTree gives the files that root has downloaded to the database's user.
func (p *volumeFiles) ownTree(root string) error {
	if p.cfg.User == nil || !exists(root) {
		return nil
	}
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, int(p.cfg.User.Uid), int(p.cfg.User.Gid))
	})
}
