package mirror

import (
	"go.etcd.io/etcd/api/v3/mvccpb"

	"tripod.dev/tripod/syncer"
)

// revision is one source transaction. It has no events if it changed no mirrored key.
type revision struct {
	number int64
	events []*mvccpb.Event
	bytes  int
	// sum adds up the hashes of the events.
	sum uint64
}

// appendRevisions groups the events of a watch response, which never splits a revision.
func appendRevisions(revisions []revision, scope Scope, events []*mvccpb.Event) []revision {
	for i, e := range events {
		if i == 0 || e.Kv.ModRevision != events[i-1].Kv.ModRevision {
			revisions = append(revisions, revision{number: e.Kv.ModRevision})
		}
		if r := &revisions[len(revisions)-1]; scope.Contains(string(e.Kv.Key)) {
			r.events, r.bytes, r.sum = append(r.events, e), r.bytes+putOf(e.Kv).size(), r.sum+hashEvent(e)
		}
	}
	return revisions
}

// merge turns the first revisions into one batch with the last change of each key, and returns the others. The batch exceeds
// the limit only if its first revision does. An object's body is the encoded mvccpb.KeyValue.
func merge(revisions []revision, limit syncer.Limit) (batch syncer.Batch, rest []revision, err error) {
	var events []*mvccpb.Event
	bytes := 0
	for rest = revisions; len(rest) > 0; rest = rest[1:] {
		r := rest[0]
		if bytes += r.bytes; len(rest) < len(revisions) && (len(events)+len(r.events) > limit.Objects || bytes > limit.Bytes) {
			break
		}
		events, batch.Checkpoint = append(events, r.events...), syncer.Checkpoint(r.number)
	}
	last := make(map[string]*mvccpb.Event, len(events))
	for _, e := range events {
		last[string(e.Kv.Key)] = e
	}
	for _, e := range events {
		switch key := (syncer.Key{Name: string(e.Kv.Key)}); {
		case last[key.Name] != e:
		case e.Type == mvccpb.DELETE:
			batch.Deletes = append(batch.Deletes, key)
		default:
			body, err := e.Kv.Marshal()
			if err != nil {
				return syncer.Batch{}, nil, err
			}
			batch.Upserts = append(batch.Upserts, syncer.Object{Key: key, Body: body})
		}
	}
	return batch, rest, nil
}
