package raftlog

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestEntryAfterSignalsOnlyALaterEntry(t *testing.T) {
	closed := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
	log := NewRecentLog(nil, 0) // It keeps no entry in memory.
	log.remember([]*raft.Log{{Index: 7}})
	waiting := log.EntryAfter(7)
	if !closed(log.EntryAfter(6)) || closed(waiting) {
		t.Errorf("with entry 7, an entry after 6 is signaled: %t, and one after 7: %t", closed(log.EntryAfter(6)), closed(waiting))
	}
	log.remember([]*raft.Log{{Index: 8}})
	if !closed(waiting) || closed(log.EntryAfter(8)) {
		t.Errorf("with entry 8, an entry after 7 is signaled: %t, and one after 8: %t", closed(waiting), closed(log.EntryAfter(8)))
	}
}
