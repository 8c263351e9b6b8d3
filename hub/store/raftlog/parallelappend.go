package raftlog

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Early lets a leader send its entries to the others while it writes them to its own
// disk. hashicorp/raft writes first and sends then, so that a client waits for two
// syncs one after the other. Ongaro (section 10.2.1) has them side by side; the
// leader counts when its own is done.
//
// Raft counts a leader as soon as its log has taken the entries. So that it is right
// in that, what the others acknowledge is held back until the entries are on this
// disk too (ConfirmingTransport): as before, an entry is committed when a majority
// has synced it that includes the leader, and nobody hears of it sooner.
//
// A member that stops leading may have entries in memory only. It writes them before
// it acknowledges them to another leader; see RecentLog.GetLog.
type Early struct {
	// RaftState is nil until Raft has started.
	RaftState atomic.Pointer[RaftState]
	// first is the first entry that is not on disk; 0 if all are.
	first atomic.Uint64

	mu  sync.Mutex
	err error
	// written is closed when the present write has ended; nil if there is none.
	written chan struct{}
}

var errNotWaited = errors.New("the request was cancelled while this hub member was still writing its Raft log to disk")

// RaftState tells whether this member leads, and how many vote. Only raft's main goroutine, which
// also stores entries, changes whether it leads.
type RaftState struct {
	Leads  func() bool
	Voters func() int
}

func RaftStateOf(r *raft.Raft) *RaftState {
	return &RaftState{
		Leads: func() bool { return r.State() == raft.Leader },
		Voters: func() int {
			_, voters := VoterPlace("", r.GetConfiguration().Configuration().Servers)
			return voters
		},
	}
}

func (e *Early) leads() bool {
	s := e.RaftState.Load()
	return s != nil && s.Leads()
}

// May says whether entries may be stored early: not if this member is a majority by
// itself, for then nobody's acknowledgement can be held back, and not those that
// change who is.
func (e *Early) May(entries []*raft.Log) bool {
	if !e.leads() || e.RaftState.Load().Voters() < 2 {
		return false
	}
	return !slices.ContainsFunc(entries, func(entry *raft.Log) bool { return entry.Type == raft.LogConfiguration })
}

// store takes the entries that follow and returns while they are written. It waits
// for those before: meanwhile raft gathers what comes, so that syncs and messages
// are no more than without it. After an error it takes nothing more.
func (e *Early) store(entries []*raft.Log, write func([]*raft.Log) error) error {
	if err := e.Flush(); err != nil {
		return err
	}
	own := make([]*raft.Log, len(entries)) // raft's are a part of the clients' futures
	for i, entry := range entries {
		c := *entry
		own[i] = &c
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.written = make(chan struct{})
	e.first.Store(entries[0].Index)
	// Whoever closes the log waits for this with flush.
	go func() {
		err := write(own)
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.err = err; err == nil {
			e.first.Store(0)
		}
		close(e.written)
		e.written = nil
	}()
	return nil
}

// Await returns when the entry at index is on disk, or an error if it will not be, or
// stop is closed; nil is never.
func (e *Early) Await(index uint64, stop <-chan struct{}) error {
	for {
		if first := e.first.Load(); first == 0 || index < first {
			return nil
		}
		e.mu.Lock()
		written, err := e.written, e.err
		e.mu.Unlock()
		if err != nil {
			return err
		}
		if written == nil {
			continue // it has ended since
		}
		select {
		case <-written:
		case <-stop:
			return errNotWaited
		}
	}
}

// Flush returns when everything that was taken is on disk.
func (e *Early) Flush() error { return e.Await(^uint64(0), nil) }

// VoterPlace of self among the voters by name, and how many there are; -1 if it has no
// vote.
func VoterPlace(self raft.ServerID, servers []raft.Server) (place, voters int) {
	var names []raft.ServerID
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			names = append(names, s.ID)
		}
	}
	slices.SortFunc(names, cmp.Compare[raft.ServerID])
	return slices.Index(names, self), len(names)
}
