package mirror

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"
)

// progressInterval repeats a progress request, because etcd ignores those of a watch that is catching up.
const progressInterval = 50 * time.Millisecond

// Tail summarizes the last revisions before a checkpoint, which the checkpoint's heartbeat may not cover. A source whose disks were
// rolled back into those revisions still has the heartbeat, but has used their numbers for other writes.
type Tail struct {
	// After is the last revision that Sum does not include. It is 0 in a checkpoint of an older agent.
	After int64 `json:"after"`
	// Sum adds up the hashes of the mirrored events.
	Sum uint64 `json:"sum"`
}

func hashEvent(e *mvccpb.Event) uint64 {
	header := make([]byte, 0, 32)
	for _, n := range []int64{int64(e.Type), e.Kv.ModRevision, e.Kv.Lease, int64(len(e.Kv.Key))} {
		header = binary.BigEndian.AppendUint64(header, uint64(n))
	}
	hash := xxhash.New()
	for _, part := range [][]byte{header, e.Kv.Key, e.Kv.Value} {
		_, _ = hash.Write(part) // It never fails.
	}
	return hash.Sum64()
}

// extendedTail returns the tail after a batch that follows the checkpoint, and whose events add up to sum.
func (c Checkpoint) extendedTail(sum uint64) Tail {
	if c.Tail.After == 0 || c.Revision <= c.Heartbeat.Revision {
		return Tail{c.Revision, sum}
	}
	return Tail{c.Tail.After, c.Tail.Sum + sum}
}

// checkTail reads the revisions of a checkpoint's tail again, and fails if they have changed. It passes if they are compacted.
func (s Store) checkTail(ctx context.Context, c Checkpoint) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	w, err := openWatch(ctx, s, c.Tail.After)
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.Go(func() error { return w.receive(ctx) })
	group.Go(func() error { wait.Until(w.requestProgress, progressInterval, ctx.Done()); return nil })
	sum, reached := uint64(0), c.Tail.After
	for ; reached < c.Revision && w.await(reached); w.pending = w.pending[1:] {
		if reached = max(reached, w.pending[0].number); reached <= c.Revision {
			sum += w.pending[0].sum
		}
	}
	cancel()
	switch err := group.Wait(); {
	case reached < c.Revision && !errors.Is(err, errGap):
		return err
	case reached >= c.Revision && sum != c.Tail.Sum:
		return ErrRestored
	}
	return nil
}
