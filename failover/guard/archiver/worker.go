package archiver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	// shipmentsPerLag leaves two thirds of the allowed lag for the upload and for one retry.
	shipmentsPerLag = 3
	// callTimeout ends a Ship or a List that hangs. What it has uploaded stays, so a large backlog still shrinks.
	callTimeout = 10 * time.Minute
	// maxBackupDelay is the longest wait after base backups that failed, or that left the store without an open interval.
	maxBackupDelay = time.Hour
)

// worker serves one store. It shares no goroutine and no lock with the workers of other stores.
type worker struct {
	sidecar *Sidecar
	bucket  bucket.Bucket
	log     *slog.Logger
	stop    func()

	// keyVerified and points belong to the goroutine of ship.
	keyVerified bool
	points      pointUploader
	// attempts and notBefore belong to the goroutine of maintain. attempts counts the backups since none was due.
	attempts  int
	notBefore time.Time

	mu     sync.Mutex
	status archive.StoreStatus
	// decidableSince is the time after which a listing must have started to justify a backup or an expiry. It is zero
	// unless the replica is the primary and its latest shipment succeeded. An older listing would show a gap that the
	// new primary has just filled, or lack the backup that has just finished.
	decidableSince time.Time
}

func startWorker(ctx context.Context, sidecar *Sidecar, b bucket.Bucket) *worker {
	w := &worker{sidecar: sidecar, bucket: b, log: sidecar.Log.With("store", b.Store.Name), status: archive.StoreStatus{Name: b.Store.Name}}
	w.points = pointUploader{volume: sidecar.Volume, bucket: b}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, step := range []func(context.Context, archive.Config) time.Duration{w.ship, w.list, w.maintain} {
		running.Go(func() { repeat(ctx, func() time.Duration { return step(ctx, *sidecar.config.Load()) }) })
	}
	w.stop = func() {
		cancel()
		running.Wait()
	}
	return w
}

func (w *worker) report() archive.StoreStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

func (w *worker) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// ship archives the log once, and returns the time until the next shipment.
func (w *worker) ship(ctx context.Context, config archive.Config) time.Duration {
	started := time.Now()
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var shipment archive.Shipment
	err := w.verifyKey(call)
	if err == nil {
		shipment, err = w.sidecar.Driver.Ship(call, config, w.bucket)
	}
	if err == nil {
		err = w.points.upload(call)
	}
	w.update(func() {
		if shipment.Primary && shipment.ArchivedThrough.IsZero() {
			shipment.ArchivedThrough = w.status.ArchivedThrough
		}
		w.status.Shipment = shipment
		logChange(ctx, w.log, "archive the log", &w.status.ShipError, err)
		if err != nil || !shipment.Primary {
			w.decidableSince = time.Time{}
		} else if w.decidableSince.IsZero() {
			w.decidableSince = time.Now()
		}
	})
	return max(config.MaxLag/shipmentsPerLag-time.Since(started), w.sidecar.Tick/shipmentsPerLag)
}

// verifyKey keeps a replaced key from writing into an archive that no single key could then restore.
func (w *worker) verifyKey(ctx context.Context) error {
	if w.keyVerified {
		return nil
	}
	err := w.bucket.GetJSON(ctx, archive.DescriptionFile, new(archive.Description))
	if errors.Is(err, bucket.ErrUndecryptable) {
		return fmt.Errorf("%w. Put the archive's original key back into its Secret, or give the store another prefix to start a new archive", err)
	}
	if w.keyVerified = err == nil || errors.Is(err, fs.ErrNotExist); w.keyVerified {
		return nil
	}
	return err
}

// list reads the catalog if it is old, or if maintain waits for it.
func (w *worker) list(ctx context.Context, _ archive.Config) time.Duration {
	var fresh bool
	w.update(func() {
		fresh = time.Since(w.status.ListedAt) < w.sidecar.ListInterval && w.status.ListedAt.After(w.decidableSince)
	})
	if fresh {
		return w.sidecar.Tick
	}
	started := time.Now()
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	catalog, err := w.sidecar.Driver.List(call, w.bucket)
	var days int32
	if err == nil {
		// Credentials that may not read the lock must not hide the catalog. The store then counts as unlocked.
		days, _ = w.bucket.LockedDays(call)
	}
	w.update(func() {
		if logChange(ctx, w.log, "read the catalog", &w.status.ListError, err); err == nil {
			w.status.Catalog, w.status.ListedAt, w.status.LockedDays = catalog, started, days
		}
	})
	if err != nil {
		return w.sidecar.ListInterval / 2
	}
	return w.sidecar.Tick
}

// maintain describes the archive, and takes or expires base backups. It acts once on each listing.
func (w *worker) maintain(ctx context.Context, config archive.Config) time.Duration {
	var status archive.StoreStatus
	var decidable bool
	w.update(func() {
		status, decidable = w.status, !w.decidableSince.IsZero() && w.status.ListedAt.After(w.decidableSince)
	})
	if !decidable || !status.ListedAt.After(w.notBefore) {
		return w.sidecar.Tick
	}
	changed, delay := false, time.Duration(0)
	err := w.describe(ctx, config.Description)
	switch {
	case err != nil:
	case backupDue(config, status.Catalog, time.Now()):
		if err, changed = w.backUp(ctx, config), true; w.attempts > 0 || err != nil {
			delay = backoff.Exponential{Initial: w.sidecar.ListInterval, Max: maxBackupDelay}.After(w.attempts + 1)
		}
		w.attempts++
	default:
		w.attempts = 0
		if names := expiredBackups(config, status.Catalog, time.Now()); len(names) > 0 {
			w.log.Info("deleting expired base backups", "backups", names)
			err = w.expire(ctx, status.Catalog, names)
			changed = err == nil
		}
	}
	w.notBefore = time.Now().Add(delay)
	w.update(func() {
		logChange(ctx, w.log, "maintain the base backups", &w.status.BackupError, err)
		if changed && !w.decidableSince.IsZero() {
			w.decidableSince = time.Now()
		}
	})
	return w.sidecar.Tick
}

func (w *worker) expire(ctx context.Context, catalog archive.Catalog, names []string) error {
	oldest := slices.IndexFunc(catalog.Backups, func(b archive.Backup) bool { return !slices.Contains(names, b.Name) })
	if err := expirePoints(ctx, w.bucket, catalog.Backups[oldest].StartedAt); err != nil {
		return err
	}
	return w.sidecar.Driver.Expire(ctx, w.bucket, names)
}

// describe writes the description if the store lacks it, or has an older one.
func (w *worker) describe(ctx context.Context, description archive.Description) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var stored archive.Description
	err := w.bucket.GetJSON(ctx, archive.DescriptionFile, &stored)
	if errors.Is(err, fs.ErrNotExist) || err == nil && stored != description {
		return w.bucket.PutJSON(ctx, archive.DescriptionFile, description)
	}
	return err
}

func (w *worker) backUp(ctx context.Context, config archive.Config) error {
	started := time.Now()
	w.update(func() { w.status.BackupStartedAt = started })
	defer w.update(func() { w.status.BackupStartedAt = time.Time{} })
	w.log.Info("base backup started")
	if err := w.sidecar.Driver.Backup(ctx, config, w.bucket); err != nil {
		return fmt.Errorf("the base backup failed: %w", err)
	}
	w.log.Info("base backup finished", "duration", time.Since(started).Round(time.Millisecond).String())
	return nil
}
