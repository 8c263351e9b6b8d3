package binlogarchive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/retry"
)

const (
	// The objects of a base backup grow with it, so that a large one stays cheap to list.
	minPartBytes, maxPartBytes, partShare = 32 << 20, 1 << 30, 64
	// maxPendingParts is how many parts normally wait on the volume.
	maxPendingParts = 2
	spoolPoll       = 10 * time.Millisecond
	// partRetryPeriod lets a long backup survive a short outage of the store.
	partRetryPeriod, partRetryDelay = 5 * time.Minute, 2 * time.Second
)

// spool cuts a compressed backup into files, and uploads them. It lets a backup finish and release its locks while the store is slow.
type spool struct {
	directory string
	// While urgent is true, the writer does not wait for the store. Once canceled is true, a write that would wait fails.
	urgent, canceled  atomic.Bool
	written, uploaded atomic.Int64
	complete          atomic.Bool
}

func (s *spool) file(number int64) string {
	return filepath.Join(s.directory, fmt.Sprint("part-", number))
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// fill compresses what produce writes. It returns the number of parts, and the size before compression.
func (s *spool) fill(ctx context.Context, produce func(io.Writer) error) (parts int, size int64, _ error) {
	var part *os.File
	var partSize, total int64
	defer func() { _ = part.Close() }()
	encoder, err := compressor(writerFunc(func(p []byte) (_ int, err error) {
		if part == nil || partSize >= min(max(minPartBytes, total/partShare), maxPartBytes) {
			if part, err = s.nextPart(ctx, part); err != nil {
				return 0, err
			}
			partSize = 0
		}
		partSize, total = partSize+int64(len(p)), total+int64(len(p))
		return part.Write(p)
	}))
	if err != nil {
		return 0, 0, err
	}
	err = produce(writerFunc(func(p []byte) (int, error) {
		size += int64(len(p))
		return encoder.Write(p)
	}))
	if err != nil {
		return 0, 0, err
	}
	if err := errors.Join(encoder.Close(), part.Close()); err != nil {
		return 0, 0, err
	}
	defer s.complete.Store(true)
	return int(s.written.Add(1)), size, nil
}

// nextPart hands over the full part, if there is one, and creates the next.
func (s *spool) nextPart(ctx context.Context, full *os.File) (*os.File, error) {
	if full != nil {
		if err := full.Close(); err != nil {
			return nil, err
		}
		s.written.Add(1)
	}
	err := retry.Poll(ctx, spoolPoll, func() (bool, error) {
		if s.canceled.Load() {
			return false, context.Canceled
		}
		return s.written.Load()-s.uploaded.Load() < maxPendingParts || s.urgent.Load(), nil
	})
	if err != nil {
		return nil, err
	}
	return os.OpenFile(s.file(s.written.Load()), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

// upload returns when the store has all parts.
func (s *spool) upload(ctx context.Context, store bucket.Bucket, backup string) error {
	return retry.Poll(ctx, spoolPoll, func() (bool, error) {
		complete := s.complete.Load()
		for number := s.uploaded.Load(); number < s.written.Load(); number = s.uploaded.Add(1) {
			if err := s.uploadPart(ctx, store, partName(backup, int(number)), s.file(number)); err != nil {
				return false, err
			}
		}
		return complete, nil
	})
}

func (s *spool) uploadPart(ctx context.Context, store bucket.Bucket, name, path string) error {
	file, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer os.Remove(path)
	defer file.Close()
	started := time.Now()
	return retry.Poll(ctx, partRetryDelay, func() (bool, error) {
		err := store.Put(ctx, name, io.NewSectionReader(file, 0, wholeFile))
		if time.Since(started) < partRetryPeriod {
			return err == nil, nil
		}
		return true, err
	})
}
