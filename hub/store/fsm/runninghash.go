package fsm

import (
	"encoding/binary"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/failpoint"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// chainKey is in etcd's meta bucket: the newest link, encoded.
var chainKey = []byte("tripodChain")

// link is a running hash over all commands up to the one at index: over what each of
// them was, and the revision that the one before it led to.
type link struct{ Index, Sum uint64 }

// Trace is what a member holds when it has applied the command at index. Members with
// the same trace have applied the same commands, and each led them to the same revision.
type Trace struct {
	link
	Revision int64
}

// recentTraces is how many traces a member keeps for the others to compare theirs with: as
// many as it may apply while a question is on its way.
const recentTraces = 1 << 14

// chain is the running hash of what a member applies. It begins at the entry that brings
// LevelChain into force, which is the same one on every member. The newest link is written
// with the applied index, in the same transaction as the effects of its command. So no
// link can hold what its own command led to: that is in the next one, and in the trace.
type chain struct {
	fail failpoint.Failpoints
	// mu keeps the newest link and the applied index together: a commit of the backend may
	// come at any moment.
	mu     sync.Mutex
	newest link
	// applying becomes the newest link when the index of its command becomes the applied one.
	applying link
	// revision is what the newest command that tells one has led to.
	revision int64
	// recent has the traces by index; the newest of them is that of the command at traced.
	recent [recentTraces]Trace
	traced uint64
}

// begin gives the link from which the chain goes on: the one that was stored or, when there
// is none yet, that of the entry that raised the level. Without that level there is none.
func (c *chain) begin(stored link, raised levels, revision int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stored == (link{}) && raised.top() >= commandset.LevelChain {
		at := raised[commandset.LevelChain-commandset.FirstLevel-1].GetIndex()
		stored = link{Index: at, Sum: xxhash.Sum64(binary.BigEndian.AppendUint64(nil, at))}
	}
	c.newest, c.applying, c.revision = stored, link{}, revision
	clear(c.recent[:])
	c.remember()
}

// next hashes a command that is about to be applied.
func (c *chain) next(entry *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applying = link{}
	if c.newest == (link{}) {
		return
	}
	var head [4 * 8]byte
	for i, n := range []uint64{c.newest.Sum, uint64(c.revision), entry.Index, entry.Term} {
		binary.BigEndian.PutUint64(head[8*i:], n)
	}
	if c.fail.At(failpoint.BeforeLink) != nil {
		head[0]++
	}
	var hash xxhash.Digest
	hash.Reset()
	_, _ = hash.Write(head[:]) // a hash takes everything
	_, _ = hash.Write(entry.Data)
	c.applying = link{Index: entry.Index, Sum: hash.Sum64()}
}

// advance moves the applied index with move, and the chain with it.
func (c *chain) advance(move func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	move()
	if c.applying != (link{}) {
		c.newest, c.applying = c.applying, link{}
	}
}

// save writes the applied index with index, and the newest link beside it.
func (c *chain) save(tx backend.UnsafeReadWriter, index func(backend.UnsafeReadWriter)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	index(tx)
	if c.newest != (link{}) && c.newest != readLink(tx) {
		tx.UnsafePut(schema.Meta, chainKey, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, c.newest.Index), c.newest.Sum))
	}
}

// readLink reads the link that was written; a member that has not reached the chain has none.
func readLink(tx backend.UnsafeReader) link {
	_, values := tx.UnsafeRange(schema.Meta, chainKey, nil, 0)
	if len(values) == 0 || len(values[0]) != 16 {
		return link{}
	}
	return link{binary.BigEndian.Uint64(values[0]), binary.BigEndian.Uint64(values[0][8:])}
}

// led notes what the newest command has led to.
func (c *chain) led(to Response) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if to != nil {
		c.revision = to.GetHeader().GetRevision()
	}
	c.remember()
}

func (c *chain) remember() {
	c.recent[c.newest.Index%recentTraces], c.traced = Trace{c.newest, c.revision}, c.newest.Index
}

// Last is the newest trace; false while there is no chain.
func (c *chain) Last() (Trace, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recent[c.traced%recentTraces], c.traced > 0
}

// At is the trace of the command at index, if that was applied lately.
func (c *chain) At(index uint64) (Trace, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.recent[index%recentTraces]
	return m, index > 0 && m.Index == index
}

func (m Trace) Message() *raftlogv1.Trace {
	return &raftlogv1.Trace{Index: m.Index, Sum: m.Sum, Revision: m.Revision}
}

func TraceOf(m *raftlogv1.Trace) Trace {
	return Trace{link{m.GetIndex(), m.GetSum()}, m.GetRevision()}
}
