package store

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/store/commandset"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Incarnations tell how the hub's incarnations began, and who may begin one.
type Incarnations struct{ store *Store }

// Incarnations are the hub's.
func (s *Store) Incarnations() *Incarnations { return &Incarnations{store: s} }

// Sealed says whether the hub was restored and has not been approved, as applied
// here: it must then observe and change nothing in the clusters.
func (i *Incarnations) Sealed() bool { return i.store.machine.Sealed() }

// Begun is the record of how the present incarnation began; nil if it is the
// first.
func (i *Incarnations) Begun() *raftlogv1.IncarnationRecord {
	for _, value := range i.store.machine.Values(commandset.IncarnationKeyOf(i.store.Incarnation()), nil) {
		record := &raftlogv1.IncarnationRecord{}
		if err := proto.Unmarshal(value, record); err == nil {
			return record
		}
	}
	return nil
}

// Approve ends the seal of a restored hub and records who did it, both or
// neither. It fails if the hub is not sealed, or of another incarnation.
func (i *Incarnations) Approve(ctx context.Context, incarnation uint64, by string) error {
	if err := i.store.Linearize(ctx); err != nil {
		return err
	}
	if !i.Sealed() {
		return errors.New("no restore is waiting for approval, so there is nothing to approve")
	}
	if current := i.store.Incarnation(); current != incarnation {
		return fmt.Errorf("--incarnation %d does not match the pending restore. Review `tripodctl hub restore diff` again, then approve with --incarnation %d",
			incarnation, current)
	}
	record := i.Begun()
	if record == nil {
		record = &raftlogv1.IncarnationRecord{Incarnation: incarnation}
	}
	record.ApprovedBy = by
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(record)
	if err != nil {
		return fmt.Errorf("cannot encode the record of hub generation %d: %w", incarnation, err)
	}
	result, err := i.store.Propose(ctx, commandset.Txn(&pb.TxnRequest{
		Compare: []*pb.Compare{{
			Key: []byte(commandset.SealKey), Target: pb.Compare_CREATE, Result: pb.Compare_GREATER,
			TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 0},
		}},
		Success: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(commandset.SealKey)}}},
			{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(commandset.IncarnationKeyOf(incarnation)), Value: value}}},
		},
	}))
	if err != nil {
		return fmt.Errorf("the write that records the approval (hub generation %d) failed: %w", incarnation, err)
	}
	if response, ok := result.Response.(*pb.TxnResponse); !ok || !response.Succeeded {
		return errors.New("another request has already approved the hub's restore from a backup. No action is needed")
	}
	return nil
}

// Register stores an operator's key for statements, in the place of an earlier
// one.
func (i *Incarnations) Register(ctx context.Context, operator string, key ed25519.PublicKey) error {
	return i.RegisterWithGroups(ctx, operator, key, nil)
}

// RegisterWithGroups also stores the operator's groups, which a plan's approval policy may require.
func (i *Incarnations) RegisterWithGroups(ctx context.Context, operator string, key ed25519.PublicKey, groups []string) error {
	if operator == "" || len(key) != ed25519.PublicKeySize {
		return fmt.Errorf("the key of operator %q has %d bytes, but an Ed25519 public key must have %d", operator, len(key), ed25519.PublicKeySize)
	}
	record := &raftlogv1.OperatorKey{Operator: operator, PublicKey: key, Groups: groups}
	_, err := i.store.Propose(ctx, commandset.PutRecord(commandset.OperatorsPrefix+operator, record))
	if err != nil {
		return fmt.Errorf("cannot register the key of operator %q: %w", operator, err)
	}
	return nil
}

// Operators are those whose keys are registered, in order.
func (i *Incarnations) Operators() []string {
	var names []string
	for name := range i.store.machine.Operators() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Unregister revokes an operator's key.
func (i *Incarnations) Unregister(ctx context.Context, operator string) error {
	if _, err := i.store.Propose(ctx, commandset.DropRecord(commandset.OperatorsPrefix+operator)); err != nil {
		return fmt.Errorf("cannot remove the key of operator %q: %w", operator, err)
	}
	return nil
}

// Keys returns the registered keys by operator.
func (i *Incarnations) Keys() map[string]ed25519.PublicKey { return i.store.machine.Operators() }

// Groups returns the groups that an operator had when the key was registered.
func (i *Incarnations) Groups(operator string) []string {
	record := &raftlogv1.OperatorKey{}
	for _, value := range i.store.machine.Values(commandset.OperatorsPrefix+operator, nil) {
		_ = proto.Unmarshal(value, record) // an unreadable record has no groups
	}
	return record.GetGroups()
}

// firstRevision is the revision at which the present incarnation was recorded, or 0.
func (i *Incarnations) firstRevision() int64 {
	records, _, err := i.store.Range(context.Background(), commandset.IncarnationKeyOf(i.store.Incarnation())) // a local file
	if err != nil || len(records) == 0 {
		return 0
	}
	return records[0].CreateRevision
}
