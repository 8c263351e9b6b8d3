package view

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/google/btree"
	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/pack"
)

// collection is one resource over all clusters.
//
// mu is held for index work only: lists iterate over copy-on-write clones, and
// watches read the history in slices, both without the lock.
type collection struct {
	sequence *atomic.Uint64
	keep     int
	packer   pack.Packer

	mu       sync.Mutex
	resource syncer.Resource
	shards   map[string]*shard
	// history are the latest events, oldest first; events up to forgotten are
	// no longer in it.
	history      []event
	historyBytes int64
	forgotten    uint64
	changed      chan struct{}
	// Events up to thinned may be missing from the shards' pasts. drops counts the shards
	// that were removed with their pasts.
	thinned, drops uint64
}

// shard is one cluster's part of a collection.
type shard struct {
	tree *btree.BTreeG[*object]
	// seen are the keys of the snapshot being taken; nil outside of one.
	seen map[syncer.Key]struct{}

	digest syncer.Digest
	// proof is how digest compared with the agent's at the last change; see package search.
	proof string

	// past reaches back to horizon, and is merged by grains up to coarse; see past.go.
	past            []event
	pastBytes       int64
	horizon, coarse int64
}

func newShard() *shard { return &shard{tree: btree.NewG(32, less), proof: search.Unproven} }

// replace keeps the digest in step with the tree.
func (s *shard) replace(before, after *object) {
	for _, o := range []*object{before, after} {
		if o != nil {
			_, version := o.sourceParts()
			s.digest.Toggle(o.key, version)
		}
	}
}

// event is one change. before is nil for a new object, after for a deleted one.
type event struct {
	version uint64
	// at is when this member heard of the change, in nanoseconds since 1970.
	at            int64
	before, after *object
}

func newCollection(resource syncer.Resource, sequence *atomic.Uint64, keep int) *collection {
	return &collection{
		sequence: sequence, keep: keep, resource: resource,
		shards: map[string]*shard{}, forgotten: sequence.Load(), changed: make(chan struct{}),
	}
}

// change is a parsed ViewDelta.
type change struct {
	begin, end bool
	upserts    []*object
	deletes    []syncer.Key
	at         int64
	// digest is the agent's after the change; empty if it has sent none.
	digest []byte
}

// apply takes a cluster's change. Objects that did not change since a former
// snapshot cause no event. It returns the shard's proof.
func (c *collection) apply(cluster string, resource syncer.Resource, ch change) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resource = resource
	s, ok := c.shards[cluster]
	if !ok {
		s = newShard()
		c.shards[cluster] = s
	}
	before := len(c.history)
	if ch.begin {
		s.seen = map[syncer.Key]struct{}{}
	}
	for _, o := range ch.upserts {
		if s.seen != nil {
			s.seen[o.key] = struct{}{}
		}
		c.upsertLocked(s, o, ch.at)
	}
	for _, key := range ch.deletes {
		c.deleteLocked(s, key, ch.at)
	}
	if ch.end && s.seen != nil {
		for _, key := range s.unseen() {
			c.deleteLocked(s, key, ch.at)
		}
		s.seen = nil
	}
	if len(c.history) != before {
		c.publishLocked()
	}
	s.prove(ch.digest)
	return s.proof
}

func (s *shard) unseen() []syncer.Key {
	var keys []syncer.Key
	s.tree.Ascend(func(o *object) bool {
		if _, ok := s.seen[o.key]; !ok {
			keys = append(keys, o.key)
		}
		return true
	})
	return keys
}

func (c *collection) upsertLocked(s *shard, o *object, at int64) {
	old, exists := s.tree.Get(o)
	if exists && old.same(o) {
		return
	}
	o.version = c.sequence.Add(1)
	s.tree.ReplaceOrInsert(o)
	c.noteLocked(s, event{version: o.version, at: at, before: old, after: o})
}

func (c *collection) deleteLocked(s *shard, key syncer.Key, at int64) {
	old, exists := s.tree.Delete(&object{key: key})
	if exists {
		c.noteLocked(s, event{version: c.sequence.Add(1), at: at, before: old})
	}
}

func (c *collection) noteLocked(s *shard, e event) {
	c.history, c.historyBytes = append(c.history, e), c.historyBytes+e.weight()
	s.replace(e.before, e.after)
	s.remember(e)
}

