// Package mirror replicates a key range from one etcd cluster to another, exactly once. See ../DESIGN.md.
package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/retry/backoff"
	"tripod.dev/tripod/syncer"
)

// ErrSuperseded ends a mirror that is no longer its target's State.Owner.
var ErrSuperseded = errors.New("another mirror or a role change has taken over the replica")

// batchInterval is the shortest time between two batches. Without it, a busy source causes a stream of tiny transactions,
// and each of them rewrites the checkpoint and flushes the target's WAL.
const batchInterval = 10 * time.Millisecond

var retryDelay = backoff.Exponential{Initial: 20 * time.Millisecond, Max: 2 * time.Second}

// Mirror keeps a target equal to its source.
type Mirror struct {
	// Interval is the time between two heartbeats. It may be changed before Run.
	Interval time.Duration
	// RevisionMargin is the margin of Store.InvalidateRevisions, for which the mirror prepares its target. It may be changed before Run.
	RevisionMargin int64

	source, target Store
	name, owner    string
	// audited is State.Audited before it is stored.
	audited atomic.Int64

	mu     sync.Mutex
	status Status
}

// New returns the mirror that the target's State.Owner names. name distinguishes the targets of one source.
func New(source, target Store, name, owner string) *Mirror {
	return &Mirror{Interval: time.Second, RevisionMargin: DefaultRevisionMargin, source: source, target: target, name: name, owner: owner}
}

// Run mirrors until ctx ends or the mirror is superseded. It retries after every other failure, which Status reports.
func (m *Mirror) Run(ctx context.Context) error {
	var delay time.Duration
	for gap := false; ; {
		before := m.Status().applied
		err := m.session(ctx, gap)
		if gap = errors.Is(err, errGap); gap {
			continue
		}
		m.update(func(s *Status) { s.Watching, s.Comparing, s.Err = false, false, err })
		if errors.Is(err, ErrSuperseded) {
			return err
		}
		if m.Status().applied != before {
			delay = 0
		}
		delay = retryDelay.Next(delay)
		if err := retry.Sleep(ctx, delay); err != nil {
			return err
		}
	}
}

// session resumes from the stored checkpoint, and returns at the first failure.
func (m *Mirror) session(ctx context.Context, gap bool) error {
	s, err := m.resume(ctx)
	if err != nil {
		return err
	}
	if gap || s.state.Partial || s.state.Checkpoint.Revision == 0 {
		m.update(func(s *Status) { s.Watching, s.Comparing = false, true })
		if err := s.resynchronize(ctx); err != nil {
			return err
		}
		m.noteApplied(s.state.Checkpoint.Revision)
	}
	return m.follow(ctx, s)
}

func (m *Mirror) resume(ctx context.Context) (*sink, error) {
	state, err := m.target.Load(ctx)
	if err != nil {
		return nil, err
	}
	if state.Owner != m.owner {
		return nil, ErrSuperseded
	}
	primary, err := CheckLineage(ctx, m.source, m.target, state)
	if err != nil {
		return nil, err
	}
	// This write invalidates any transaction of an earlier session that is still in flight.
	if err := m.target.Commit(ctx, &state); err != nil {
		return nil, err
	}
	if state.Checkpoint.History != primary.Checkpoint.History {
		// The target stays a whole copy of its old history until the first change is committed with this state.
		state.Origin, state.ClosedAt, state.RevokedAt, state.Audited, state.Forks = false, 0, 0, 0, primary.Forks
		state.Checkpoint = Checkpoint{History: primary.Checkpoint.History, Timeline: primary.Checkpoint.Timeline, ClusterID: primary.clusterID}
		m.update(func(s *Status) { *s = Status{Err: s.Err} })
	}
	status, err := m.source.status(ctx)
	if err != nil {
		return nil, err
	}
	if state.Checkpoint.Heartbeat, err = m.beat(ctx, state.Checkpoint.Heartbeat.Revision); err != nil {
		return nil, err
	}
	// The index was read before the revision, so their difference is a lower bound.
	state.Checkpoint.IndexOffset = int64(status.RaftAppliedIndex) - state.Checkpoint.Heartbeat.Revision
	leases, err := m.target.loadLeases(ctx, 0)
	return &sink{source: m.source, target: m.target, state: state, leases: leases}, err
}

// follow applies the source's revisions as they arrive.
func (m *Mirror) follow(ctx context.Context, s *sink) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	w, err := openWatch(ctx, m.source, s.state.Checkpoint.Revision)
	if err != nil {
		return fmt.Errorf("cannot watch etcd at %s: %w", m.source.Client.Endpoints()[0], err)
	}
	// The stream cannot outlive its server, so this check holds for every event.
	if _, err := CheckLineage(ctx, m.source, m.target, s.state); err != nil {
		return err
	}
	m.update(func(s *Status) { s.Watching, s.Comparing = true, false })
	m.audited.Store(cmp.Or(s.state.Audited, s.state.StoreRevision))
	group.Go(func() error { return m.audit(ctx) })
	group.Go(func() error { return w.receive(ctx) })
	group.Go(func() error { return m.keepBeating(ctx, w) })
	group.Go(func() error { m.keepRevisionAhead(ctx); return nil })
	group.Go(func() error {
		put := sinkFunc(func(batch syncer.Batch) error {
			s.state.Checkpoint.Heartbeat.Revision, s.state.Audited = m.Status().latest.revision, m.audited.Load()
			return s.put(ctx, batch, w.batchSum)
		})
		swept, pace := time.Now(), time.NewTicker(batchInterval)
		defer pace.Stop()
		return syncer.Drain(w, syncer.Checkpoint(s.state.Checkpoint.Revision), transactionLimit, put, func(c syncer.Checkpoint) error {
			m.noteApplied(int64(c))
			<-pace.C
			if time.Since(swept) < m.Interval {
				return nil
			}
			swept = time.Now()
			return s.leases.sweep(ctx, s.state)
		})
	})
	return group.Wait()
}

type sinkFunc func(syncer.Batch) error

func (f sinkFunc) Put(batch syncer.Batch) error { return f(batch) }
