package peering

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// ConfirmingTransport notes when each append that a follower acknowledged was
// sent. raft.VerifyLeader counts an acknowledgement by when it arrives; one that
// was under way while this process stood still would confirm a leader that has
// been replaced since. See DESIGN.md, "Linearizable reads".
type ConfirmingTransport struct {
	*raft.NetworkTransport
	// stored returns when an entry is on this member's disk, or with an error: see
	// early. No acknowledgement of entries is handed on before.
	stored func(index uint64, stop <-chan struct{}) error
	// Heard notes what a follower acknowledged, for the day on which it has forgotten it.
	Heard func(name string, term, index uint64)
	Idle  IdleAppends

	mu   sync.Mutex
	acks map[raft.ServerID]ack
	// back is closed when a heartbeat reaches a member that could not be reached.
	back map[raft.ServerID]chan struct{}
	// ended is closed when this member stops leading.
	ended chan struct{}
	// pipelines are open.
	pipelines map[*pipeline]struct{}
	down      bool
	// committed is the newest entry that this member knows to be committed.
	committed entryID
}

// pipeline is one of Raft's. Raft itself does not close it while it waits to send:
// when it no longer takes the answers, because it stops leading, and as many are
// under way as may be, it would wait for ever, and its Shutdown with it.
type pipeline struct {
	raft.AppendPipeline
	transport *ConfirmingTransport
	to        raft.ServerID
	answers   chan raft.AppendFuture
	closed    chan struct{}
	once      sync.Once
	workers   sync.WaitGroup
	// unanswered counts the requests whose responses Raft has not received.
	unanswered atomic.Int64
	// notify wakes the goroutine that sends commit notifications.
	notify chan struct{}

	// sending serializes Raft's requests and the commit notifications, and guards the fields below.
	sending sync.Mutex
	// last is the newest append that was sent.
	last raft.AppendFuture
}

// AppendEntries implements raft.AppendPipeline; Raft calls it from one goroutine.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if last := p.omit(args); last != nil {
		return last, nil
	}
	defer p.wakeNotifier() // The entries may have been committed since Raft built the request.
	p.sending.Lock()
	defer p.sending.Unlock()
	return p.sendLocked(args, resp)
}

func (p *pipeline) sendLocked(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.unanswered.Add(1)
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	p.last = future
	return future, err
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// handOn hands answers on when what they acknowledge is stored here too.
func (p *pipeline) handOn() {
	for {
		select {
		case <-p.closed:
			return
		case answer := <-p.AppendPipeline.Consumer():
			p.transport.acknowledged(p.to, answer.Request(), answer.Response())
			if p.transport.awaitStored(answer.Request(), p.closed) != nil {
				return // this member stops, or the pipeline is closed
			}
			select {
			case p.answers <- answer:
				p.unanswered.Add(-1)
			case <-p.closed:
				return
			}
			if !answer.Response().Success {
				// Raft reads no responses after a failure, so a sender would block forever on the full pipeline.
				_ = p.AppendPipeline.Close()
				return
			}
		}
	}
}

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.transport.mu.Lock()
	delete(p.transport.pipelines, p)
	p.transport.mu.Unlock()
	p.once.Do(func() { close(p.closed) })
	defer p.workers.Wait() // Closing the connection releases a blocked notifier.
	return p.AppendPipeline.Close()
}

// awaitStored returns when the entries of an append are on this member's disk.
func (t *ConfirmingTransport) awaitStored(args *raft.AppendEntriesRequest, stop <-chan struct{}) error {
	if len(args.Entries) == 0 {
		return nil
	}
	return t.stored(args.Entries[len(args.Entries)-1].Index, stop)
}

// AppendEntriesPipeline implements raft.Transport.
func (t *ConfirmingTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, transport: t, to: id, answers: make(chan raft.AppendFuture), closed: make(chan struct{}), notify: make(chan struct{}, 1)}
	t.mu.Lock()
	down := t.down
	if !down {
		t.pipelines[p] = struct{}{}
		p.workers.Go(p.handOn)
		p.workers.Go(p.runNotifier)
	}
	t.mu.Unlock()
	if down {
		_ = inner.Close()
		return nil, raft.ErrTransportShutdown
	}
	return p, nil
}

