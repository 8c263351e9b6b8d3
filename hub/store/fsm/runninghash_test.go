package fsm

import (
	"bytes"
	"io"
	"testing"

	"github.com/hashicorp/raft"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"tripod.dev/tripod/hub/store/commandset"
)

// raisedLog brings every level into force, and returns the next index.
func raisedLog(t *testing.T, to uint32) (entries []*raft.Log, next uint64) {
	t.Helper()
	next = 1
	for level := uint32(commandset.FirstLevel + 1); level <= to; level++ {
		entries = append(entries, at(t, next, level, 0, raiseTo(level)))
		next++
	}
	return entries, next
}

// TestTheChainTellsWhatWasApplied: members have the same trace exactly if they have
// applied the same commands to the same end, also after a restart and by a snapshot.
func TestTheChainTellsWhatWasApplied(t *testing.T) {
	begin, next := raisedLog(t, commandset.CommandVersion)
	entry := func(index uint64, op commandset.Op) *raft.Log {
		return at(t, next+index, commandset.CommandVersion, 0, op)
	}
	all := []*raft.Log{entry(0, put("1")), entry(1, commandset.Delete(&pb.DeleteRangeRequest{Key: []byte("none")})), entry(2, put("2")), entry(3, put("3"))}
	open := func(dir string) *Machine {
		m, err := machineOf(t, dir, commandset.CommandVersion)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { mustClose(t, m) })
		return m
	}
	newest := func(m *Machine) Trace {
		at, ok := m.Chain.Last()
		if !ok {
			t.Fatal("there is no chain")
		}
		return at
	}
	right := open(t.TempDir())
	right.ApplyBatch(begin)
	right.ApplyBatch(all)
	want := newest(right)
	if want.Index != next+3 || want.Revision != 4 {
		t.Fatalf("the newest trace is %+v", want)
	}
	tests := map[string]struct {
		play func() *Machine
		same bool
	}{
		"the same entries one by one": {func() *Machine {
			m := open(t.TempDir())
			for _, e := range append(begin, all...) {
				m.Apply(e)
			}
			return m
		}, true},
		"a restart after each entry, and the log again": {func() *Machine {
			dir := t.TempDir()
			for i := range all {
				m, err := machineOf(t, dir, commandset.CommandVersion)
				if err != nil {
					t.Fatal(err)
				}
				m.ApplyBatch(append(begin, all[:i+1]...))
				mustClose(t, m)
			}
			return open(dir)
		}, true},
		"a snapshot, and what follows it": {func() *Machine {
			source, m := open(t.TempDir()), open(t.TempDir())
			source.ApplyBatch(append(begin, all[:2]...))
			if err := m.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, source)))); err != nil {
				t.Fatal(err)
			}
			m.ApplyBatch(all[2:])
			return m
		}, true},
		"another value": {func() *Machine {
			m := open(t.TempDir())
			m.ApplyBatch(append(append(begin, entry(0, put("x"))), all[1:]...))
			return m
		}, false},
		"the same entries on another state": {func() *Machine {
			m := open(t.TempDir())
			m.ApplyBatch(begin)
			m.KV.Put([]byte("more"), []byte("1"), 0)
			m.ApplyBatch(all)
			return m
		}, false},
		"the last entry led elsewhere": {func() *Machine {
			m := open(t.TempDir())
			m.ApplyBatch(append(begin, all[:3]...))
			m.Full.Store(true)
			m.Apply(all[3])
			return m
		}, false},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			if got := newest(test.play()); (got == want) != test.same {
				t.Errorf("the trace is %+v, that of the others %+v", got, want)
			}
		})
	}
}

// TestTheChainBeginsWithItsLevel: a member of an older build has none, and is no
// difference to anybody.
func TestTheChainBeginsWithItsLevel(t *testing.T) {
	m, err := machineOf(t, t.TempDir(), commandset.CommandVersion)
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, m)
	older, next := raisedLog(t, commandset.LevelChain-1)
	m.ApplyBatch(append(older, at(t, next, commandset.LevelChain-1, 0, put("1"))))
	if last, ok := m.Chain.Last(); ok {
		t.Fatalf("there is %+v before the level", last)
	}
	m.Apply(at(t, next+1, commandset.LevelChain, 0, raiseTo(commandset.LevelChain)))
	if last, ok := m.Chain.Last(); !ok || last.Index != next+1 {
		t.Fatalf("the chain begins with %+v", last)
	}
}

// BenchmarkChain is what the chain adds to a command of 1 KiB that is applied.
func BenchmarkChain(b *testing.B) {
	var c chain
	c.begin(link{Index: 1, Sum: 1}, nil, 1)
	response := &pb.PutResponse{Header: &pb.ResponseHeader{Revision: 2}}
	entry := &raft.Log{Index: 1, Term: 1, Data: make([]byte, 1024)}
	for b.Loop() {
		entry.Index++
		c.next(entry)
		c.advance(func() {})
		c.led(response)
	}
}
