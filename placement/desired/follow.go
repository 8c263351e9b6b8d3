package desired

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// partBytes is about how large a message gets; an object is never cut. The next message is made
// when this one is on its way, so a slow line carries no order that is out of date.
const partBytes = 128 << 10

// Follow sends the orders that an agent lacks, and then their changes, until ctx ends or send fails.
// It keeps a hash of each order, and no manifest.
func (r *Renderer) Follow(ctx context.Context, cluster string, asked *agentv1.Follow, send func(*agentv1.DesiredChanges) error) error {
	if err := r.catalog.WaitSynced(ctx); err != nil {
		return err
	}
	backlog, stop := r.follow(cluster, false)
	defer stop()
	f := &follower{backlog: backlog}
	reset := f.compare(asked.GetBuckets())
	for told := (*agentv1.DesiredState)(nil); ; {
		changes, more := f.gather()
		changes.Follow, changes.ResetBuckets = asked.GetId(), reset
		now := changes.Orders
		if told == nil || told.Complete != now.Complete || told.Revision != now.Revision || len(changes.Withdrawn)+len(delta.Orders(now)) > 0 {
			if err := send(changes); err != nil {
				return err
			}
			told, reset = now, nil
		}
		if ctx.Err() != nil || !more && !f.await(ctx) {
			return ctx.Err()
		}
	}
}

// follower is one agent.
type follower struct {
	*backlog
	// held are the orders that the agent has, once it has read what was sent.
	held delta.Digest
}

// compare finds which of the agent's buckets are as this member has them, and returns the others.
func (f *follower) compare(theirs []uint64) (reset []uint32) {
	theirs = append(slices.Clone(theirs), make([]uint64, delta.Buckets)...)
	for id := range f.orders.all() {
		if theirs[id.Bucket()] == 0 {
			continue
		}
		if order, _ := f.orders.of(id); order != nil {
			f.held.Set(id, delta.Hash(f.orders.incarnation, order))
		}
	}
	for bucket, ours := range f.held.Sums() {
		if ours != theirs[bucket] {
			reset = append(reset, uint32(bucket))
		}
	}
	f.held.Reset(reset)
	return reset
}

// gather makes the next message, and says whether more waits.
func (f *follower) gather() (changes *agentv1.DesiredChanges, more bool) {
	changed := map[delta.ID]delta.Order{}
	// An order that is as it was counts, too, so that a change waits for few of those.
	for size := 0; size < partBytes; size += 256 {
		var id delta.ID
		if id, more = f.next(); !more {
			break
		}
		order, sure := f.orderOf(id)
		var hash uint64
		if order != nil {
			hash = delta.Hash(f.orders.incarnation, order)
		}
		if sure && f.held.Set(id, hash) {
			changed[id], size = order, size+proto.Size(order)
		}
	}
	changes = &agentv1.DesiredChanges{Orders: f.orders.header(), Digest: f.held.Sum()}
	changes.Orders.Complete = changes.Orders.Complete && !more && len(f.doubts) == 0
	for id, order := range changed {
		if delta.Add(changes.Orders, order); order == nil {
			changes.Withdrawn = append(changes.Withdrawn, id.Key())
		}
	}
	return changes, more
}
