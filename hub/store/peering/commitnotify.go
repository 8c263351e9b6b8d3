package peering

import "github.com/hashicorp/raft"

// entryID identifies a Raft log entry. Two logs that contain the same entryID are identical up to it.
type entryID struct{ index, term uint64 }

// lastEntryOf returns the entry up to which a follower's log matches the leader's after a successful request.
func lastEntryOf(request *raft.AppendEntriesRequest) entryID {
	if n := len(request.Entries); n > 0 {
		return entryID{request.Entries[n-1].Index, request.Entries[n-1].Term}
	}
	return entryID{request.PrevLogEntry, request.PrevLogTerm}
}

// NotifyCommit tells the followers that an entry is committed. Without it, hashicorp/raft sends the commit
// index only with the next entry or after its CommitTimeout. NotifyCommit does not wait for the network,
// and sends nothing on a follower.
func (t *ConfirmingTransport) NotifyCommit(index, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.committed = entryID{index, term}
	for p := range t.pipelines {
		p.wakeNotifier()
	}
}

func (t *ConfirmingTransport) lastCommitted() entryID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.committed
}

func (p *pipeline) wakeNotifier() {
	select {
	case p.notify <- struct{}{}:
	default:
	}
}

// runNotifier sends commit notifications until the pipeline is closed or broken.
func (p *pipeline) runNotifier() {
	for {
		select {
		case <-p.closed:
			return
		case <-p.notify:
			if p.sendCommit() != nil {
				return // Raft's next request fails too, and Raft then replaces the pipeline.
			}
		}
	}
}

func (p *pipeline) sendCommit() error {
	p.sending.Lock()
	defer p.sending.Unlock()
	if p.last == nil {
		return nil
	}
	request := commitNotification(p.last.Request(), p.transport.lastCommitted())
	if request == nil {
		return nil
	}
	_, err := p.sendLocked(request, &raft.AppendEntriesResponse{})
	return err
}

// commitNotification returns the empty request that Raft would send after its CommitTimeout, or nil if none is due.
//
// A notification is due only if the committed entry is the last one that was sent. Under load, the requests
// for later entries carry the commit index instead. The term is compared because a deposed leader may apply
// its successor's entry at an index at which it has sent a different one.
func commitNotification(last *raft.AppendEntriesRequest, committed entryID) *raft.AppendEntriesRequest {
	if lastEntryOf(last) != committed || last.LeaderCommitIndex >= committed.index {
		return nil
	}
	request := *last
	request.Entries = nil
	request.PrevLogEntry, request.PrevLogTerm, request.LeaderCommitIndex = committed.index, committed.term, committed.index
	return &request
}
