package archiver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/retry"
)

const (
	defaultTick         = 3 * time.Second
	defaultListInterval = 20 * time.Second
	// retainTimeout keeps a database that hangs from silencing the status.
	retainTimeout = 5 * time.Second
)

// Sidecar archives one replica.
type Sidecar struct {
	Driver Driver
	// ConfigFile has an archive.Config as JSON. It may be missing, and may change at any time.
	ConfigFile string
	// Volume is the replica's volume, on which the status is written.
	Volume string
	Log    *slog.Logger
	// Tick is how often the sidecar reads its configuration and writes its status. ListInterval is how often it reads
	// each store's catalog. Both have defaults.
	Tick, ListInterval time.Duration

	config  atomic.Pointer[archive.Config]
	workers []*worker
}

// Run returns when ctx has ended. It reports errors in the status, because an exit would make the database's pod unready.
func (s *Sidecar) Run(ctx context.Context) {
	s.Tick, s.ListInterval = cmp.Or(s.Tick, defaultTick), cmp.Or(s.ListInterval, defaultListInterval)
	var failure, writeFailure string
	repeat(ctx, func() time.Duration {
		logChange(ctx, s.Log, "apply the configuration", &failure, s.configure(ctx))
		status := archive.Status{ObservedAt: time.Now(), Error: failure}
		for _, w := range s.workers {
			status.Stores = append(status.Stores, w.report())
		}
		logChange(ctx, s.Log, "write the status", &writeFailure, writeStatus(s.Volume, status))
		return s.Tick
	})
	for _, w := range s.workers {
		w.stop()
	}
}

// configure applies the configuration file. While that is unreadable, the previous configuration stays in force.
func (s *Sidecar) configure(ctx context.Context) error {
	config, readErr := readConfig(s.ConfigFile)
	if readErr == nil {
		s.config.Store(&config)
	} else if previous := s.config.Load(); previous != nil {
		config = *previous
	} else {
		return readErr
	}
	s.workers = slices.DeleteFunc(s.workers, func(w *worker) bool {
		obsolete := w.bucket.ID != config.Description.ID || w.bucket.Key != config.Key || !slices.Contains(config.Stores, w.bucket.Store)
		if obsolete {
			w.stop()
		}
		return obsolete
	})
	retaining, cancel := context.WithTimeout(ctx, retainTimeout)
	defer cancel()
	if err := s.Driver.Retain(retaining, config); err != nil {
		return errors.Join(readErr, fmt.Errorf("cannot retain the database's log: %w", err))
	}
	return errors.Join(readErr, s.startWorkers(ctx, config))
}

func (s *Sidecar) startWorkers(ctx context.Context, config archive.Config) (failures error) {
	for _, store := range config.Stores {
		if slices.ContainsFunc(s.workers, func(w *worker) bool { return w.bucket.Store.Name == store.Name }) {
			continue
		}
		b, err := bucket.Open(store, config.Description.ID, config.Key)
		if err == nil {
			s.workers = append(s.workers, startWorker(ctx, s, b))
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

func readConfig(file string) (config archive.Config, err error) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &config)
	}
	if err == nil && len(config.Stores) > 0 && (config.Window <= 0 || config.MaxLag <= 0) {
		err = errors.New("window and maxLag must be positive")
	}
	if err != nil {
		return config, fmt.Errorf("cannot read the configuration %s: %w", file, err)
	}
	return config, nil
}

// writeStatus follows no link out of the volume, on which the database can write too. The file needs no fsync, because
// it is rewritten in every tick.
func writeStatus(volume string, status archive.Status) error {
	text, err := json.Marshal(status)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(volume)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(filepath.Dir(archive.StatusFile), 0o755); err != nil {
		return err
	}
	const partial = archive.StatusFile + ".partial"
	if err := root.RemoveAll(partial); err != nil {
		return err
	}
	if err := root.WriteFile(partial, text, 0o644); err != nil {
		return err
	}
	return root.Rename(partial, archive.StatusFile)
}

// repeat calls step until ctx ends, and waits as long as it asks.
func repeat(ctx context.Context, step func() time.Duration) {
	for ctx.Err() == nil {
		_ = retry.Sleep(ctx, step())
	}
}

// logChange stores the text of err, which may be nil, and logs it if it is new.
func logChange(ctx context.Context, log *slog.Logger, task string, text *string, err error) {
	previous := *text
	if *text = ""; err != nil {
		*text = err.Error()
	}
	if err != nil && *text != previous && ctx.Err() == nil {
		log.Error("a task of the archiver failed", "task", task, "error", err)
	}
}
