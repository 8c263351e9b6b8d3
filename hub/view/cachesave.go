package view

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/btree"

	"tripod.dev/tripod/hub/cryptfile"
	"tripod.dev/tripod/syncer"
)

const (
	frameBytes = 256 << 10
	// syncBytes keeps a large file from piling up in the kernel, where the store's fsync would
	// wait for it.
	syncBytes = 4 << 20
	// slackBytes is how far a small file may outgrow twice its first size.
	slackBytes = 64 << 10
	// rewriteAfter bounds how long a file keeps what the past has forgotten.
	rewriteAfter = time.Hour
	retryAfter   = time.Minute
)

// cacheFile is the file of one collection. A member appends only to a file that it has made.
type cacheFile struct {
	path string
	// file is nil until a save has succeeded, and after one has failed.
	file   *os.File
	writer *cryptfile.Writer
	key    cryptfile.Key
	retry  time.Time

	size, firstSize, unsynced int64
	made                      time.Time
	// first and last say what the file held when it was made, and holds now.
	first, last revision
	parts       []byte
}

// revision is how far a collection has come.
type revision struct {
	version, thinned, drops uint64
	hasDictionary           bool
}

// contents is what a save takes of a collection.
type contents struct {
	revision
	resource   syncer.Resource
	dictionary []byte
	shards     map[string]shard
}

func (c *collection) contents() contents {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := contents{resource: c.resource, dictionary: c.packer.Dictionary(), shards: map[string]shard{}}
	taken.revision = revision{version: c.sequence.Load(), thinned: c.thinned, drops: c.drops, hasDictionary: taken.dictionary != nil}
	for cluster, s := range c.shards {
		taken.shards[cluster] = shard{tree: s.tree.Clone(), past: s.past, pastBytes: s.pastBytes, horizon: s.horizon}
	}
	return taken
}

// markOf must be taken before the contents, which then are at least as new as it says.
func (v *View) markOf(resource syncer.Resource) mark {
	m := mark{At: v.config.Clock.Now(), Parts: map[string]savedPart{}}
	v.mu.Lock()
	defer v.mu.Unlock()
	for name, c := range v.clusters {
		if p := c.parts[resource.GroupVersionResource]; p != nil {
			saved := savedPart{ClusterVersion: c.version, Whole: p.whole, Gaps: p.gaps}
			if !p.fresh() {
				saved.AsOf = p.asOf
			}
			m.Parts[name] = saved
		}
	}
	return m
}

// save brings every file up to date. A file that fails is removed, which also gives a full disk
// back to the store, and is tried again later.
func (v *View) save(ctx context.Context) {
	if v.config.Folder == "" {
		return
	}
	var total int64
	var failures []error
	for _, c := range v.allCollections() {
		resource, now := c.snapshotResource(), v.config.Clock.Now()
		if v.files[c] == nil {
			v.files[c] = &cacheFile{path: filepath.Join(v.config.Folder, fileName(resource))}
		}
		f := v.files[c]
		if now.Before(f.retry) {
			continue
		}
		err := v.saveFile(ctx, f, v.markOf(resource), c)
		if err != nil && ctx.Err() != nil {
			return // the member stops, and the file stays as it was
		}
		if err != nil {
			f.remove()
			f.retry, failures = now.Add(retryAfter), append(failures, err)
		}
		total += f.size
	}
	v.metrics.cacheBytes.Set(float64(total))
	if len(failures) > 0 {
		v.metrics.cacheFailures.Add(float64(len(failures)))
		v.config.Logger.Warn("cannot save the hub's cache of cluster objects to disk; after a restart, the agents will have to resend them",
			"files", len(failures), "error", failures[0])
	}
}

func (v *View) saveFile(ctx context.Context, f *cacheFile, m mark, c *collection) error {
	taken := c.contents()
	if len(m.Parts) == 0 {
		f.remove()
		return nil
	}
	if !v.takesMore(ctx, f, taken.revision) {
		return v.rewrite(ctx, f, m, taken)
	}
	for cluster, s := range taken.shards {
		if err := f.appendEvents(ctx, cluster, s.horizon, nil, laterThan(s.past, f.last.version)); err != nil {
			return err
		}
	}
	f.last = taken.revision
	return f.appendMark(m)
}

