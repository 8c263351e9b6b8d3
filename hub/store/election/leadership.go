package election

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/peering"
	"tripod.dev/tripod/hub/store/storeerr"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Leadership is what a member knows about who leads.
type Leadership struct {
	// Term of Raft.
	Term uint64
	// Leader is the name of the leading member; empty if none is known.
	Leader string
	// Leading is true while this member leads Term *and* has passed the barrier:
	// it has applied everything that any earlier leader acknowledged.
	Leading bool
}

// LeaderWatch follows Raft's changes of leadership. When this member is elected
// it first passes a barrier, then makes its lessor the primary one, then tells.
type LeaderWatch struct {
	Self    string
	Raft    *raft.Raft
	Queue   *Queue
	Intro   *peering.Introduction
	machine *fsm.Machine
	log     *slog.Logger
	// extend is added to every etcd lease by a new leader: the old one may have
	// renewed it without telling anybody.
	extend   time.Duration
	changes  <-chan bool
	observed chan raft.Observation
	Propose  func(context.Context, commandset.Op) (*fsm.Result, error)
	// Ended is called when this member stops leading, replaced with the name of a
	// leader when another is known in its place.
	Ended    func()
	Replaced func(string)

	// Floor is the index of the applied state when the barrier of the present
	// term was passed.
	Floor atomic.Uint64

	mu      sync.Mutex
	current Leadership
	// last is the last leader known.
	last        string
	subscribers map[chan Leadership]struct{}
	changed     chan struct{}
}

func NewLeaderWatch(extend time.Duration, m *fsm.Machine, changes <-chan bool, log *slog.Logger) *LeaderWatch {
	return &LeaderWatch{
		machine: m, log: log, extend: extend, changes: changes,
		observed: make(chan raft.Observation, 16), subscribers: map[chan Leadership]struct{}{},
		changed: make(chan struct{}),
	}
}

func (w *LeaderWatch) Run(ctx context.Context) {
	observer := raft.NewObserver(w.observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	w.Raft.RegisterObserver(observer)
	defer w.Raft.DeregisterObserver(observer)
	defer w.machine.Lessor.Demote()
	w.publish(false)
	for {
		select {
		case <-ctx.Done():
			w.publish(false)
			return
		case <-w.observed:
			w.publish(w.Leading())
		case elected := <-w.changes:
			if !elected {
				w.machine.Lessor.Demote()
				w.Ended()
				w.publish(false)
				continue
			}
			w.Elected(ctx)
		}
	}
}

// GreetPatience bounds how long the leader of a hub that has just started waits
// for a member that may know a newer incarnation.
const GreetPatience = time.Second

func (w *LeaderWatch) Elected(ctx context.Context) {
	if err := w.knowsTheHub(ctx); err != nil {
		w.log.Error("this hub member was elected leader, but cannot start working as the leader", "term", w.Raft.CurrentTerm(), "error", err)
		return
	}
	if err := w.Queue.Answer(ctx, func() raft.Future { return w.Raft.Barrier(0) }); err != nil {
		w.log.Info("this hub member was elected leader, but lost the leadership before it could start working", "term", w.Raft.CurrentTerm(), "error", err)
		return
	}
	if w.Raft.State() != raft.Leader {
		return
	}
	w.Floor.Store(w.machine.Applied.Load())
	w.machine.Lessor.Promote(w.extend)
	w.publish(true)
	if w.machine.Incarnation.Load() == 0 {
		w.openFirstIncarnation(ctx)
	}
}

// knowsTheHub keeps members that were left behind, and come back together as a
// majority of what the hub was, from leading it for the moment until they hear so:
// in that moment they would grant roles that others have taken over. A leader
// begins only when it has reached, or failed to reach, every member since it
// started; one that has run for a while has, and waits for nothing.
func (w *LeaderWatch) knowsTheHub(ctx context.Context) error {
	var others []string
	for _, server := range w.Raft.GetConfiguration().Configuration().Servers {
		if string(server.ID) != w.Self {
			others = append(others, string(server.ID))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, GreetPatience)
	defer cancel()
	w.Intro.AwaitTried(ctx, others)
	return w.Intro.LeftBehind()
}

// openFirstIncarnation gives a new hub its identity. A failure is left to the
// next leader, which finds the incarnation still missing.
func (w *LeaderWatch) openFirstIncarnation(ctx context.Context) {
	op := commandset.StartIncarnation(&raftlogv1.StartIncarnation{Incarnation: 1, ClusterId: rand.Uint64() | 1, Reason: "bootstrap"})
	if _, err := w.Propose(ctx, op); err != nil {
		w.log.Warn("the leader cannot initialize the new hub's generation number", "error", err)
	}
}

func (w *LeaderWatch) Leading() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current.Leading && w.current.Term == w.Raft.CurrentTerm() && w.Raft.State() == raft.Leader
}

func (w *LeaderWatch) publish(leading bool) {
	id := LeaderOf(w.Raft)
	next := Leadership{Term: w.Raft.CurrentTerm(), Leader: string(id), Leading: leading}
	w.mu.Lock()
	defer w.mu.Unlock()
	if next == w.current {
		return
	}
	w.log.Info("leadership", "term", next.Term, "leader", next.Leader, "leading", next.Leading)
	if next.Leader != "" && w.last != "" && next.Leader != w.last {
		w.Replaced(w.last)
	}
	if next.Leader != "" {
		w.last = next.Leader
	}
	w.current = next
	close(w.changed)
	w.changed = make(chan struct{})
	for ch := range w.subscribers {
		offer(ch, next)
	}
}

// offer replaces what a slow subscriber has not read yet.
func offer(ch chan Leadership, l Leadership) {
	for {
		select {
		case ch <- l:
			return
		default:
		}
		select {
		case <-ch:
		default:
		}
	}
}

// Get returns the present leadership and a channel that is closed when it
// changes.
func (w *LeaderWatch) Get() (Leadership, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current, w.changed
}

// Subscribe returns a channel that holds the newest leadership not yet read. It
// is closed when ctx is done.
func (w *LeaderWatch) Subscribe(ctx context.Context) <-chan Leadership {
	ch := make(chan Leadership, 1)
	w.mu.Lock()
	ch <- w.current
	w.subscribers[ch] = struct{}{}
	w.mu.Unlock()
	context.AfterFunc(ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.subscribers, ch)
		close(ch)
	})
	return ch
}

// WaitLeader returns when some member is known to lead and, if that is this
// member, is ready to.
func (w *LeaderWatch) WaitLeader(ctx context.Context, self string) (Leadership, error) {
	for {
		l, changed := w.Get()
		if l.Leading || l.Leader != "" && l.Leader != self {
			return l, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return l, storeerr.ErrNoLeader
		}
	}
}

// LeaderOf is the leader that a member knows, or empty. A candidate knows none: one that was
// told to take over notes the sender of a last heartbeat, and hashicorp/raft keeps that name
// for as long as the candidate finds no majority.
func LeaderOf(r *raft.Raft) raft.ServerID {
	if _, id := r.LeaderWithID(); r.State() != raft.Candidate {
		return id
	}
	return ""
}
