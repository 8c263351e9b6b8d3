package binlogarchive

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/internal/archive/bucket"
)

const (
	// clockSkew is how far the clocks of replicas, and the start of a slow upload, may lie from the time of a listing.
	clockSkew = 5 * time.Minute
	// maxHeaders bounds the cache of headers.
	maxHeaders = 1000
)

// index caches what a store holds. It is not safe for concurrent use.
type index struct {
	format Format
	store  bucket.Bucket
	// segments is sorted by segment.compare.
	segments []segment
	// listedAt is the time of the last listing, and fullyListedAt that of the last complete one.
	listedAt, fullyListedAt time.Time
	headers                 map[string]header
	manifests               map[string]manifest
}

func newIndex(format Format, store bucket.Bucket) *index {
	return &index{format: format, store: store, headers: map[string]header{}, manifests: map[string]manifest{}}
}

// refresh lists all segments if the last complete listing is older than maxAge, and otherwise those of the recent hours.
func (x *index) refresh(ctx context.Context, maxAge time.Duration) error {
	now, prefixes := time.Now(), []string{segmentPrefix}
	full := now.Sub(x.fullyListedAt) >= maxAge || !x.store.AsOf.IsZero()
	if !full {
		prefixes = nil
		for hour := x.listedAt.Add(-clockSkew).Truncate(time.Hour); hour.Before(now.Add(clockSkew)); hour = hour.Add(time.Hour) {
			prefixes = append(prefixes, segmentPrefix+hour.UTC().Format(hourLayout))
		}
	}
	var listed []segment
	for _, prefix := range prefixes {
		objects, err := x.store.List(ctx, prefix)
		if err != nil {
			return err
		}
		for _, object := range objects {
			if s, ok := parseSegment(object.Name); ok {
				listed = append(listed, s)
			}
		}
	}
	x.segments = append(slices.DeleteFunc(x.segments, func(s segment) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s.name, prefix) })
	}), listed...)
	slices.SortFunc(x.segments, segment.compare)
	if x.listedAt = now; full {
		x.fullyListedAt = now
	}
	return nil
}

func markUnreadable(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, bucket.ErrUndecryptable) {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return err
}

func (x *index) header(ctx context.Context, s segment) (h header, err error) {
	if known, ok := x.headers[s.name]; ok {
		return known, nil
	}
	err = readSegment(ctx, x.format, x.store, s.name, func(read header, _ *bufio.Reader) error { h = read; return nil })
	if err == nil {
		x.remember(s, h)
	} else if errors.Is(err, errUnreadable) {
		x.segments = slices.DeleteFunc(slices.Clone(x.segments), func(other segment) bool { return other.name == s.name })
	}
	return h, err
}

func (x *index) remember(s segment, h header) {
	if len(x.headers) >= maxHeaders {
		clear(x.headers)
	}
	x.headers[s.name] = h
}

// maxUnreadable is how many unreadable segments count as missing before the whole store counts as unreadable.
const maxUnreadable = 10

// skippingUnreadable repeats work while it fails on a segment that header has then removed from the index.
func skippingUnreadable(work func() error) (err error) {
	for range maxUnreadable {
		if err = work(); !errors.Is(err, errUnreadable) {
			break
		}
	}
	return err
}

// chain is a sequence of segments without a gap, oldest first.
type chain struct {
	segments    []segment
	first, last header
	// gap says why the chain ends. It is empty for the newest one.
	gap string
}

func (c chain) through() time.Time { return c.segments[len(c.segments)-1].through }

// chains returns the history of the latest primary, oldest first. It leaves out each segment with a transaction that a failover has discarded.
func (x *index) chains(ctx context.Context) (chains []chain, err error) {
	segments, gap := x.segments, ""
	byDigest := make(map[string]int, len(segments))
	for i, s := range segments {
		byDigest[digest(s.name)] = i
	}
	for head := len(segments) - 1; head >= 0; {
		c, i := chain{gap: gap, segments: []segment{segments[head]}}, head
		for parent, found := byDigest[segments[i].parent]; found && parent < i; parent, found = byDigest[segments[i].parent] {
			i, c.segments = parent, append(c.segments, segments[parent])
		}
		slices.Reverse(c.segments)
		last := c.segments[len(c.segments)-1]
		if last.idle && len(c.segments) > 1 { // The primary may delete it at any moment.
			last = c.segments[len(c.segments)-2]
		}
		if c.last, err = x.header(ctx, last); err != nil {
			return nil, err
		}
		if c.first, err = x.header(ctx, segments[i]); err != nil {
			return nil, err
		}
		if chains, gap = append(chains, c), c.first.Gap; c.first.Parent != "" {
			gap = fmt.Sprintf("the binlog segment %s is missing or unreadable", c.first.Parent)
		}
		if head, err = x.predecessor(ctx, segments[:i], segments[i], c.first); err != nil {
			return nil, err
		}
	}
	slices.Reverse(chains)
	return chains, nil
}

// predecessor returns the index of the newest candidate that belongs to the history before a chain, or -1.
func (x *index) predecessor(ctx context.Context, candidates []segment, of segment, first header) (int, error) {
	for i, s := range slices.Backward(candidates) {
		// A repeated upload or a failed deletion has left these beside the chain.
		if s.term == of.term && s.through.After(first.From) || s.idle && s.parent == of.parent {
			continue
		}
		if h, err := x.header(ctx, s); err != nil || s.term == of.term || first.start.Contains(h.end) || unrelated(first.start, h.end) {
			return i, err
		}
	}
	return -1, nil
}
