// Package restorer has the steps of `tripod-guard restore` that are the same for every database.
package restorer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/retry"
)

// A store is listed every listInterval while it lacks a target that is less than uploadTimeout old.
const listInterval, uploadTimeout = 2 * time.Second, time.Minute

// ErrVolumeNotEmpty means that a restore's claim was bound to storage that already has data.
var ErrVolumeNotEmpty = errors.New("the volume is not empty")

// Volume is the mounted claim of one restore.
type Volume struct {
	Path string
	// Owner is unique to the restore.
	Owner string
}

// Data is the directory that the driver uses as its volume.
func (v Volume) Data() string { return filepath.Join(v.Path, "data") }

// State is the directory that proves that the volume was empty when this restore first used it.
func (v Volume) State() string { return filepath.Join(v.Path, "restore-"+v.Owner) }

func (v Volume) targetFile() string  { return filepath.Join(v.State(), "target.json") }
func (v Volume) fetchedFile() string { return filepath.Join(v.State(), "fetched") }

// IsFetched reports whether this restore's download is complete.
func (v Volume) IsFetched() bool {
	_, err := os.Stat(v.fetchedFile())
	return err == nil
}

// Claim marks an empty volume as this restore's. It changes nothing on a volume with other data.
func (v Volume) Claim() error {
	entries, err := os.ReadDir(v.Path)
	if err != nil {
		return fmt.Errorf("%w, or is unreadable: %w", ErrVolumeNotEmpty, err)
	}
	if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == filepath.Base(v.State()) }) {
		for _, entry := range entries {
			if name := entry.Name(); name != "lost+found" && name != ".snapshot" {
				return fmt.Errorf("%w: it contains %q, so nothing was written to it. Restore with a StorageClass that provides new volumes", ErrVolumeNotEmpty, name)
			}
		}
	}
	for _, directory := range []string{v.State(), v.Data()} {
		if err := os.MkdirAll(directory, 0o700); err != nil {
			return fmt.Errorf("UID %d cannot write to the restore's volume. Use a StorageClass that supports fsGroup: %w", os.Geteuid(), err)
		}
		if err := durable.SyncDir(v.Path); err != nil {
			return err
		}
	}
	return nil
}

// Open reads a job's file.
func Open(file string) (bucket.Bucket, archive.Target, error) {
	var job restorejob.Job
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &job)
	}
	if err != nil {
		return bucket.Bucket{}, archive.Target{}, fmt.Errorf("cannot read the store's credentials. Delete the restore, and create it again: %w", err)
	}
	store, err := bucket.Open(job.Store, job.Archive, job.Key)
	store.AsOf = job.AsOf
	return store, job.Target, err
}

// Fetch downloads the backup and the log of a target into a claimed volume. After an interruption, it continues with the same target.
func Fetch(ctx context.Context, driver archiver.Restorer, store bucket.Bucket, target archive.Target, volume Volume, report func(archive.Progress)) error {
	text, err := os.ReadFile(volume.targetFile())
	if err == nil {
		err = json.Unmarshal(text, &target)
	} else if errors.Is(err, fs.ErrNotExist) {
		if target, err = resolve(ctx, driver, store, target, report); err == nil {
			text, _ = json.Marshal(target) // The time is from a parser or a driver.
			err = durable.WriteFile(volume.targetFile(), text, 0o600)
		}
	}
	if err != nil {
		return err
	}
	if err := driver.Fetch(ctx, store, target, report); err != nil {
		return err
	}
	return durable.WriteFile(volume.fetchedFile(), nil, 0o600)
}

// resolve returns a target whose time lies in an interval.
func resolve(ctx context.Context, driver archiver.Restorer, store bucket.Bucket, target archive.Target, report func(archive.Progress)) (archive.Target, error) {
	catalog, err := listThrough(ctx, driver, store, target.Time)
	if err != nil {
		return target, err
	}
	if target.BeforeTransaction == "" {
		return target, restorejob.CheckTime(catalog.Intervals, target.Time)
	}
	report(archive.Progress{Step: restorejob.StepSearch})
	target.Time, err = commitTime(ctx, driver, store, catalog.Intervals, target)
	return target, err
}

// listThrough returns the catalog, after waiting for a time that the archiver is about to upload.
func listThrough(ctx context.Context, driver archiver.Restorer, store bucket.Bucket, t time.Time) (archive.Catalog, error) {
	for {
		catalog, err := driver.List(ctx, store)
		if err != nil || !store.AsOf.IsZero() || time.Since(t) > uploadTimeout || !restorejob.IsImminent(catalog.Intervals, t, time.Now()) {
			return catalog, err
		}
		if retry.Sleep(ctx, listInterval) != nil {
			return catalog, ctx.Err()
		}
	}
}

// ProgressWriter returns a function that prints each new step, and otherwise at most one report a second.
func ProgressWriter(w io.Writer) func(archive.Progress) {
	var mu sync.Mutex
	var step string
	var written time.Time
	return func(progress archive.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if progress.Step != step || time.Since(written) >= time.Second {
			step, written = progress.Step, time.Now()
			_ = restorejob.Report{Progress: &progress}.Write(w) // A restore does not depend on its log.
		}
	}
}
