package store

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/datadir"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// awaitReadmission waits until an operator has added this obsolete member to the newer hub. The member then restarts, saves
// its data beside the data directory, and replicates from the beginning.
func (s *Store) awaitReadmission(ctx context.Context) {
	_ = wait.PollUntilContextCancel(ctx, askLate, false, func(ctx context.Context) (bool, error) { // it fails only when ctx ends
		newer := s.readmittedBy(ctx)
		if newer == nil {
			return false, nil
		}
		if err := s.prepareRejoin(ctx, newer); err != nil {
			s.log.Error("this hub member cannot rejoin the hub, because it cannot save its data", "error", err)
			return false, nil
		}
		s.machine.Halt(fmt.Errorf("%w. Cause: it was added to hub generation %d", ErrStartAgain, newer.GetIncarnation()))
		return true, nil
	})
}

// readmittedBy returns the state of a newer hub's leader that has this member, or nil.
func (s *Store) readmittedBy(ctx context.Context) *raftlogv1.StandingResponse {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(s.others(), s.book.Named()...)))) {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.RequestTimeout)
		var answer *raftlogv1.AdmitResponse
		peer, err := s.peers.Standing(ctx, name)
		if err == nil && peer.GetIncarnation() > s.Incarnation() {
			answer, _ = s.peers.Admit(ctx, name, &raftlogv1.AdmitRequest{Member: s.cfg.Name}) // the next round asks again
		}
		cancel()
		if answer.GetTerm() != 0 {
			return peer
		}
		if answer.GetLeader() != "" {
			s.book.Hear(Member{Name: answer.GetLeader(), PeerAddress: answer.GetLeaderAddress()})
		}
	}
	return nil
}

func (s *Store) prepareRejoin(ctx context.Context, newer *raftlogv1.StandingResponse) error {
	// After a power loss, the last acknowledged writes are only in the Raft log, and no leader will commit them again.
	if _, err := s.disk.Replay(s.machine); err != nil {
		return err
	}
	all, _, err := s.Range(ctx, "")
	if err != nil {
		return err
	}
	// The two histories are equal up to the entries with which the recovery began the incarnation.
	changed := slices.DeleteFunc(all, func(kv mvccpb.KeyValue) bool { return kv.ModRevision < newer.GetIncarnationRevision()-1 })
	if err := datadir.SaveChanges(s.cfg.DataDir, newer.GetIncarnation(), changed); err != nil {
		return err
	}
	return s.disk.Admission.Become(admission.Record{Stage: admission.Discarded, Why: "the hub was recovered without it", KeepBefore: newer.GetIncarnation()})
}

// SavedChanges returns the keys that this member had changed when it last rejoined a newer hub.
func (i *Incarnations) SavedChanges() ([]mvccpb.KeyValue, error) {
	return datadir.SavedChanges(i.store.cfg.DataDir, i.store.Incarnation())
}
