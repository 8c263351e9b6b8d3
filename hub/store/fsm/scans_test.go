package fsm

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"tripod.dev/tripod/hub/store/commandset"
)

// slowDisk stalls the first scan of revisions after it is armed, with the locks that the scan holds.
type slowDisk struct {
	backend.Backend
	armed            atomic.Bool
	stalled, resumed chan struct{}
}

func (d *slowDisk) read(bucket backend.Bucket) {
	if bucket.ID() == schema.Key.ID() && d.armed.CompareAndSwap(true, false) {
		close(d.stalled)
		<-d.resumed
	}
}

func (d *slowDisk) ReadTx() backend.ReadTx { return slowReadTx{d.Backend.ReadTx(), d} }

func (d *slowDisk) ConcurrentReadTx() backend.ReadTx {
	return slowReadTx{d.Backend.ConcurrentReadTx(), d}
}

func (d *slowDisk) BatchTx() backend.BatchTx { return slowBatchTx{d.Backend.BatchTx(), d} }

type slowReadTx struct {
	backend.ReadTx
	disk *slowDisk
}

func (tx slowReadTx) UnsafeRange(bucket backend.Bucket, key, end []byte, limit int64) (keys, values [][]byte) {
	tx.disk.read(bucket)
	return tx.ReadTx.UnsafeRange(bucket, key, end, limit)
}

func (tx slowReadTx) UnsafeForEach(bucket backend.Bucket, visit func(key, value []byte) error) error {
	return tx.ReadTx.UnsafeForEach(bucket, func(key, value []byte) error {
		tx.disk.read(bucket)
		return visit(key, value)
	})
}

type slowBatchTx struct {
	backend.BatchTx
	disk *slowDisk
}

func (tx slowBatchTx) UnsafeRange(bucket backend.Bucket, key, end []byte, limit int64) (keys, values [][]byte) {
	tx.disk.read(bucket)
	return tx.BatchTx.UnsafeRange(bucket, key, end, limit)
}

// applyNext applies a command as the machine's next entry.
func applyNext(t *testing.T, m *Machine, op commandset.Op) *Result {
	t.Helper()
	result := m.ApplyBatch([]*raft.Log{entry(t, m.Applied.Load()+1, op)})[0].(*Result)
	if result.Err != nil {
		t.Error(result.Err)
	}
	return result
}

// onSlowDisk returns a machine with some history, and its armed disk.
func onSlowDisk(t *testing.T) (*Machine, *slowDisk) {
	t.Helper()
	m := testMachine(t, t.TempDir())
	t.Cleanup(func() { _ = m.Close() })
	for i := range 10 {
		applyNext(t, m, put(fmt.Sprint(i)))
	}
	m.KV.Commit()
	disk := &slowDisk{Backend: m.be, stalled: make(chan struct{}), resumed: make(chan struct{})}
	if err := m.KV.Restore(m.scans.wrap(disk)); err != nil {
		t.Fatal(err)
	}
	disk.armed.Store(true)
	return m, disk
}

// writeWhileStalled waits for a scan to stall, and fails the test unless a conditional write, more operations
// and a commit complete before the scan continues.
func writeWhileStalled(t *testing.T, m *Machine, disk *slowDisk, more ...commandset.Op) {
	t.Helper()
	<-disk.stalled
	written := make(chan struct{})
	go func() {
		defer close(written)
		applyNext(t, m, commandset.Txn(&pb.TxnRequest{
			Compare: []*pb.Compare{{Key: []byte("k"), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte("9")}}},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("k"), Value: []byte("new")}}}},
		}))
		for _, op := range more {
			applyNext(t, m, op)
		}
		m.KV.Commit()
	}()
	select {
	case <-written:
	case <-time.After(30 * time.Second):
		t.Error("a write waits for the scan")
	}
	close(disk.resumed)
	<-written
}

func TestAHashBlocksNoWriteAndIgnoresALaterCompaction(t *testing.T) {
	m, disk := onSlowDisk(t)
	disk.armed.Store(false)
	want, _, err := m.KV.HashStorage().HashByRev(0)
	if err != nil {
		t.Fatal(err)
	}
	disk.armed.Store(true)
	var hashing sync.WaitGroup
	hashing.Go(func() {
		if got, _, err := m.Hashes().HashByRev(0); err != nil || got != want {
			t.Errorf("the hash is %+v (%v), want %+v", got, err, want)
		}
	})
	writeWhileStalled(t, m, disk, commandset.Compact(&pb.CompactionRequest{Revision: want.Revision + 1}))
	hashing.Wait()
}

func TestACompactionBlocksNoWriteWhileItReadsTheDisk(t *testing.T) {
	m, disk := onSlowDisk(t)
	result := applyNext(t, m, commandset.Compact(&pb.CompactionRequest{Revision: m.KV.Rev()}))
	writeWhileStalled(t, m, disk)
	if err := m.Compacted(t.Context(), result); err != nil {
		t.Fatal(err)
	}
	tx := m.be.ReadTx()
	tx.RLock()
	defer tx.RUnlock()
	if keys, _ := tx.UnsafeRange(schema.Key, []byte{0}, []byte{0xff}, 0); len(keys) != 2 {
		t.Errorf("%d revisions remain, want the compacted one and the new one", len(keys))
	}
}

func TestAWatchThatCatchesUpDuringAHashGetsEachEventOnce(t *testing.T) {
	m := testMachine(t, t.TempDir())
	defer m.Close()
	m.scans.hashes.Add(1)
	applyNext(t, m, put("a"))
	applyNext(t, m, put("b"))
	first := m.KV.Rev() - 1
	m.KV.Commit()
	stream := m.KV.NewWatchStream()
	defer stream.Close()
	if _, err := stream.Watch(0, []byte("k"), nil, first); err != nil {
		t.Fatal(err)
	}
	if events := (<-stream.Chan()).Events; len(events) != 2 {
		t.Errorf("the watch got %v, want two events", events)
	}
}

// Older members compute the hash with etcd's own code, and a member whose hash differs discards its data.
func TestTheHashEqualsThatOfEtcd(t *testing.T) {
	m := testMachine(t, t.TempDir())
	defer m.Close()
	random := rand.New(rand.NewPCG(1, 1))
	for step := range 500 {
		key := fmt.Appendf(nil, "k%d", random.IntN(8))
		switch n := random.IntN(20); {
		case n == 0 && m.KV.Rev() > m.KV.FirstRev():
			if err := m.Compacted(t.Context(), applyNext(t, m, commandset.Compact(&pb.CompactionRequest{Revision: m.KV.Rev()}))); err != nil {
				t.Fatal(err)
			}
		case n == 1:
			m.KV.Commit()
		case n < 7:
			applyNext(t, m, commandset.Delete(&pb.DeleteRangeRequest{Key: key}))
		default:
			applyNext(t, m, commandset.Put(&pb.PutRequest{Key: key, Value: fmt.Append(nil, step)}))
		}
		oldest := max(m.KV.FirstRev(), 1)
		revision := oldest + random.Int64N(m.KV.Rev()-oldest+1)
		want, _, wantErr := m.KV.HashStorage().HashByRev(revision)
		if got, _, err := m.Hashes().HashByRev(revision); err != nil || wantErr != nil || got != want {
			t.Fatalf("step %d: the hash is %+v (%v), and etcd's is %+v (%v)", step, got, err, want, wantErr)
		}
	}
}
