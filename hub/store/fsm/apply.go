package fsm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/failpoint"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Result is what applying one command gave. It is the same on every member.
type Result struct {
	// Index and Term of the entry in the Raft log.
	Index, Term uint64
	// Response is the etcd v3 response with only the revision in its header; nil
	// for commands without one.
	Response Response
	// Renewal is set for a lease renewal.
	Renewal *settings.RenewalApplied
	// Err is the command's own refusal (no such lease, compacted, …). The entry is
	// committed all the same.
	Err error
}

// Response is a response message of the etcd v3 API.
type Response interface {
	GetHeader() *pb.ResponseHeader
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

var _ raft.BatchingFSM = (*Machine)(nil)

// Apply implements raft.FSM.
func (s *Machine) Apply(entry *raft.Log) any {
	return s.ApplyBatch([]*raft.Log{entry})[0]
}

// ApplyBatch implements raft.BatchingFSM.
func (s *Machine) ApplyBatch(entries []*raft.Log) []any {
	start := time.Now()
	last := entries[len(entries)-1]
	if s.OnCommit != nil {
		s.OnCommit(last.Index, last.Term)
	}
	out := make([]any, len(entries))
	for i, entry := range entries {
		out[i] = s.applyEntry(entry)
	}
	if !s.Halted.Load() {
		s.advanced(last.Index)
	}
	s.Metrics.batch.Observe(float64(len(entries)))
	s.Metrics.apply.Observe(time.Since(start).Seconds())
	return out
}

// applyEntry applies one entry, unless the file holds its effects already:
// after a restart Raft hands over again everything since its last snapshot.
func (s *Machine) applyEntry(entry *raft.Log) *Result {
	if s.Halted.Load() {
		return &Result{Index: entry.Index, Term: entry.Term, Err: storeerr.ErrHalted}
	}
	if err := s.Fail.At(failpoint.BeforeApply); err != nil {
		return s.stop(entry, err)
	}
	replayed := entry.Index <= s.Index.ConsistentIndex()
	if entry.Type != raft.LogCommand {
		if !replayed {
			s.Index.SetConsistentIndex(entry.Index, entry.Term)
		}
		return nil
	}
	result := &Result{Index: entry.Index, Term: entry.Term}
	command, err := s.Decode(entry.Data, "this entry")
	if err != nil {
		return s.stop(entry, err)
	}
	if !replayed {
		s.Chain.next(entry)
	}
	if op, ok := command.GetOp().(*raftlogv1.Command_LeaseRenewal); ok {
		s.renew(op.LeaseRenewal, result)
	} else if !replayed {
		s.Index.SetConsistentApplyingIndex(entry.Index, entry.Term)
		s.Metrics.applies.Inc()
		if result.Err = s.admitted(command); result.Err == nil {
			s.execute(command, result)
		}
	} else {
		s.Metrics.skipped.Inc()
	}
	if errors.Is(result.Err, storeerr.ErrHalted) {
		return result // the next start applies the entry, unless its effects have moved the index
	}
	// Commands without effects lock no transaction, so their index is moved here.
	if s.Index.ConsistentIndex() < entry.Index {
		s.Chain.advance(func() { s.Index.SetConsistentIndex(entry.Index, entry.Term) })
	}
	if !replayed {
		s.Chain.led(result.Response)
	}
	if err := s.Fail.At(failpoint.AfterApply); err != nil {
		return s.stop(entry, err)
	}
	return result
}

// stop ends applying at entry for good.
func (s *Machine) stop(entry *raft.Log, err error) *Result {
	s.Halt(fmt.Errorf("Raft entry %d of term %d cannot be applied: %w", entry.Index, entry.Term, err))
	return &Result{Index: entry.Index, Term: entry.Term, Err: storeerr.ErrHalted}
}

func (s *Machine) execute(command *raftlogv1.Command, result *Result) {
	if s.Full.Load() && commandset.Grows(command) {
		result.Err = storeerr.ErrNoSpace
		return
	}
	switch op := command.GetOp().(type) {
	case *raftlogv1.Command_Put:
		run(op.Put, &pb.PutRequest{}, result, func(r *pb.PutRequest) (*pb.PutResponse, error) {
			resp, _, err := txn.Put(context.Background(), s.zap, s.Lessor, s.KV, r)
			return resp, err
		})
	case *raftlogv1.Command_DeleteRange:
		run(op.DeleteRange, &pb.DeleteRangeRequest{}, result, func(r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
			resp, _, err := txn.DeleteRange(context.Background(), s.zap, s.KV, r)
			return resp, err
		})
	case *raftlogv1.Command_Txn:
		run(op.Txn, &pb.TxnRequest{}, result, func(r *pb.TxnRequest) (*pb.TxnResponse, error) {
			resp, _, err := txn.Txn(context.Background(), s.zap, r, true, s.KV, s.Lessor)
			return resp, err
		})
	case *raftlogv1.Command_Compact:
		run(op.Compact, &pb.CompactionRequest{}, result, func(r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
			return s.compact(r.Revision)
		})
	case *raftlogv1.Command_LeaseGrant:
		run(op.LeaseGrant, &pb.LeaseGrantRequest{}, result, func(r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
			l, err := s.Lessor.Grant(lease.LeaseID(r.ID), r.TTL)
			if err != nil {
				return nil, err
			}
			return &pb.LeaseGrantResponse{Header: s.header(), ID: int64(l.ID), TTL: l.TTL()}, nil
		})
	case *raftlogv1.Command_LeaseRevoke:
		run(op.LeaseRevoke, &pb.LeaseRevokeRequest{}, result, func(r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
			err := s.Lessor.Revoke(lease.LeaseID(r.ID))
			return &pb.LeaseRevokeResponse{Header: s.header()}, err
		})
	case *raftlogv1.Command_LeaseCheckpoint:
		run(op.LeaseCheckpoint, &pb.LeaseCheckpointRequest{}, result, func(r *pb.LeaseCheckpointRequest) (*pb.LeaseCheckpointResponse, error) {
			for _, c := range r.Checkpoints {
				if err := s.Lessor.Checkpoint(lease.LeaseID(c.ID), c.Remaining_TTL); err != nil {
					return nil, err
				}
			}
			return &pb.LeaseCheckpointResponse{Header: s.header()}, nil
		})
	case *raftlogv1.Command_Alarm:
		run(op.Alarm, &pb.AlarmRequest{}, result, s.alarm)
	case *raftlogv1.Command_StartIncarnation:
		result.Err = s.startIncarnation(op.StartIncarnation)
	case *raftlogv1.Command_RaiseLevel:
		result.Err = s.raiseLevel(result.Index, op.RaiseLevel)
	}
}

func (s *Machine) compact(revision int64) (*pb.CompactionResponse, error) {
	if err := s.Fail.At(failpoint.BeforeCompact); err != nil {
		s.Halt(err)
		return nil, storeerr.ErrHalted
	}
	_, err := s.KV.Compact(traceutil.TODO(), revision)
	if err := s.Fail.At(failpoint.AfterCompact); err != nil {
		s.Halt(err)
		return nil, storeerr.ErrHalted
	}
	return &pb.CompactionResponse{Header: s.header()}, err
}

// run decodes a request, executes it and keeps the response if it succeeded. A
// request that does not decode was refused by every member alike.
func run[Req interface{ Unmarshal([]byte) error }, Resp Response](data []byte, request Req, result *Result, f func(Req) (Resp, error)) {
	if err := request.Unmarshal(data); err != nil {
		result.Err = fmt.Errorf("cannot decode request: %w", err)
		return
	}
	response, err := f(request)
	if err != nil {
		result.Err = err
		return
	}
	result.Response = response
}

func (s *Machine) header() *pb.ResponseHeader { return &pb.ResponseHeader{Revision: s.KV.Rev()} }

func (s *Machine) renew(r *raftlogv1.LeaseRenewal, result *Result) {
	if current := s.Incarnation.Load(); r.GetIncarnation() != current {
		result.Err = fmt.Errorf("the lease renewal was requested before the hub's latest recovery or restore (hub generation %d, now %d)",
			r.GetIncarnation(), current)
		return
	}
	applied := settings.RenewalApplied{
		Index: result.Index, Term: result.Term,
		Revision: s.KV.Rev(), Clusters: r.GetClusters(), Short: r.GetShortClusters(), Tick: r.GetTick(),
	}
	if result.Index > s.Replayed {
		applied.Steady = time.Duration(r.GetSteadyMillis()) * time.Millisecond
	}
	result.Renewal = &applied
	s.onRenewal(applied)
}

func (s *Machine) startIncarnation(r *raftlogv1.StartIncarnation) error {
	if current := s.Incarnation.Load(); r.GetIncarnation() <= current {
		return fmt.Errorf("each recovery must increase the hub generation, but %d is not above the current value %d",
			r.GetIncarnation(), current)
	}
	clusterID := s.ClusterID.Load()
	if clusterID == 0 {
		clusterID = r.GetClusterId()
	}
	tx := s.be.BatchTx()
	tx.LockInsideApply()
	tx.UnsafePut(schema.Meta, incarnationKey, binary.BigEndian.AppendUint64(nil, r.GetIncarnation()))
	tx.UnsafePut(schema.Meta, clusterIDKey, binary.BigEndian.AppendUint64(nil, clusterID))
	tx.Unlock()
	s.Incarnation.Store(r.GetIncarnation())
	s.ClusterID.Store(clusterID)
	return nil
}
