package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// foreignWriteKey names the reserved key that records a client's write to a replica. Only an operator deletes it.
const foreignWriteKey = "foreign-write"

// ErrForeignWrite is returned for a store in which a client has changed a mirrored key while the store was a replica.
var ErrForeignWrite = errors.New("a client has bypassed the fence and written to the replica")

// audit watches the target for writes that the mirror has not made. No permission restricts a user with the role root, and some
// versions of etcd do not authorize nested transactions. audit skips revisions that are compacted, or too large for a watch.
func (m *Mirror) audit(ctx context.Context) error {
	for {
		gapEnd, err := m.auditUntilGap(ctx)
		if err != nil {
			return fmt.Errorf("cannot watch the replica's etcd at %s for writes of clients: %w", m.target.Client.Endpoints()[0], err)
		}
		m.audited.Store(gapEnd)
	}
}

// auditUntilGap returns the last revision to skip when the watch cannot continue.
func (m *Mirror) auditUntilGap(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(m.target.Client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(MaxResponseBytes))
	if err != nil {
		return 0, err
	}
	start, end := m.target.Scope.Range()
	create := &pb.WatchCreateRequest{Key: []byte(start), RangeEnd: []byte(end), StartRevision: m.audited.Load() + 1}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return 0, err
	}
	for {
		r, err := stream.Recv()
		switch {
		case tooLarge(err):
			state, err := m.target.Load(ctx)
			return state.StoreRevision, err
		case r.GetCompactRevision() != 0:
			return r.CompactRevision - 1, nil
		case err != nil:
			return 0, err
		case r.Canceled:
			return 0, errors.New(r.CancelReason)
		}
		for _, e := range r.Events {
			if e.Kv.ModRevision > m.audited.Load() && m.target.Scope.Contains(string(e.Kv.Key)) {
				if err := m.target.auditWrite(ctx, Write{e.Kv.Key, e.Kv.ModRevision}); err != nil {
					return 0, err
				}
				m.audited.Store(e.Kv.ModRevision)
			}
		}
	}
}

// auditWrite records a write unless the driver may have made it. A whole replica's keys change only together with its state.
func (s Store) auditWrite(ctx context.Context, w Write) error {
	r, err := s.get(ctx, s.stateKey(), clientv3.WithRev(w.Revision))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	if err != nil || len(r.Kvs) == 0 || r.Kvs[0].ModRevision == w.Revision {
		return err
	}
	var then State
	if err := json.Unmarshal(r.Kvs[0].Value, &then); err != nil || then.Phase != PhaseReplica || then.Origin || !then.Whole() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key := s.Key(foreignWriteKey)
	_, err = s.Client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, fmt.Sprintf("key %.100q at revision %d", w.Key, w.Revision))).Commit()
	return err
}

// CheckForeignWrites returns an error that wraps ErrForeignWrite and names the first such write, until an operator deletes its record.
func (s Store) CheckForeignWrites(ctx context.Context) error {
	r, err := s.get(ctx, s.Key(foreignWriteKey))
	if err != nil || len(r.Kvs) == 0 {
		return err
	}
	return fmt.Errorf("%w (%s). Make that client use the role in clientRole, find the affected keys with tripodctl verify, and then run etcdctl del %s",
		ErrForeignWrite, r.Kvs[0].Value, r.Kvs[0].Key)
}