// takesMore is false if the file must be written anew.
func (v *View) takesMore(ctx context.Context, f *cacheFile, now revision) bool {
	switch {
	case f.file == nil, now.thinned > f.last.version, now.drops != f.last.drops, now.hasDictionary != f.last.hasDictionary:
	case f.size > 2*f.firstSize+slackBytes:
	case now.thinned != f.first.thinned && v.config.Clock.Since(f.made) > rewriteAfter:
	default:
		key, err := cryptfile.OpenKey(ctx, v.config.Keys, f.key.Wrapped)
		_, missing := os.Stat(f.path)
		return err == nil && !key.Stale && missing == nil
	}
	return false
}

// rewrite replaces the file at once, so that a kill leaves the old one or the new one.
func (v *View) rewrite(ctx context.Context, f *cacheFile, m mark, taken contents) error {
	key, err := cryptfile.NewKey(ctx, v.config.Keys)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(v.config.Folder, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(v.config.Folder, "new-*") // mode 0600
	if err != nil {
		return err
	}
	next := cacheFile{path: f.path, file: file, writer: cryptfile.NewWriter(file, key), key: key, made: m.At, first: taken.revision, last: taken.revision}
	err = next.fill(ctx, heading{Resource: taken.resource, Began: v.began, Dictionary: taken.dictionary}, taken.shards, m)
	if err == nil {
		err = os.Rename(file.Name(), f.path)
	}
	if err != nil {
		return errors.Join(err, file.Close(), os.Remove(file.Name()))
	}
	f.close()
	*f = next
	f.firstSize = f.size
	return nil
}

func (f *cacheFile) fill(ctx context.Context, h heading, shards map[string]shard, m mark) error {
	if _, err := f.file.Write(append(binary.BigEndian.AppendUint16([]byte(cacheMagic), uint16(len(f.key.Wrapped))), f.key.Wrapped...)); err != nil {
		return err
	}
	if err := f.appendJSON(frameHeading, h); err != nil {
		return err
	}
	for cluster, s := range shards {
		for _, e := range slices.Backward(s.past) {
			e.undo(s.tree)
		}
		if err := f.appendEvents(ctx, cluster, s.horizon, s.tree, s.past); err != nil {
			return err
		}
	}
	if err := f.appendMark(m); err != nil {
		return err
	}
	return f.file.Sync()
}

// appendEvents writes a shard at its horizon, unless base is nil, and then events.
func (f *cacheFile) appendEvents(ctx context.Context, cluster string, horizon int64, base *btree.BTreeG[*object], events []event) (err error) {
	if base == nil && len(events) == 0 {
		return nil
	}
	var e encoder
	e.begin(cluster, horizon)
	add := func(change event) bool {
		if e.add(change); len(e.frame) >= frameBytes {
			err = errors.Join(f.append(e.frame), ctx.Err())
			e.begin(cluster, horizon)
		}
		return err == nil
	}
	if base != nil {
		base.Ascend(func(o *object) bool { return add(event{after: o}) })
	}
	for _, change := range events {
		if err != nil || !add(change) {
			break
		}
	}
	if err != nil {
		return err
	}
	return f.append(e.frame)
}

func (f *cacheFile) appendMark(m mark) error {
	parts, err := json.Marshal(m.Parts)
	if err != nil {
		return err
	}
	if bytes.Equal(parts, f.parts) {
		m.Parts = nil
	}
	f.parts = parts
	return f.appendJSON(frameMark, m)
}

func (f *cacheFile) appendJSON(kind byte, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return f.append(append([]byte{kind}, text...))
}

func (f *cacheFile) append(frame []byte) error {
	if err := room(filepath.Dir(f.path), int64(len(frame))); err != nil {
		return err
	}
	n, err := f.writer.Append(frame)
	f.size, f.unsynced = f.size+int64(n), f.unsynced+int64(n)
	if err != nil || f.unsynced < syncBytes {
		return err
	}
	f.unsynced = 0
	return f.file.Sync()
}

// room is replaced by tests of a full disk.
var room = cryptfile.Room

func (f *cacheFile) close() {
	if f.file != nil {
		_ = f.file.Close() // a reader finds what has not reached the disk
	}
	*f = cacheFile{path: f.path}
}

func (f *cacheFile) remove() {
	f.close()
	_ = os.Remove(f.path) // there may be none; one that stays says its age
}

func (v *View) closeFiles() {
	for _, f := range v.files {
		f.close()
	}
}
