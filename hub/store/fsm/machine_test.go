package fsm

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/failpoint"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

func testMachine(t *testing.T, dir string) *Machine {
	t.Helper()
	return failingMachine(t, dir, nil)
}

func failingMachine(t *testing.T, dir string, fail failpoint.Failpoints) *Machine {
	t.Helper()
	m, err := Open(settings.Config{DataDir: dir, Fail: fail, Logger: slog.New(slog.DiscardHandler)}.WithDefaults(), NewMetrics())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func entry(t *testing.T, index uint64, op commandset.Op) *raft.Log {
	t.Helper()
	data, err := op.At(max(commandset.FirstLevel, op.Command.GetVersion()), 0)
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Term: 3, Data: data}
}

func put(value string) commandset.Op {
	return commandset.Put(&pb.PutRequest{Key: []byte("k"), Value: []byte(value)})
}

func TestUnknownCommandStopsTheMachine(t *testing.T) {
	m := testMachine(t, t.TempDir())
	defer func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}()
	data, err := proto.Marshal(&raftlogv1.Command{Version: commandset.CommandVersion + 1, Op: &raftlogv1.Command_Put{}})
	if err != nil {
		t.Fatal(err)
	}
	results := m.ApplyBatch([]*raft.Log{entry(t, 5, put("a")), {Index: 6, Term: 3, Data: data}, entry(t, 7, put("b"))})
	if r := results[0].(*Result); r.Err != nil {
		t.Fatalf("entry before: %v", r.Err)
	}
	for _, r := range results[1:] {
		if !errors.Is(r.(*Result).Err, storeerr.ErrHalted) {
			t.Fatalf("entry at or after the unknown one: %v", r.(*Result).Err)
		}
	}
	if err := <-m.HaltErr; !strings.Contains(err.Error(), "entry 6") || !strings.Contains(err.Error(), "install the tripod-hub") {
		t.Fatalf("the machine stops with %v", err)
	}
	if m.KV.Rev() != 2 || m.Index.ConsistentIndex() != 5 {
		t.Fatalf("revision %d, index %d after the unknown entry, want 2, 5", m.KV.Rev(), m.Index.ConsistentIndex())
	}
}

func TestAnEntryInWhichTheMachineStopsIsAppliedOnce(t *testing.T) {
	for _, point := range []failpoint.Point{failpoint.BeforeApply, failpoint.BeforeCompact, failpoint.AfterCompact, failpoint.AfterApply} {
		t.Run(string(point), func(t *testing.T) {
			var armed atomic.Bool
			dir := t.TempDir()
			m := failingMachine(t, dir, func(at failpoint.Point) error {
				if at == point && armed.Load() {
					return errors.New("the disk fails")
				}
				return nil
			})
			m.ApplyBatch([]*raft.Log{entry(t, 5, put("a")), entry(t, 6, put("b"))})
			armed.Store(true)
			rest := []*raft.Log{entry(t, 7, commandset.Compact(&pb.CompactionRequest{Revision: 3})), entry(t, 8, put("c"))}
			m.ApplyBatch(rest)
			if err := m.Close(); err != nil || !m.Halted.Load() {
				t.Fatalf("halted: %v, closed with %v", m.Halted.Load(), err)
			}
			m = testMachine(t, dir)
			m.ApplyBatch(rest)
			if m.KV.FirstRev() != 3 || m.KV.Rev() != 4 {
				t.Errorf("revision %d, compacted at %d after the next start, want 4 and 3", m.KV.Rev(), m.KV.FirstRev())
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestReplayedEntriesHaveNoEffect(t *testing.T) {
	dir := t.TempDir()
	m := testMachine(t, dir)
	batch := []*raft.Log{entry(t, 5, put("a")), entry(t, 6, put("b")), {Index: 7, Term: 3, Type: raft.LogConfiguration}}
	m.ApplyBatch(batch)
	for range 2 {
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		m = testMachine(t, dir)
		m.ApplyBatch(batch)
		if m.KV.Rev() != 3 || m.Applied.Load() != 7 {
			t.Fatalf("revision %d, applied %d after a replay, want 3, 7", m.KV.Rev(), m.Applied.Load())
		}
	}
	m.ApplyBatch([]*raft.Log{entry(t, 8, put("c"))})
	if m.KV.Rev() != 4 {
		t.Fatalf("revision %d after a new entry, want 4", m.KV.Rev())
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestFlushedEntriesAreInTheFileWithoutAReplay(t *testing.T) {
	m := testMachine(t, t.TempDir())
	defer m.Close()
	m.Apply(entry(t, 5, put("a")))
	if err := m.State().Flush(); err != nil {
		t.Fatal(err)
	}
	crashed := t.TempDir()
	if err := os.CopyFS(crashed, os.DirFS(filepath.Dir(m.Path))); err != nil {
		t.Fatal(err)
	}
	restarted := testMachine(t, crashed)
	defer restarted.Close()
	if kvs, _, err := restarted.State().Range(t.Context(), "k"); len(kvs) != 1 {
		t.Errorf("the file has the keys %v: %v", kvs, err)
	}
}
