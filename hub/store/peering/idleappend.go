package peering

import (
	"time"

	"github.com/hashicorp/raft"
)

// IdleAppends limits the empty appends of a leader whose followers are up to date. hashicorp/raft repeats one at every
// CommitTimeout, which must stay short because it also sends the entries that did not fit into the previous request.
// Its heartbeats use another connection, and are not affected. The zero value sends every append.
type IdleAppends struct {
	// Interval is the longest delay of an append that tells its follower nothing new. That append then finds a broken connection.
	Interval time.Duration
	// EntryAfter returns a channel that is closed when the leader's log has an entry after index.
	EntryAfter func(index uint64) <-chan struct{}
}

// isRedundant is true if a request repeats the last one, and the next news can only be a new entry.
func isRedundant(request, last *raft.AppendEntriesRequest) bool {
	return len(request.Entries) == 0 && request.LeaderCommitIndex >= request.PrevLogEntry &&
		lastEntryOf(request) == lastEntryOf(last) && request.LeaderCommitIndex == last.LeaderCommitIndex
}

// omit holds a redundant request, and with it Raft's timer, so an idle leader does not wake up. It returns the last request's
// future if a new entry has superseded this request, and nil if the request must be sent.
func (p *pipeline) omit(request *raft.AppendEntriesRequest) raft.AppendFuture {
	p.sending.Lock()
	last := p.last
	p.sending.Unlock()
	// A leadership transfer sends empty appends until Raft has the follower's last response, and blocks all writes meanwhile.
	idle := p.transport.Idle
	if idle.Interval == 0 || last == nil || p.unanswered.Load() > 0 || !isRedundant(request, last.Request()) {
		return nil
	}
	select {
	case <-idle.EntryAfter(request.PrevLogEntry):
		return last
	case <-time.After(idle.Interval):
	case <-p.closed:
	}
	return nil
}
