package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/internal/pginspection"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	archiveRetryInterval  = 5 * time.Second
	archiveCommandTimeout = 5 * time.Minute
)

// unarchivedWAL is the WAL that a former primary had not archived when it lost its role. With archive_mode = on, no
// other replica archives that WAL, and a standby recycles it. A rewind or a re-clone removes it in any mode.
// So the guard saves it outside the data directory, and runs archive_command for it.
type unarchivedWAL struct{ *place }

func (u unarchivedWAL) directory() string { return u.volume.Path("tripod", "unarchived") }

// savedMarker exists from a completed save until the replica is a primary again. In that time, the
// .ready files in pg_wal may be those that pg_rewind has copied from its source.
func (u unarchivedWAL) savedMarker() string { return u.volume.Path("tripod", "unarchived.saved") }

// rearm is called when the replica has become a primary.
func (u unarchivedWAL) rearm() {
	if err := os.Remove(u.savedMarker()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintln(os.Stderr, "tripod-guard: WAL that this primary does not archive may be lost when it becomes a standby:", err)
	}
}

// save is called before a stopped database becomes a standby, and saves nothing if it already was one. If
// source is not nil, WAL that is not part of the source's history is left out.
func (u unarchivedWAL) save(ctx context.Context, source *agentv1.SourceFacts) error {
	if !exists(u.data("pg_wal")) || exists(u.savedMarker()) {
		return nil
	}
	ready, _ := filepath.Glob(u.data("pg_wal", "archive_status", "*.ready")) // the pattern is well formed
	if len(ready) > 0 && !exists(u.data("standby.signal")) {
		if err := u.saveFiles(ctx, ready, source); err != nil {
			return fmt.Errorf("cannot save the WAL that this former primary has not archived in %s. Free some space on the volume, or expand it: %w",
				u.directory(), err)
		}
	}
	return durable.WriteFile(u.savedMarker(), nil, 0o600)
}

func (u unarchivedWAL) saveFiles(ctx context.Context, ready []string, source *agentv1.SourceFacts) error {
	// A data directory that is too damaged for this must still be re-cloned. All its files are then saved.
	c, _ := u.control(ctx)
	shared := u.sharedWith(ctx, c, source)
	_, size, err := u.segments()
	if err := errors.Join(err, ctx.Err(), u.ownFolder(u.directory())); err != nil {
		return err
	}
	for _, status := range ready {
		name := strings.TrimSuffix(filepath.Base(status), ".ready")
		timeline, end := extent(name, size)
		if !walEntry.MatchString(name) || !exists(u.data("pg_wal", name)) || !shared(timeline, end) {
			continue
		}
		if err := u.saveFile(name, size, end != 0 && end <= c.redo); err != nil {
			return err
		}
		// If the replica is promoted again, PostgreSQL must not archive the file a second time.
		if err := os.Rename(status, strings.TrimSuffix(status, ".ready")+".done"); err != nil {
			return err
		}
	}
	return durable.SyncDir(u.data("pg_wal", "archive_status"))
}

// extent returns the timeline of a file in pg_wal, and the position at which its segment ends. That is 0 for a history file.
func extent(name string, segmentSize int64) (timeline int64, end wal.LSN) {
	timeline, _ = strconv.ParseInt(name[:min(8, len(name))], 16, 64)
	if len(name) >= 24 {
		end = wal.LSN(segment{name: name}.start(segmentSize) + segmentSize)
	}
	return timeline, end
}

// sharedWith returns a test for whether a file is entirely within the source's history. Any other file could
// have the same name as one that a later primary archives.
func (u unarchivedWAL) sharedWith(ctx context.Context, c control, source *agentv1.SourceFacts) func(timeline int64, end wal.LSN) bool {
	own, ownErr := u.history(ctx, c)
	theirs, reached, err := sourceHistory(source)
	if source == nil || c.system == "" || errors.Join(ownErr, err) != nil {
		return func(int64, wal.LSN) bool { return true }
	}
	forkTimeline, fork, related := wal.Fork(own, theirs)
	return func(timeline int64, end wal.LSN) bool {
		return related && c.system == source.GetSystemIdentifier() && (timeline < forkTimeline || timeline == forkTimeline && end <= min(fork, reached))
	}
}

// saveFile copies a file, because PostgreSQL overwrites recycled segments. If the volume is nearly full, it
// moves a segment that recovery no longer needs.
func (u unarchivedWAL) saveFile(name string, segmentSize int64, movable bool) error {
	from, to := u.data("pg_wal", name), filepath.Join(u.directory(), name)
	if size, free := u.Room(); movable && free-segmentSize < pginspection.MinimumFree(size) && sameFileSystem(from, u.directory()) {
		return durable.Rename(from, to)
	}
	partial := u.volume.Path("tripod", "unarchived.partial")
	if err := errors.Join(os.RemoveAll(partial), copyFile(from, partial)); err != nil {
		return errors.Join(err, os.RemoveAll(partial))
	}
	if err := u.own(partial); err != nil {
		return err
	}
	return durable.Rename(partial, to)
}

// files returns the names of the saved files, oldest first.
func (u unarchivedWAL) files() (names []string) {
	entries, _ := os.ReadDir(u.directory()) // it usually does not exist
	for _, entry := range entries {
		if entry.Type().IsRegular() && walEntry.MatchString(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names
}

func (u unarchivedWAL) report() pginspection.UnarchivedWAL {
	if files := u.files(); len(files) > 0 {
		return pginspection.UnarchivedWAL{Directory: u.directory(), Files: len(files)}
	}
	return pginspection.UnarchivedWAL{}
}

// archive returns when no saved file is left, or when ctx ends.
func (u unarchivedWAL) archive(ctx context.Context) {
	var logged string
	for files := u.files(); len(files) > 0 && ctx.Err() == nil; files = u.files() {
		err := u.archiveFile(ctx, files[0])
		if err == nil {
			continue
		}
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			fmt.Fprintf(os.Stderr, "tripod-guard: cannot archive %s: %v\n", filepath.Join(u.directory(), files[0]), err)
		}
		_ = retry.Sleep(ctx, archiveRetryInterval)
	}
}

// archiveFile runs the current archive_command as PostgreSQL would, and removes the file if that succeeds.
func (u unarchivedWAL) archiveFile(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, archiveCommandTimeout)
	defer cancel()
	setting, err := u.tool(ctx, "", "postgres", "-C", "archive_command", "-D", u.data(), "--config-file="+u.configuration())
	if err != nil {
		return err
	}
	path := filepath.Join(u.directory(), name)
	command := strings.NewReplacer("%%", "%", "%p", path, "%f", name).Replace(strings.TrimSpace(string(setting)))
	if command == "" {
		return errors.New("archive_command is not set")
	}
	spec := process.Spec{Path: "/bin/sh", Args: []string{"-c", command}, Env: append(u.environment(), "PGDATA="+u.data()), Dir: u.data(), User: u.cfg.User}
	if _, err := u.processes.Output(ctx, spec, ""); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(path), durable.SyncDir(u.directory()))
}

// moveAside puts the saved files with the other saved data, which outlives a release of the database.
func (u unarchivedWAL) moveAside() error {
	if len(u.files()) == 0 {
		return nil
	}
	if err := os.MkdirAll(u.volume.Path("tripod", "aside"), 0o700); err != nil {
		return err
	}
	return durable.Rename(u.directory(), u.volume.Path("tripod", "aside", "unarchived"))
}
