package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"tripod.dev/tripod/syncer"
)

const (
	dataWatchID = iota + 1
	stateWatchID
)

// errGap means that a watch cannot deliver the revisions after the checkpoint.
var errGap = errors.New("the revisions after the checkpoint are compacted, or too large for a watch")

// watch is a syncer.Source of the revisions of one etcd cluster. It uses the gRPC stream directly, because clientv3's Watcher
// buffers without a limit, and silently resumes on a server that may have been restored.
type watch struct {
	source  Store
	stream  pb.Watch_WatchClient
	sending sync.Mutex
	// responses is closed when receive returns. budget bounds the bytes in it.
	responses chan *pb.WatchResponse
	budget    *semaphore.Weighted
	pending   []revision
	// batchSum adds up the hashes of the events in the batch that Read returned last.
	batchSum uint64
}

// openWatch watches from a checkpoint. It includes the checkpoint's own revision, because some etcd versions omit the deletions
// of a watch's first revision if that is the compaction revision (etcd-io/etcd#18089).
func openWatch(ctx context.Context, source Store, checkpoint int64) (*watch, error) {
	stream, err := pb.NewWatchClient(source.Client.ActiveConnection()).Watch(clientv3.WithRequireLeader(ctx), grpc.MaxCallRecvMsgSize(MaxResponseBytes))
	if err != nil {
		return nil, err
	}
	start, end := source.Scope.Range()
	for _, create := range []*pb.WatchCreateRequest{
		{WatchId: stateWatchID, Key: []byte(source.stateKey())},
		{WatchId: dataWatchID, Key: []byte(start), RangeEnd: []byte(end), StartRevision: checkpoint},
	} {
		if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
			return nil, err
		}
	}
	return &watch{source: source, stream: stream, responses: make(chan *pb.WatchResponse, transactionLimit.Objects),
		budget: semaphore.NewWeighted(MaxResponseBytes)}, nil
}

// requestProgress asks for the source's revision. etcd answers only after it has sent every earlier event.
func (w *watch) requestProgress() {
	w.sending.Lock()
	defer w.sending.Unlock()
	// Recv returns the cause of a failure.
	_ = w.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
}

// receive queues responses for Read until the stream fails.
func (w *watch) receive(ctx context.Context) error {
	defer close(w.responses)
	for created := false; ; {
		r, err := w.stream.Recv()
		switch {
		case tooLarge(err), r.GetCompactRevision() != 0:
			return errGap
		case err != nil:
			return fmt.Errorf("the watch on etcd at %s has failed: %w", w.source.Client.Endpoints()[0], err)
		case r.Canceled:
			return fmt.Errorf("etcd at %s has canceled the watch: %s", w.source.Client.Endpoints()[0], r.CancelReason)
		case r.Created:
			created = created || r.WatchId == dataWatchID
		case r.WatchId == stateWatchID:
			for _, e := range r.Events {
				if state := (State{}); json.Unmarshal(e.Kv.Value, &state) != nil || !state.IsSource() {
					return ErrNotSource
				}
			}
			w.requestProgress() // a switchover waits until the checkpoint has passed the source's last write
		case created: // etcd holds events back until it has announced their watch, so an earlier progress notification could overtake them
			if err := w.enqueue(ctx, r); err != nil {
				return err
			}
		}
	}
}

func (w *watch) enqueue(ctx context.Context, r *pb.WatchResponse) error {
	if err := w.budget.Acquire(ctx, int64(r.Size())); err != nil {
		return err
	}
	select {
	case w.responses <- r:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Read implements syncer.Source. It waits for one revision, and adds those that have already arrived. It reports false when the
// stream has ended.
func (w *watch) Read(from syncer.Checkpoint, limit syncer.Limit) (batch syncer.Batch, next syncer.Checkpoint, ok bool, err error) {
	if !w.await(int64(from)) {
		return batch, from, false, nil
	}
	batch, rest, err := merge(w.pending, limit)
	w.batchSum = 0
	for _, r := range w.pending[:len(w.pending)-len(rest)] {
		w.batchSum += r.sum
	}
	w.pending = rest
	return batch, batch.Checkpoint, err == nil, err
}

// await waits until a revision is pending, and drops those that arrive up to from. It reports false when the stream has ended.
func (w *watch) await(from int64) bool {
	for len(w.pending) == 0 {
		for range max(1, len(w.responses)) {
			r, open := <-w.responses
			if !open {
				return false
			}
			w.budget.Release(int64(r.Size()))
			if w.pending = appendRevisions(w.pending, w.source.Scope, r.Events); len(r.Events) == 0 {
				w.pending = append(w.pending, revision{number: r.Header.Revision})
			}
		}
		w.pending = slices.DeleteFunc(w.pending, func(r revision) bool { return r.number <= from })
	}
	return true
}
