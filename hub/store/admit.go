package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/commandset"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// nearEnough is how many entries a member may lag that gets its vote again.
const nearEnough = 500

// admit answers a member that asks to be let in. Every step is a committed fact, and
// what was done before is found done: so the member may ask whoever leads, as often as
// it likes, and any of them may die in between.
func (s *Store) admit(ctx context.Context, r *raftlogv1.AdmitRequest) (answer *raftlogv1.AdmitResponse, err error) {
	leader := s.Leadership()
	if !leader.Leading {
		known, _ := s.book.Lookup(leader.Leader)
		return &raftlogv1.AdmitResponse{Leader: leader.Leader, LeaderAddress: known.PeerAddress, Unadmitted: !s.disk.Admission.Whole()}, nil
	}
	err = s.Membership().change(func() error {
		if err := ctx.Err(); err != nil {
			return err // it has asked somebody else meanwhile
		}
		servers := s.raft.GetConfiguration().Configuration().Servers
		i := slices.IndexFunc(servers, func(m raft.Server) bool { return string(m.ID) == r.GetMember() })
		switch {
		case i < 0:
			answer = &raftlogv1.AdmitResponse{Waits: fmt.Sprintf("the hub has no member %q. Add it with tripodctl hub add", r.GetMember())}
		case r.GetCaughtUp():
			answer, err = s.settle(ctx, servers[i], r.GetAppliedIndex())
		default:
			answer, err = s.letIn(ctx, servers[i])
		}
		return err
	})
	return answer, err
}

// letIn takes the vote of a member whose data are lost, and then commits an entry. Who
// has that entry in its log knows that the vote was taken, and so does every leader of
// this term and of later ones.
func (s *Store) letIn(ctx context.Context, member raft.Server) (*raftlogv1.AdmitResponse, error) {
	name, voter := string(member.ID), member.Suffrage == raft.Voter
	record := commandset.PutRecord(commandset.AdmissionPrefix+name, &raftlogv1.AdmissionRecord{Voted: voter || s.book.Admission(name).GetVoted()})
	result, err := s.Propose(ctx, record)
	if err == nil && voter {
		s.log.Warn("a hub member has lost its data, and does not count toward quorum until it has caught up with the leader", "peer", name)
		err = s.configure(ctx, func(timeout time.Duration) raft.Future { return s.raft.DemoteVoter(member.ID, 0, timeout) })
		if err == nil {
			result, err = s.Propose(ctx, record)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot admit member %q: %w", name, err)
	}
	return &raftlogv1.AdmitResponse{Term: result.Term, Index: result.Index}, nil
}

// settle gives a member the vote that it had, if it had one, and ends its admission.
func (s *Store) settle(ctx context.Context, member raft.Server, applied uint64) (*raftlogv1.AdmitResponse, error) {
	name := string(member.ID)
	if member.Suffrage != raft.Voter && s.book.Admission(name).GetVoted() {
		if last := s.AppliedIndex(); last > applied+nearEnough {
			return &raftlogv1.AdmitResponse{Waits: fmt.Sprintf("the hub member is %d Raft entries behind the leader", last-applied)}, nil
		}
		if err := s.configure(ctx, func(timeout time.Duration) raft.Future {
			return s.raft.AddVoter(member.ID, member.Address, 0, timeout)
		}); err != nil {
			return nil, fmt.Errorf("cannot make hub member %q a voter again: %w", name, err)
		}
		s.log.Info("a hub member that had lost its data has caught up and counts toward quorum again", "peer", name)
	}
	if _, err := s.Propose(ctx, commandset.DropRecord(commandset.AdmissionPrefix+name)); err != nil {
		return nil, fmt.Errorf("cannot record that hub member %q has caught up: %w", name, err)
	}
	return &raftlogv1.AdmitResponse{Settled: true}, nil
}
