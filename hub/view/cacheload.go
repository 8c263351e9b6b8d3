package view

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/hub/cryptfile"
	"tripod.dev/tripod/syncer"
)

// Load reads what Run has left in the folder; call it before anything else. Every cluster then
// is disconnected, and as old as its file says. A damaged file counts up to the damage. A file
// that cannot be read before ctx ends is removed: the agents send its objects again.
func (v *View) Load(ctx context.Context) {
	entries, err := os.ReadDir(v.config.Folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.notLoaded(v.config.Folder, err)
	}
	var loads errgroup.Group
	loads.SetLimit(runtime.GOMAXPROCS(0))
	for _, entry := range entries {
		loads.Go(func() error {
			v.loadFile(ctx, filepath.Join(v.config.Folder, entry.Name()))
			return nil
		})
	}
	_ = loads.Wait() // each has logged its own failure
	for _, c := range v.allCollections() {
		c.forgotten = v.sequence.Load() // watches know no events of the former life
	}
	v.boundPast()
}

func (v *View) notLoaded(path string, err error) {
	v.metrics.cacheFailures.Inc()
	v.config.Logger.Warn("cannot fully read the hub's disk cache of cluster objects; the agents will resend the missing objects", "path", path, "error", err)
}

// loading is a collection on its way from the disk.
type loading struct {
	view       *View
	heading    heading
	collection *collection
	// mark is the last one, with the parts of the last one that had any.
	mark mark
}

func (v *View) loadFile(ctx context.Context, path string) {
	l := &loading{view: v}
	if strings.HasSuffix(path, cacheSuffix) { // else a rewrite that was cut short
		if err := l.read(ctx, path); err != nil {
			v.notLoaded(path, err)
		}
	}
	if l.mark.At.IsZero() || filepath.Base(path) != fileName(l.heading.Resource) {
		_ = os.Remove(path) // one that stays is passed over again
		return
	}
	l.install()
}

func (l *loading) read(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was read only
	start := make([]byte, len(cacheMagic)+2)
	if _, err := io.ReadFull(file, start); err != nil || !strings.HasPrefix(string(start), cacheMagic) {
		return errors.New("the cache file has no header that this version of Tripod can read")
	}
	wrapped := make([]byte, binary.BigEndian.Uint16(start[len(cacheMagic):]))
	if _, err := io.ReadFull(file, wrapped); err != nil {
		return fmt.Errorf("cannot read the cache file's key: %w", err)
	}
	key, err := cryptfile.OpenKey(ctx, l.view.config.Keys, wrapped)
	if err != nil {
		return err
	}
	frames := cryptfile.NewReader(file, int64(len(start)+len(wrapped)), key)
	for ctx.Err() == nil {
		frame, err := frames.Next()
		if err == nil {
			err = l.take(frame)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (l *loading) take(frame []byte) error {
	if len(frame) == 0 || (frame[0] == frameHeading) != (l.collection == nil) {
		return cryptfile.ErrDamaged
	}
	switch frame[0] {
	case frameHeading:
		if err := json.Unmarshal(frame[1:], &l.heading); err != nil {
			return err
		}
		l.collection = newCollection(l.heading.Resource, &l.view.sequence, l.view.config.History)
		if !l.collection.packer.Adopt(l.heading.Dictionary) {
			return cryptfile.ErrDamaged
		}
		return nil
	case frameEvents:
		return l.replay(&decoder{rest: frame[1:]})
	}
	var m mark
	if err := json.Unmarshal(frame[1:], &m); err != nil {
		return err
	}
	if m.Parts == nil {
		m.Parts = l.mark.Parts
	}
	l.mark = m
	return nil
}

func (l *loading) replay(d *decoder) error {
	c, cluster, horizon := l.collection, d.text(), d.number()
	s := c.shards[cluster]
	if s == nil {
		s = newShard()
		s.horizon, c.shards[cluster] = horizon, s
	}
	namespace := ""
	for len(d.rest) > 0 {
		at, key, o := d.next()
		if d.err != nil {
			break
		}
		e := event{version: c.sequence.Add(1), at: at, after: o}
		if o == nil {
			e.before, _ = s.tree.Delete(&object{key: key})
		} else {
			if key.Namespace != namespace {
				namespace = key.Namespace
			}
			o.cluster, o.key.Namespace, o.packer, o.version = cluster, namespace, &c.packer, e.version
			e.before, _ = s.tree.ReplaceOrInsert(o)
		}
		if s.replace(e.before, e.after); at != 0 && (e.before != nil || e.after != nil) {
			s.remember(e)
		}
	}
	return d.err
}

// install makes the collection part of the view.
func (l *loading) install() {
	v, c, resource := l.view, l.collection, l.heading.Resource
	for cluster := range c.shards {
		if _, marked := l.mark.Parts[cluster]; !marked {
			delete(c.shards, cluster)
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.collections[resource.GroupVersionResource], v.resources[resource.GroupVersionResource] = c, resource
	if l.heading.Began.Before(v.began) {
		v.began = l.heading.Began
	}
	for name, saved := range l.mark.Parts {
		v.clusterLocked(name).restore(resource, saved, l.mark.At)
	}
}

func (c *cluster) restore(resource syncer.Resource, saved savedPart, marked time.Time) {
	if saved.Whole && saved.AsOf.IsZero() {
		saved.AsOf = marked
	}
	c.version, c.lost = saved.ClusterVersion, marked
	*c.part(resource.GroupVersionResource) = part{whole: saved.Whole, asOf: saved.AsOf, gaps: saved.Gaps}
}
