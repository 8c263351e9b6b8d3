package election

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/admission"
)

// ballots stands between the transport and Raft and has a follower vote by its log
// alone once it has not heard the leader for a heartbeat time-out, which is what Raft
// asks for (Ongaro, section 4.2.3).
//
// A follower of hashicorp/raft speaks for the leader until it stands itself. So the
// slowest of a majority decided when there was a new leader; and if its log was the
// shorter one, the others had used up their turns and an election time-out passed.
// With ballots the first whose turn it is wins, or the next one.
//
// It also keeps Raft from taking part in majorities, on either side, while this member
// is not admitted; see admission.
type ballots struct {
	transport
	heartbeat time.Duration
	admission *admission.File
	// Heard notes what others were, for the day on which they have forgotten it.
	Heard func(name string, term, index uint64)
	// Introduced: the others were asked whether this disk is the one that they know.
	Introduced atomic.Bool
	Raft       atomic.Pointer[raft.Raft] // nil until Raft has started
	calls      chan raft.RPC
	stop       context.CancelFunc
	passing    sync.WaitGroup
}

// transport is what Raft looks for in its transport.
type transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

func NewBallots(t transport, heartbeat time.Duration, a *admission.File) *ballots {
	ctx, stop := context.WithCancel(context.Background())
	b := &ballots{transport: t, heartbeat: heartbeat, admission: a, Heard: func(string, uint64, uint64) {}, calls: make(chan raft.RPC), stop: stop}
	b.passing.Go(func() { b.pass(ctx) })
	return b
}

// Consumer implements raft.Transport.
func (b *ballots) Consumer() <-chan raft.RPC { return b.calls }

// Close implements raft.WithClose.
func (b *ballots) Close() error {
	b.stop()
	b.passing.Wait()
	return b.transport.Close()
}

func (b *ballots) pass(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case call := <-b.transport.Consumer():
			if b.refused(call) {
				continue
			}
			call.Command = b.freed(call.Command)
			select {
			case b.calls <- call:
			case <-ctx.Done():
				return // who asks learns it from the transport
			}
		}
	}
}

// SetHeartbeatHandler implements raft.Transport: heartbeats come beside the others.
func (b *ballots) SetHeartbeatHandler(handle func(raft.RPC)) {
	b.transport.SetHeartbeatHandler(func(call raft.RPC) {
		if !b.refused(call) {
			handle(call)
		}
	})
}

// refused answers a call that Raft must not see while this member is not admitted.
func (b *ballots) refused(call raft.RPC) bool {
	err := b.admission.Now.Load().Refusal(call.Command)
	switch request := call.Command.(type) {
	case *raft.AppendEntriesRequest:
		b.Heard(string(request.ID), request.Term, request.LeaderCommitIndex)
	case *raft.RequestPreVoteRequest:
		err = cmp.Or(err, b.mayVote())
	case *raft.RequestVoteRequest:
		b.Heard(string(request.ID), request.Term, 0)
		if err = cmp.Or(err, b.mayVote()); err == nil {
			err = b.admission.Founds()
		}
	}
	if err == nil {
		return false
	}
	if call.Reader != nil {
		_, _ = io.Copy(io.Discard, call.Reader) // a snapshot: the next call comes after it
	}
	call.Respond(nil, err)
	return true
}

// errNotIntroduced is what a member answers that has just started.
var errNotIntroduced = errors.New("a hub member that has just started does not vote until it has checked its data with the other members")

// mayVote holds a whole member's votes back, its own too, until it is introduced.
func (b *ballots) mayVote() error {
	if b.admission.Whole() && !b.Introduced.Load() {
		return errNotIntroduced
	}
	return nil
}

// RequestPreVote implements raft.WithPreVote.
func (b *ballots) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !b.admission.Stands() {
		return admission.ErrUnadmitted
	}
	if err := b.mayVote(); err != nil {
		return err
	}
	return b.transport.RequestPreVote(id, target, args, resp)
}

// RequestVote implements raft.Transport. Who founds a hub has voted for itself when it
// asks others to.
func (b *ballots) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !b.admission.Stands() {
		return admission.ErrUnadmitted
	}
	if err := cmp.Or(b.mayVote(), b.admission.Founds()); err != nil {
		return err
	}
	err := b.transport.RequestVote(id, target, args, resp)
	if err == nil && resp.Granted {
		b.Heard(string(id), args.Term, 0)
	}
	return err
}

// freed is what Raft is asked. A request for a vote is freed of the refusal "we have
// a leader", and of nothing else, when this follower no longer hears that leader.
func (b *ballots) freed(command any) any {
	switch request := command.(type) {
	case *raft.RequestPreVoteRequest:
		if leader := b.silentLeader(); leader != "" {
			asked := *request
			asked.Addr = []byte(leader) // Raft uses it for this refusal alone, and reads the candidate from the ID
			return &asked
		}
	case *raft.RequestVoteRequest:
		if b.silentLeader() != "" {
			asked := *request
			asked.LeadershipTransfer = true
			return &asked
		}
	}
	return command
}

// silentLeader is the leader that this member follows and has not heard for a
// heartbeat time-out; otherwise empty.
func (b *ballots) silentLeader() raft.ServerAddress {
	r := b.Raft.Load()
	if r == nil || r.State() != raft.Follower {
		return ""
	}
	if heard := r.LastContact(); heard.IsZero() || time.Since(heard) < b.heartbeat {
		return ""
	}
	leader, _ := r.LeaderWithID()
	return leader
}