// drop removes a cluster's part, and its past.
func (c *collection) drop(cluster string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.shards[cluster]
	if !ok {
		return
	}
	s.seen = map[syncer.Key]struct{}{}
	for _, key := range s.unseen() {
		c.deleteLocked(s, key, 0)
	}
	delete(c.shards, cluster)
	c.drops++
	c.publishLocked()
}

// keepBytes bounds a history of large objects as collection.keep does one of small ones.
const keepBytes = 32 << 20

// publishLocked bounds the history and wakes the watches.
func (c *collection) publishLocked() {
	if len(c.history) > 2*c.keep || c.historyBytes > 2*keepBytes {
		cut := 0
		for ; len(c.history)-cut > c.keep || c.historyBytes > keepBytes; cut++ {
			c.historyBytes -= c.history[cut].weight()
		}
		c.forgotten = c.history[cut-1].version
		c.history = slices.Clone(c.history[cut:])
	}
	close(c.changed)
	c.changed = make(chan struct{})
}

// since returns the events after version and a channel that is closed when there
// are more; ok is false when events after version are no longer known, or when
// version is not one of this view.
func (c *collection) since(version uint64) (events []event, upTo uint64, more <-chan struct{}, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	upTo = c.sequence.Load()
	if version < c.forgotten || version > upTo {
		return nil, 0, nil, false
	}
	// The slice is only appended to, or replaced: reading it needs no lock.
	return laterThan(c.history, version), upTo, c.changed, true
}

// snapshot is the collection at one version.
type snapshot struct {
	resource syncer.Resource
	version  uint64
	clusters []string
	trees    map[string]*btree.BTreeG[*object]
	// forgotten are the clusters that a snapshot of the past lacks, because their pasts are shorter.
	forgotten []string
}

// snapshot costs O(clusters): the trees are shared until they are written to.
func (c *collection) snapshot(visible func(cluster string) bool) snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.snapshotLocked(visible)
}

func (c *collection) snapshotLocked(visible func(cluster string) bool) snapshot {
	taken := snapshot{resource: c.resource, version: c.sequence.Load(), trees: map[string]*btree.BTreeG[*object]{}}
	for cluster, s := range c.shards {
		if visible(cluster) {
			taken.trees[cluster] = s.tree.Clone()
		}
	}
	taken.clusters = slices.Sorted(maps.Keys(taken.trees))
	return taken
}

// place is a position in the order of a list: cluster, namespace, name.
type place struct {
	Cluster   string `json:"c"`
	Namespace string `json:"s"`
	Name      string `json:"n"`
}

// walk yields the objects after a place in order, those of one namespace if it
// is not empty, until yield returns false.
func (s snapshot) walk(after place, namespace string, yield func(*object) bool) {
	for _, cluster := range s.clusters {
		if cluster < after.Cluster {
			continue
		}
		pivot := &object{key: syncer.Key{Namespace: namespace}}
		if cluster == after.Cluster {
			pivot.key = syncer.Key{Namespace: after.Namespace, Name: after.Name}
		}
		going := true
		s.trees[cluster].AscendGreaterOrEqual(pivot, func(o *object) bool {
			if namespace != "" && o.key.Namespace != namespace {
				return o.key.Namespace < namespace
			}
			if cluster == after.Cluster && o.key == pivot.key {
				return true
			}
			going = yield(o)
			return going
		})
		if !going {
			return
		}
	}
}

// count is the number of objects, of one namespace if it is not empty.
func (s snapshot) count(namespace string) (n int) {
	if namespace != "" {
		s.walk(place{}, namespace, func(*object) bool { n++; return true })
		return n
	}
	for _, tree := range s.trees {
		n += tree.Len()
	}
	return n
}

// seenBy tells a watcher with a selector what the event means to it, and which
// object it shows; false when it means nothing.
func (e event) seenBy(matches func(*object) bool) (watch.EventType, *object, bool) {
	was := e.before != nil && matches(e.before)
	is := e.after != nil && matches(e.after)
	switch {
	case is && was:
		return watch.Modified, e.after, true
	case is:
		return watch.Added, e.after, true
	case was:
		return watch.Deleted, e.before.at(e.version), true
	}
	return "", nil, false
}

func (c *collection) snapshotResource() syncer.Resource {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resource
}
