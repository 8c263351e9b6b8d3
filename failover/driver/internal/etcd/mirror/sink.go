package mirror

import (
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/syncer"
)

// transactionLimit stays below etcd's defaults of --max-txn-ops (see opsPerGroup) and --max-request-bytes.
var transactionLimit = syncer.Limit{Objects: 32 * opsPerGroup, Bytes: 1 << 20}

// change is a put or a deletion. Its lease is the source's.
type change struct {
	key, value []byte
	lease      int64
	deleted    bool
}

func putOf(kv *mvccpb.KeyValue) change { return change{key: kv.Key, value: kv.Value, lease: kv.Lease} }

func (c change) size() int { return len(c.key) + len(c.value) }

// sink writes to the target. It must not be used after an error, because the failed transaction may have been applied.
type sink struct {
	source, target Store
	state          State
	leases         *leaseTable
}

// put applies a batch of whole source revisions, whose events add up to sum.
func (s *sink) put(ctx context.Context, batch syncer.Batch, sum uint64) error {
	next := s.state
	next.Checkpoint.Tail = s.state.Checkpoint.extendedTail(sum)
	var changes []change
	for _, object := range batch.Upserts {
		var kv mvccpb.KeyValue
		if err := kv.Unmarshal(object.Body); err != nil {
			return err
		}
		if changes = append(changes, putOf(&kv)); kv.ModRevision > next.Checkpoint.LastPut.Revision {
			next.Checkpoint.LastPut = Write{kv.Key, kv.ModRevision}
		}
	}
	for _, key := range batch.Deletes {
		changes = append(changes, change{key: []byte(key.Name), deleted: true})
	}
	if next.Checkpoint.Revision = int64(batch.Checkpoint); len(changes) > 0 {
		next.Checkpoint.Changed = next.Checkpoint.Revision
	}
	return s.apply(ctx, changes, next)
}

// apply writes changes and the next state in one transaction. If they need several, the target is partial in between.
func (s *sink) apply(ctx context.Context, changes []change, next State) error {
	if err := s.leases.ensure(ctx, s.state, s.source, changes); err != nil {
		return err
	}
	// The rest needs only the target, which must not stay partial because the source has just failed.
	ctx = context.WithoutCancel(ctx)
	if fitting(changes) < len(changes) {
		s.state.Partial, s.state.Checkpoint.Changed, s.state.Checkpoint.LastPut = true, next.Checkpoint.Changed, next.Checkpoint.LastPut
		if err := s.target.Commit(ctx, &s.state); err != nil {
			return err
		}
	}
	for n := fitting(changes); n < len(changes); n = fitting(changes) {
		n = max(1, n)
		if _, err := s.target.write(ctx, s.state, s.ops(changes[:n])...); err != nil {
			return err
		}
		changes = changes[n:]
	}
	next.modRevision = s.state.modRevision
	s.state = next
	return s.target.Commit(ctx, &s.state, s.ops(changes)...)
}

// fitting returns how many of the first changes are within transactionLimit.
func fitting(changes []change) int {
	size := 0
	for i, c := range changes {
		if size += c.size(); i == transactionLimit.Objects || size > transactionLimit.Bytes {
			return i
		}
	}
	return len(changes)
}

func (s *sink) ops(changes []change) []clientv3.Op {
	ops := make([]clientv3.Op, len(changes))
	for i, c := range changes {
		if c.deleted {
			ops[i] = clientv3.OpDelete(string(c.key))
		} else {
			ops[i] = clientv3.OpPut(string(c.key), string(c.value), clientv3.WithLease(s.leases.bySource[c.lease].id))
		}
	}
	return ops
}
