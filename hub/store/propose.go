package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/diskspace"
	"tripod.dev/tripod/hub/store/election"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/peering"
	"tripod.dev/tripod/hub/store/storeerr"
	"tripod.dev/tripod/internal/retry"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// proposer puts commands into the log, on this member if it leads and else
// through the leader.
type proposer struct {
	self    string
	raft    *raft.Raft
	queue   *election.Queue
	machine *fsm.Machine
	leaders *election.LeaderWatch
	peers   *peering.Peers
	space   *diskspace.Space
	timeout time.Duration
	limit   int
	metrics *fsm.Metrics
	intro   *peering.Introduction
}

// propose returns when the command is applied, on this member too. A command
// that surely was not proposed is proposed again until time is up; one whose
// fate is unknown is not.
func (p *proposer) propose(ctx context.Context, op Op) (*Result, error) {
	data, err := p.encode(op)
	if err != nil {
		return nil, err
	}
	if len(data) > p.limit {
		return nil, ErrTooLarge
	}
	ctx, cancel := context.WithTimeoutCause(ctx, p.timeout, ErrTimeout)
	defer cancel()
	start := time.Now()
	for {
		result, proposed, err := p.attempt(ctx, data, op.Command)
		if err == nil {
			p.metrics.Proposals.WithLabelValues("applied").Inc()
			p.metrics.Latency.Observe(time.Since(start).Seconds())
			return result, result.Err
		}
		if proposed || !retriable(err) {
			p.metrics.Proposals.WithLabelValues(outcomeLabel(proposed)).Inc()
			return nil, err
		}
		if retry.Sleep(ctx, peering.RetryPause) != nil {
			p.metrics.Proposals.WithLabelValues("not_proposed").Inc()
			return nil, ErrNoLeader
		}
	}
}

// encode writes the command for the level that is in force here. It never falls,
// so the command stays good; a higher one that the leader may know is not needed.
func (p *proposer) encode(op Op) ([]byte, error) {
	return op.At(p.machine.Level(), p.machine.Incarnation.Load())
}

func outcomeLabel(proposed bool) string {
	if proposed {
		return "unknown"
	}
	return "not_proposed"
}

func retriable(err error) bool {
	return errors.Is(err, ErrNotLeader)
}

// attempt tries once. proposed tells whether the command may be in a log.
func (p *proposer) attempt(ctx context.Context, data []byte, command *raftlogv1.Command) (result *Result, proposed bool, err error) {
	if err := p.intro.LeftBehind(); err != nil {
		return nil, false, err
	}
	leader, err := p.leaders.WaitLeader(ctx, p.self)
	if err != nil {
		return nil, false, err
	}
	if leader.Leading {
		return p.local(ctx, data, command)
	}
	result, proposed, err = p.peers.Propose(ctx, leader.Leader, data)
	if err != nil {
		return nil, proposed, err
	}
	// The caller's next serializable read or watch here sees its own write. If
	// its time runs out first the write has succeeded all the same.
	_ = p.machine.WaitApplied(ctx, result.Index)
	return result, true, nil
}

// local proposes on this member only: command, of which data is the encoding, and
// nothing above the level in force. A member that knows of a raise before the
// leader has applied it tries again.
func (p *proposer) local(ctx context.Context, data []byte, command *raftlogv1.Command) (*Result, bool, error) {
	if wanted, level := commandset.VersionOf(data), p.machine.Level(); wanted > level {
		return nil, false, commandset.AboveLevel(wanted, level)
	}
	return p.append(ctx, data, command)
}

// append is local for what may be of the next level.
func (p *proposer) append(ctx context.Context, data []byte, command *raftlogv1.Command) (*Result, bool, error) {
	if err := p.intro.LeftBehind(); err != nil {
		return nil, false, err
	}
	if err := p.admit(command); err != nil {
		return nil, false, err
	}
	deadline, _ := ctx.Deadline()
	var future raft.ApplyFuture
	err := p.queue.Answer(ctx, func() raft.Future {
		future = p.raft.Apply(data, max(time.Until(deadline), time.Millisecond))
		return future
	})
	switch {
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return nil, true, storeerr.OfContext(ctx)
	case err != nil:
		return nil, p.mayBeProposed(err), p.explain(err)
	}
	result, ok := future.Response().(*Result)
	if !ok {
		return nil, true, fmt.Errorf("internal error: the outcome of a write to the hub's database is unknown, because Raft entry %d returned no result. "+
			"Report this as a bug", future.Index())
	}
	if errors.Is(result.Err, ErrHalted) {
		return nil, true, ErrHalted
	}
	return result, true, nil
}

// admit refuses what there is no space for before it takes some in the log.
func (p *proposer) admit(command *raftlogv1.Command) error {
	if !p.space.Short() && !p.machine.Full.Load() {
		return nil
	}
	growing := commandset.Grows(command)
	if growing && p.machine.Full.Load() {
		return ErrNoSpace
	}
	return p.space.Admit(growing)
}

func (p *proposer) mayBeProposed(err error) bool {
	return !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrEnqueueTimeout) &&
		!errors.Is(err, raft.ErrLeadershipTransferInProgress) && !errors.Is(err, ErrStopped)
}

func (p *proposer) explain(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrTimeout
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return ErrOutcomeUnknown
	case errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, ErrStopped):
		return ErrStopped
	default:
		return fmt.Errorf("the write to the hub's database may or may not have been committed: %w", err)
	}
}

// renewal proposes a lease renewal on this member; it is never forwarded.
func (p *proposer) renewal(ctx context.Context, r *raftlogv1.LeaseRenewal) (RenewalApplied, error) {
	if l, _ := p.leaders.Get(); !l.Leading {
		return RenewalApplied{}, ErrNotLeader
	}
	op := commandset.LeaseRenewal(r)
	data, err := p.encode(op)
	if err != nil {
		return RenewalApplied{}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, p.timeout, ErrTimeout)
	defer cancel()
	result, _, err := p.local(ctx, data, op.Command)
	if err != nil {
		return RenewalApplied{}, fmt.Errorf("cannot commit the renewal of the clusters' leases: %w", err)
	}
	if result.Err != nil {
		return RenewalApplied{}, result.Err
	}
	return *result.Renewal, nil
}
