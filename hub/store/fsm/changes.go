package fsm

import (
	"bytes"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/encoding/protowire"
)

// maxChangedRevisions bounds the history that Changes reads. Beyond it, a Range is likely to be faster.
const maxChangedRevisions = 4096

// Changes returns the writes to keys with prefix after the revision since, in order, up to the revision that is applied on
// this member. Unlike a watch it is synchronous, so its result is as current as that of Range. It is false if this member
// cannot prove that the history is complete, and the caller must then use Range.
func (s *State) Changes(prefix string, since int64) (events []mvccpb.Event, revision int64, complete bool) {
	if s.machine.Readers.Enter() != nil {
		return nil, 0, false
	}
	defer s.machine.Readers.Leave()
	revision = s.machine.KV.Rev()
	if since > revision || revision-since > maxChangedRevisions {
		return nil, 0, false
	}
	s.machine.Use(func(be backend.Backend) { events, complete = readHistory(be, []byte(prefix), since, revision) })
	// A compaction raises the first revision before it deletes anything, so this check must come last.
	return events, revision, complete && s.machine.KV.FirstRev() <= since
}

// readHistory is false unless every revision in (since, until] has an entry. A backend that a snapshot is about to replace lacks some.
func readHistory(be backend.Backend, prefix []byte, since, until int64) (events []mvccpb.Event, complete bool) {
	tx := newConcurrentTx(be)
	tx.RLock()
	defer tx.RUnlock()
	keys, values := tx.UnsafeRange(schema.Key, revisionKey(since+1), revisionKey(until+1), 0)
	last := since
	for i, key := range keys {
		revision := mvcc.BytesToRev(key).Main
		if revision != last && revision != last+1 {
			return nil, false
		}
		if last = revision; !mayHavePrefix(values[i], prefix) {
			continue
		}
		event := mvccpb.Event{Type: mvccpb.PUT, Kv: &mvccpb.KeyValue{}}
		if event.Kv.Unmarshal(values[i]) != nil || !bytes.HasPrefix(event.Kv.Key, prefix) {
			return nil, false
		}
		if mvcc.IsTombstone(key) {
			event.Type, event.Kv.ModRevision = mvccpb.DELETE, revision
		}
		events = append(events, event)
	}
	return events, last == until
}

// mayHavePrefix reads the key of an encoded KeyValue, which is its first field, without copying the value.
func mayHavePrefix(encoded, prefix []byte) bool {
	field, kind, n := protowire.ConsumeTag(encoded)
	if field != 1 || kind != protowire.BytesType {
		return true
	}
	key, _ := protowire.ConsumeBytes(encoded[n:])
	return key == nil || bytes.HasPrefix(key, prefix)
}
