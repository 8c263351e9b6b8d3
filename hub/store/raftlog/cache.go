package raftlog

import (
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
	"go.etcd.io/etcd/pkg/v3/wait"
)

// RecentBytes is how much of the log's end is kept in memory, for replication and
// for the confirmation of reads; entryBytes is what an entry takes beside its data.
const (
	RecentBytes = 4 << 20
	entryBytes  = 128
)

// RecentLog keeps the newest entries of the log in memory. raft.LogCache would keep
// what raft hands it, on the leader a part of the future whose answer the client
// waited for, and so every answer as long as its entry; and it counts entries, of
// which one may have a megabyte. Here copies are kept, up to a number of bytes.
//
// What is not on disk yet (parallelappend.go) is always kept.
type RecentLog struct {
	*GuardedLog
	limit int
	Early Early
	// stored is triggered with the index of the newest entry.
	stored wait.WaitTime

	mu      sync.RWMutex
	Entries []raft.Log // the end of the log, ascending and without gaps
	Bytes   int
}

func NewRecentLog(log *GuardedLog, limit int) *RecentLog {
	return &RecentLog{GuardedLog: log, limit: limit, stored: wait.NewTimeList()}
}

// GetLog implements raft.LogStore. Only a leader gets what is not on disk yet: what
// a follower finds in its log it acknowledges.
func (r *RecentLog) GetLog(index uint64, into *raft.Log) error {
	if !r.Early.leads() {
		if err := r.Early.Await(index, nil); err != nil {
			return err
		}
	}
	r.mu.RLock()
	if n := uint64(len(r.Entries)); n > 0 && index >= r.Entries[0].Index && index-r.Entries[0].Index < n {
		*into = r.Entries[index-r.Entries[0].Index]
		r.mu.RUnlock()
		return nil
	}
	r.mu.RUnlock()
	return r.GuardedLog.GetLog(index, into)
}

// StoreLog implements raft.LogStore.
func (r *RecentLog) StoreLog(entry *raft.Log) error { return r.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore: the entries are on disk when it returns, or,
// while this member leads others, will be before anybody is counted who has them;
// see early.
func (r *RecentLog) StoreLogs(entries []*raft.Log) error {
	if err := r.GuardedLog.admit(entries); err != nil {
		return err
	}
	if err := r.store(entries); err != nil {
		return err
	}
	r.remember(entries)
	return nil
}

func (r *RecentLog) store(entries []*raft.Log) error {
	if r.Early.May(entries) {
		return r.Early.store(entries, r.GuardedLog.write)
	}
	if err := r.Early.Flush(); err != nil {
		return err
	}
	return r.GuardedLog.write(entries)
}

func (r *RecentLog) remember(entries []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range entries {
		if n := len(r.Entries); n > 0 && r.Entries[n-1].Index+1 != e.Index {
			r.Entries, r.Bytes = nil, 0
		}
		r.Entries = append(r.Entries, *e)
		r.Bytes += size(e)
	}
	if n := len(entries); n > 0 {
		r.stored.Trigger(entries[n-1].Index)
	}
	r.forget(func() bool { return r.Bytes > r.limit })
}

// EntryAfter returns a channel that is closed when an entry after index has been stored.
func (r *RecentLog) EntryAfter(index uint64) <-chan struct{} { return r.stored.Wait(index + 1) }

// forget drops entries from the beginning as long as it is due, and none that is not
// on disk.
func (r *RecentLog) forget(due func() bool) {
	first, waiting := 0, r.Early.first.Load()
	for ; first < len(r.Entries) && due() && (waiting == 0 || r.Entries[first].Index < waiting); first++ {
		r.Bytes -= size(&r.Entries[first])
		r.Entries[first] = raft.Log{}
	}
	if r.Entries = r.Entries[first:]; len(r.Entries) == 0 {
		r.Entries = nil
	}
}

// DeleteRange implements raft.LogStore. A deleted end is rare and a deleted
// beginning is mostly not in memory: nothing is worth keeping.
func (r *RecentLog) DeleteRange(from, to uint64) error {
	if err := r.Early.Await(to, nil); err != nil {
		return err
	}
	r.mu.Lock()
	r.forget(func() bool { return true })
	r.mu.Unlock()
	if err := r.GuardedLog.DeleteRange(from, to); err != nil {
		return fmt.Errorf("cannot delete entries %d to %d of the Raft log: %w", from, to, err)
	}
	return nil
}

func size(e *raft.Log) int { return len(e.Data) + len(e.Extensions) + entryBytes }