type ack struct {
	term uint64
	sent time.Time
}

func NewConfirmingTransport(t *raft.NetworkTransport, stored func(uint64, <-chan struct{}) error) *ConfirmingTransport {
	return &ConfirmingTransport{
		NetworkTransport: t, stored: stored, acks: map[raft.ServerID]ack{},
		Heard: func(string, uint64, uint64) {},
		back:  map[raft.ServerID]chan struct{}{}, ended: make(chan struct{}), pipelines: map[*pipeline]struct{}{},
	}
}

// AppendEntries implements raft.Transport. Raft waits up to 10 s between two
// attempts to replicate to a member that was away for long, while its heartbeats
// go on; so replication waits here instead until a heartbeat gets through.
func (t *ConfirmingTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	err := t.send(id, target, args, resp)
	if err == nil || isHeartbeat(args) {
		return err
	}
	if !t.awaitBack(id) {
		return err
	}
	return t.send(id, target, args, resp)
}

func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

func (t *ConfirmingTransport) send(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	if err := t.NetworkTransport.AppendEntries(id, target, args, resp); err != nil {
		return err
	}
	t.acknowledged(id, args, resp)
	ended := t.note(id, args, resp, sent)
	return t.awaitStored(args, ended)
}

// acknowledged notes how far a follower holds this member's log.
func (t *ConfirmingTransport) acknowledged(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if !resp.Success || resp.Term != args.Term {
		return
	}
	t.Heard(string(id), args.Term, lastEntryOf(args).index)
}

// note takes an answer into account, and returns what is closed when this member
// stops leading.
func (t *ConfirmingTransport) note(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
	sent time.Time) (ended <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ch, ok := t.back[id]; ok {
		close(ch)
		delete(t.back, id)
	}
	if resp.Success && resp.Term == args.Term {
		if last := t.acks[id]; args.Term > last.term || args.Term == last.term && sent.After(last.sent) {
			t.acks[id] = ack{term: args.Term, sent: sent}
		}
	}
	return t.ended
}

// awaitBack returns true when id is reached again, false when there is no more
// reason to wait.
func (t *ConfirmingTransport) awaitBack(id raft.ServerID) bool {
	t.mu.Lock()
	back, ok := t.back[id]
	if !ok {
		back = make(chan struct{})
		t.back[id] = back
	}
	ended := t.ended
	t.mu.Unlock()
	select {
	case <-back:
		return true
	case <-ended:
		return false
	}
}

// EndWaits lets go of replication that waits: for members to come back, or for its
// pipeline.
func (t *ConfirmingTransport) EndWaits() { t.end(false) }

// Shut is EndWaits for good.
func (t *ConfirmingTransport) Shut() { t.end(true) }

func (t *ConfirmingTransport) end(down bool) {
	t.mu.Lock()
	if t.down {
		t.mu.Unlock()
		return
	}
	t.down = down
	close(t.ended)
	if !down {
		t.ended = make(chan struct{})
	}
	open := slices.Collect(maps.Keys(t.pipelines))
	t.mu.Unlock()
	for _, p := range open {
		_ = p.Close()
	}
}

// Close implements raft.WithClose; it also closes the connections to others.
func (t *ConfirmingTransport) Close() error {
	t.CloseStreams()
	return t.NetworkTransport.Close()
}

// Confirmed says whether a majority of voters, self included, acknowledged term
// in answer to something that was sent after since.
func (t *ConfirmingTransport) Confirmed(self raft.ServerID, servers []raft.Server, term uint64, since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Majority(servers, func(id raft.ServerID) bool {
		a := t.acks[id]
		return id == self || a.term == term && a.sent.After(since)
	})
}

// Majority says whether more than half of the voters do.
func Majority(servers []raft.Server, does func(raft.ServerID) bool) bool {
	voters, votes := 0, 0
	for _, server := range servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if does(server.ID) {
			votes++
		}
	}
	return votes > voters/2
}
