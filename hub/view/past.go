package view

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/google/btree"

	"tripod.dev/tripod/syncer"
)

// The past of a shard is an undo log: its events, oldest first, each with the object that it
// replaced. The shard at a moment is a clone of its tree with the later events undone. Like
// the history of watches, a past is only appended to or replaced, so readers need no lock.

const (
	// exactFor is how long every state of an object is kept. Later only its state at each
	// whole grain is, so that an object that changes all the time costs little.
	exactFor = 15 * time.Minute
	grain    = time.Minute
)

// Memory of an event, and of an object beside its texts.
const (
	eventBytes  = 32
	objectBytes = 240
)

func (o *object) weight() int64 {
	if o == nil {
		return 0
	}
	return int64(objectBytes + len(o.packed) + len(o.selectable) + len(o.source) + len(o.key.Name))
}

// weight is the memory that is freed when the event is forgotten. Traits are not packed, and
// count unless the next state shares them.
func (e event) weight() int64 {
	weight := eventBytes + e.before.weight()
	if e.before != nil && (e.after == nil || e.after.traits != e.before.traits) {
		t := e.before.traits.Value()
		weight += int64(len(t.labels) + len(t.images) + len(t.owners) + len(t.conditions) + len(t.status))
	}
	return weight
}

// object is the newest state that the event has.
func (e event) object() *object { return cmp.Or(e.after, e.before) }

func (e event) key() syncer.Key { return e.object().key }

// remember appends to the past. A clock that steps back does not disorder it.
func (s *shard) remember(e event) {
	if len(s.past) > 0 {
		e.at = max(e.at, s.past[len(s.past)-1].at)
	}
	s.past = append(s.past, e)
	s.pastBytes += e.weight()
}

// upTo counts the events that have happened by a moment.
func upTo(events []event, moment int64) int {
	return sort.Search(len(events), func(i int) bool { return events[i].at > moment })
}

// laterThan are the events with a higher version.
func laterThan(events []event, version uint64) []event {
	return slices.Clip(events[sort.Search(len(events), func(i int) bool { return events[i].version > version }):])
}

func (e event) undo(tree *btree.BTreeG[*object]) {
	if e.before != nil {
		tree.ReplaceOrInsert(e.before)
	} else {
		tree.Delete(e.after)
	}
}

// merged makes one event of all events of an object, and none for an object that came and went.
func merged(events []event) []event {
	first, last := map[syncer.Key]*object{}, map[syncer.Key]int{}
	for i, e := range events {
		if _, known := last[e.key()]; !known {
			first[e.key()] = e.before
		}
		last[e.key()] = i
	}
	var one []event
	for i, e := range events {
		key := e.key()
		if e.before = first[key]; last[key] == i && (e.before != nil || e.after != nil) {
			one = append(one, e)
		}
	}
	return one
}

// snapshotAt is the collection as it was at a moment; now for the zero time.
func (c *collection) snapshotAt(moment time.Time, visible func(cluster string) bool) snapshot {
	if moment.IsZero() {
		return c.snapshot(visible)
	}
	c.mu.Lock()
	taken := c.snapshotLocked(visible)
	later := map[string][]event{}
	for _, cluster := range taken.clusters {
		if s := c.shards[cluster]; s.horizon > moment.UnixNano() {
			delete(taken.trees, cluster)
			taken.forgotten = append(taken.forgotten, cluster)
		} else {
			later[cluster] = s.past[upTo(s.past, moment.UnixNano()):]
		}
	}
	c.mu.Unlock()
	for cluster, events := range later {
		for _, e := range slices.Backward(events) {
			e.undo(taken.trees[cluster])
		}
	}
	taken.clusters, taken.version = slices.Sorted(maps.Keys(taken.trees)), pastVersion
	return taken
}

// pastVersion is the resourceVersion of a list of the past. A watch from it is Expired.
const pastVersion = 1

// rewind takes a snapshot back to an earlier version, if a watch from that version would be
// served. So pages and the watch after them show every change once.
func (c *collection) rewind(taken snapshot, version uint64) {
	events, _, _, _ := c.since(version)
	for _, e := range slices.Backward(events) {
		if tree := taken.trees[e.object().cluster]; tree != nil && e.version <= taken.version {
			e.undo(tree)
		}
	}
}

// between returns the events of each visible cluster in (from, to], and the clusters whose
// past does not reach back to from.
func (c *collection) between(from, to time.Time, visible func(cluster string) bool) (events map[string][]event, forgotten []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	events = map[string][]event{}
	for cluster, s := range c.shards {
		switch {
		case !visible(cluster):
		case s.horizon > from.UnixNano():
			forgotten = append(forgotten, cluster)
		default:
			events[cluster] = s.past[upTo(s.past, from.UnixNano()):upTo(s.past, to.UnixNano())]
		}
	}
	return events, forgotten
}

// age forgets the events up to oldest, and merges those of each grain up to coarse.
func (c *collection) age(oldest, coarse int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.shards {
		c.forgetLocked(s, upTo(s.past, oldest))
		c.coarsenLocked(s, coarse)
	}
}

func (c *collection) forgetLocked(s *shard, count int) {
	if count == 0 {
		return
	}
	last := s.past[count-1]
	s.horizon, c.thinned = last.at, max(c.thinned, last.version)
	s.setPast(slices.Clone(s.past[count:]))
}

func (c *collection) coarsenLocked(s *shard, until int64) {
	from, to := upTo(s.past, s.coarse), upTo(s.past, until)
	if s.coarse = max(s.coarse, until); from >= to {
		return
	}
	kept := slices.Clone(s.past[:from])
	for rest := s.past[from:to]; len(rest) > 0; {
		end := (rest[0].at + int64(grain) - 1) / int64(grain) * int64(grain)
		count := upTo(rest, end)
		kept, rest = append(kept, merged(rest[:count])...), rest[count:]
	}
	if len(kept) < to {
		c.thinned = max(c.thinned, s.past[to-1].version)
		s.setPast(append(kept, s.past[to:]...))
	}
}

func (s *shard) setPast(events []event) {
	s.past, s.pastBytes = events, 0
	for _, e := range events {
		s.pastBytes += e.weight()
	}
}

// pastSizes are the bytes of each shard's past.
func (c *collection) pastSizes() []int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	var sizes []int64
	for _, s := range c.shards {
		sizes = append(sizes, s.pastBytes)
	}
	return sizes
}

// shrink forgets the oldest events of each shard whose past is larger than most.
func (c *collection) shrink(most int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.shards {
		count := 0
		for left := s.pastBytes; left > most; count++ {
			left -= s.past[count].weight()
		}
		c.forgetLocked(s, count)
	}
}

// fairShare is the largest size to which sizes can be cut so that their sum is within the
// budget. A busy kind so shortens its own past, and not that of a cluster that was lost.
func fairShare(sizes []int64, budget int64) int64 {
	slices.Sort(sizes)
	left := budget
	for i, size := range sizes {
		if share := left / int64(len(sizes)-i); size > share {
			return share
		}
		left -= size
	}
	return budget
}
