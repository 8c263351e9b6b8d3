package terminal

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apiserver/pkg/storage/value"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/cryptfile"
	"tripod.dev/tripod/internal/durable"
)

// A session has two files, so that its key can be wrapped anew while the recording stays as it is.
const (
	suffixRecording = ".cast"
	suffixKey       = ".key"
)

const (
	// leastCharge is what the smallest recording counts. So the budget also bounds the
	// TerminalSessions in the hub's store.
	leastCharge = 128 << 10
	// sessionShare is the part of the budget that one session may take.
	sessionShare = 8
)

func charge(size int64) int64 { return max(size, leastCharge) }

// recordings is a member's folder of them. A full folder refuses new ones: deleting old ones
// would let anybody flood the evidence away.
type recordings struct {
	folder string
	keys   value.Transformer
	budget int64
	// used is the sum of the charges. prune counts it anew.
	used atomic.Int64
	// wrapping keeps a key file from being written with keys that are just being replaced.
	wrapping sync.RWMutex
}

func (s *recordings) path(name, suffix string) string { return filepath.Join(s.folder, name+suffix) }

// grow says why a recording of some size must not take more bytes.
func (s *recordings) grow(size, more int64) error {
	switch {
	case size+more > charge(s.budget/sessionShare):
		return fmt.Errorf("the recording has reached %d KiB, the limit for one session. To allow more, raise terminal.maxSizeMB in the hub's configuration",
			size>>10)
	case s.used.Load()+charge(size+more)-charge(size) > s.budget:
		return fmt.Errorf("terminal recordings have filled the %d MiB that terminal.maxSizeMB allows. Raise that limit in this hub member's configuration",
			s.budget>>20)
	}
	return cryptfile.Room(s.folder, more)
}

func (s *recordings) create(ctx context.Context, session *v1alpha1.TerminalSession) (*recording, error) {
	s.wrapping.RLock()
	defer s.wrapping.RUnlock()
	key, err := cryptfile.NewKey(ctx, s.keys)
	if err = errors.Join(err, os.MkdirAll(s.folder, 0o700)); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(s.path(session.Name, suffixRecording), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	s.used.Add(leastCharge)
	r, err := newRecording(s, file, key, session.Name)
	if err == nil {
		err = durable.WriteConcurrently(s.path(session.Name, suffixKey), key.Wrapped)
	}
	if err != nil {
		_ = file.Close() // it is removed
		s.remove(session.Name)
		return nil, err
	}
	return r, nil
}

func (s *recordings) remove(name string) {
	path := s.path(name, suffixRecording)
	if info, err := os.Stat(path); err == nil && os.Remove(path) == nil {
		s.used.Add(-charge(info.Size()))
	}
	_ = os.Remove(s.path(name, suffixKey)) // prune finds one that stays
}

// open returns the lines of a recording, and the file to close. The error matches fs.ErrNotExist if there is none.
func (s *recordings) open(ctx context.Context, name string) (*cryptfile.Reader, io.Closer, error) {
	wrapped, err := os.ReadFile(s.path(name, suffixKey))
	if err != nil {
		return nil, nil, err
	}
	key, err := cryptfile.OpenKey(ctx, s.keys, wrapped)
	if err != nil {
		return nil, nil, err
	}
	file, err := os.Open(s.path(name, suffixRecording))
	if err != nil {
		return nil, nil, err
	}
	return cryptfile.NewReader(file, 0, key), file, nil
}

// measure reads as much of a recording as is whole; nil if none can be opened.
func (s *recordings) measure(ctx context.Context, name string) *v1alpha1.TerminalRecording {
	lines, file, err := s.open(ctx, name)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }() // it was read only
	text, size := sha256.New(), int64(0)
	for line, err := lines.Next(); err == nil; line, err = lines.Next() {
		text.Write(line)
		size += int64(len(line))
	}
	return new(stateOf(size, text))
}

func (s *recordings) entries() ([]os.DirEntry, error) {
	entries, err := os.ReadDir(s.folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return entries, err
}

// prune removes the recordings that were last written before a time, and counts the rest.
func (s *recordings) prune(before time.Time) error {
	entries, err := s.entries()
	var used int64
	for _, entry := range entries {
		info, err := entry.Info()
		name, isRecording := strings.CutSuffix(entry.Name(), suffixRecording)
		switch {
		case err != nil: // it was removed meanwhile
		case !info.ModTime().Before(before) && isRecording:
			used += charge(info.Size())
		case isRecording:
			s.remove(name)
		case info.ModTime().Before(before):
			if _, err := os.Stat(s.path(strings.TrimSuffix(name, suffixKey), suffixRecording)); errors.Is(err, fs.ErrNotExist) {
				_ = os.Remove(s.path(name, "")) // the next prune tries again
			}
		}
	}
	s.used.Store(used)
	return err
}

// Rewrap wraps the keys of all recordings with the hub's present key. The hub must not forget an
// older key before it has succeeded. A key that cannot be opened is lost already, and only logged.
func (t *Terminals) Rewrap(ctx context.Context) error {
	s := t.recordings
	s.wrapping.Lock()
	entries, err := s.entries()
	s.wrapping.Unlock()
	for _, entry := range entries {
		name, isKey := strings.CutSuffix(entry.Name(), suffixKey)
		if !isKey || err != nil {
			continue
		}
		wrapped, unread := os.ReadFile(s.path(name, suffixKey))
		key, unopened := cryptfile.OpenKey(ctx, s.keys, wrapped)
		if lost := errors.Join(unread, unopened); lost != nil {
			t.config.Logger.Warn("cannot read or decrypt the recording of a terminal session", "session", name, "error", lost)
		} else if key.Stale {
			if key, err = key.Rewrap(ctx, s.keys); err == nil {
				err = durable.WriteConcurrently(s.path(name, suffixKey), key.Wrapped)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("cannot re-encrypt the keys of the terminal recordings: %w", err)
	}
	return nil
}
