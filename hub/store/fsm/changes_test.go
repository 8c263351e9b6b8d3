package fsm

import (
	"testing"

	"github.com/hashicorp/raft"
)

// While a snapshot is installed, the revision is already the snapshot's and the backend is still the old one.
func TestAHistoryThatEndsEarlyIsIncomplete(t *testing.T) {
	m := testMachine(t, t.TempDir())
	defer m.Close()
	since := m.KV.Rev()
	m.ApplyBatch([]*raft.Log{entry(t, 5, put("a")), entry(t, 6, put("b"))})
	if events, revision, complete := m.State().Changes("k", since); !complete || revision != since+2 || len(events) != 2 || string(events[1].Kv.Value) != "b" {
		t.Errorf("the changes up to revision %d are %v, complete: %t", revision, events, complete)
	}
	if _, complete := readHistory(m.be, []byte("k"), since, since+3); complete {
		t.Error("the history counts as complete although its last revision is missing")
	}
	if _, complete := readHistory(m.be, []byte("k"), since-1, since+2); complete {
		t.Error("the history counts as complete although its first revision is missing")
	}
}

func TestACommitRepeatsNoChange(t *testing.T) {
	m := testMachine(t, t.TempDir())
	defer m.Close()
	for writes := 1; writes <= 2; writes++ {
		since := m.KV.Rev()
		for range writes {
			applyNext(t, m, put("a"))
		}
		for _, when := range []string{"before", "after"} {
			if events, _, complete := m.State().Changes("k", since); !complete || len(events) != writes {
				t.Errorf("%s the commit of %d writes, the changes are %v, complete: %t", when, writes, events, complete)
			}
			m.KV.Commit()
		}
	}
}
