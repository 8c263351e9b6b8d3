package walarchive

import (
	"bytes"
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

// errStop ends a stream early.
var errStop = errors.New("the reader has found what it was looking for")

// stream passes the segments of a span to read, from the given one on. The last may be incomplete. It returns errStop if read does.
func (r *repository) stream(ctx context.Context, s span, from wal.LSN, read func(segment wal.LSN, content []byte) error) error {
	for from <= s.incomplete {
		contents := make([][]byte, min(parallelTransfers, (s.incomplete-from)/s.SegmentSize+1))
		failures := make([]error, len(contents))
		var downloads errgroup.Group
		for i := range contents {
			downloads.Go(func() error {
				contents[i], failures[i] = r.download(ctx, s, from+wal.LSN(i)*s.SegmentSize)
				return nil // A segment after the target may be damaged.
			})
		}
		_ = downloads.Wait()
		for i, content := range contents {
			if failures[i] != nil {
				return failures[i]
			}
			if err := read(from, content); err != nil {
				return err
			}
			from += s.SegmentSize
		}
	}
	return nil
}

func (r *repository) download(ctx context.Context, s span, segment wal.LSN) ([]byte, error) {
	if segment == s.incomplete {
		// A missing part means that the primary has replaced the parts with the complete segment.
		if content, err := r.downloadParts(ctx, s); !errors.Is(err, fs.ErrNotExist) {
			return content, err
		}
	}
	name := s.fileName(segment)
	objects, err := r.store.List(ctx, s.directory(segment)+name+"-")
	if err != nil {
		return nil, err
	}
	for _, object := range objects {
		match := segmentObject.FindStringSubmatch(path.Base(object.Name))
		if match == nil {
			continue
		}
		// archive-get would need a data directory.
		var compressed bytes.Buffer
		if err := r.run(ctx, command{name: "repo-get", args: []string{strings.TrimPrefix(object.Name, pgBackRestPrefix)}, stdout: &compressed}); err != nil {
			return nil, fmt.Errorf("cannot download the WAL segment %s: %w", name, err)
		}
		content, err := decompress(compressed.Bytes(), s.SegmentSize)
		if err != nil || fmt.Sprintf("%x", sha1.Sum(content)) != match[2] {
			return nil, errors.Join(fmt.Errorf("the WAL segment %s in the store %s is damaged", name, r.store.Store.Name), err)
		}
		return content, nil
	}
	return nil, fmt.Errorf("the WAL segment %s is missing from the store %s", name, r.store.Store.Name)
}

func (r *repository) downloadParts(ctx context.Context, s span) ([]byte, error) {
	contents := make([][]byte, len(s.parts))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(parallelRequests)
	for i, p := range s.parts {
		requests.Go(func() error {
			object, err := r.store.Get(ctx, p.name())
			if err != nil {
				return err
			}
			defer object.Close()
			compressed, err := io.ReadAll(object)
			if err == nil {
				contents[i], err = decompress(compressed, p.to-p.from)
			}
			if err != nil {
				return fmt.Errorf("cannot read %s in the store %s: %w", p.name(), r.store.Store.Name, err)
			}
			return nil
		})
	}
	if err := requests.Wait(); err != nil {
		return nil, err
	}
	var segment []byte
	for i, p := range s.parts {
		segment = append(segment[:p.from-s.incomplete], contents[i]...)
	}
	return segment, nil
}

func decompress(compressed []byte, size wal.LSN) ([]byte, error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	content, err := decoder.DecodeAll(compressed, make([]byte, 0, size))
	if err == nil && wal.LSN(len(content)) != size {
		err = fmt.Errorf("the content has %d bytes instead of %d", len(content), uint64(size))
	}
	return content, err
}

// commitTimes returns the times of the first and the last commit that lie wholly in a segment. They are zero if it has none.
func (r *repository) commitTimes(ctx context.Context, s span, segment wal.LSN) (first, last time.Time, _ error) {
	content, err := r.download(ctx, s, segment)
	if err != nil {
		return first, last, err
	}
	err = newCommitReader(s.Version, func(c commit) error {
		if last = c.at; first.IsZero() {
			first = c.at
		}
		return nil
	}).read(segment, content)
	return first, last, err
}
