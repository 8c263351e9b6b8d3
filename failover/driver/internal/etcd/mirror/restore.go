package mirror

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// checkNotRestored verifies that the store still has the history up to a checkpoint. A restore can keep the cluster ID, and with
// --bump-revision it resembles a compaction. But it always removes the heartbeats that were written after the snapshot.
func (s Store) checkNotRestored(ctx context.Context, c Checkpoint) error {
	r, err := s.get(ctx, string(c.Heartbeat.Key))
	last := max(c.Revision, c.Changed)
	switch {
	case err != nil:
		return err
	case r.Header.ClusterId != c.ClusterID, r.Header.Revision < last, len(r.Kvs) == 0, r.Kvs[0].ModRevision < c.Heartbeat.Revision:
		return ErrRestored
	case r.Kvs[0].ModRevision >= last:
		return nil
	}
	// The snapshot may have been taken between the last heartbeat and the checkpoint.
	err = s.checkIndexOffset(ctx, c.IndexOffset)
	if err == nil && c.LastPut.Revision > r.Kvs[0].ModRevision {
		err = s.checkPut(ctx, c.LastPut)
	}
	if err == nil && c.Revision > r.Kvs[0].ModRevision && c.Tail.After != 0 {
		err = s.checkTail(ctx, c)
	}
	return err
}

// checkIndexOffset detects etcdutl snapshot restore. A Raft entry creates at most one revision, so the Raft index minus the revision
// never decreases in one cluster. A restore starts a new Raft log, and keeps or raises the revision.
func (s Store) checkIndexOffset(ctx context.Context, least int64) error {
	status, err := s.status(ctx)
	if err == nil && int64(status.RaftIndex)-status.Header.Revision < least {
		return ErrRestored
	}
	return err
}

// checkPut detects a data directory that was rolled back, together with its Raft log, to a time before a put. Unlike checkTail,
// it also works after a compaction.
func (s Store) checkPut(ctx context.Context, put Write) error {
	r, err := s.get(ctx, string(put.Key), clientv3.WithRev(put.Revision), clientv3.WithKeysOnly())
	compacted := errors.Is(err, rpctypes.ErrCompacted)
	if compacted {
		r, err = s.get(ctx, string(put.Key), clientv3.WithKeysOnly())
	}
	if err == nil && (len(r.Kvs) == 0 && !compacted || len(r.Kvs) > 0 && r.Kvs[0].ModRevision < put.Revision) {
		return ErrRestored
	}
	return err
}

func (s Store) status(ctx context.Context) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	status, err := pb.NewMaintenanceClient(s.Client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, fmt.Errorf("cannot read the status of etcd at %s: %w", s.Client.Endpoints()[0], err)
	}
	return status, nil
}
