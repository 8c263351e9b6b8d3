package ackproxy

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
)

// RelayLog flushes the files that a replica has written. It must be replaced when the replica resets its relay log.
type RelayLog struct {
	// List returns the paths of the files, the oldest first.
	List func() ([]string, error)

	mu sync.Mutex
	// last was the newest file at the previous flush. The files before it no longer change.
	last string
	err  error
}

// Flush makes all earlier writes durable. An error is permanent, because the kernel reports lost pages only once.
func (l *RelayLog) Flush() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = l.flush()
	}
	return l.err
}

func (l *RelayLog) flush() error {
	paths, err := l.List()
	if err != nil || len(paths) == 0 {
		return err
	}
	for _, path := range paths[max(0, slices.Index(paths, l.last)):] {
		// MySQL deletes a file only after it has committed the file's transactions.
		if err := syncData(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot flush %s: %w", path, err)
		}
	}
	if newest := paths[len(paths)-1]; newest != l.last {
		l.last = newest
		return durable.SyncDir(filepath.Dir(newest))
	}
	return nil
}

func syncData(path string) error {
	f, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fdatasync(int(f.Fd()))
}
