package fsm

import (
	"os"
	"runtime"
	"sync/atomic"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// scans keeps mvcc's two scans of all revisions, the hash and the compaction, from blocking writes.
//
// mvcc reads for both, from the disk if necessary, while it holds a lock that every write needs. All members scan at
// the same time, and writes renew the clusters' leases, so a long scan would let the leases expire.
type scans struct {
	// hashes counts the hashes that are being computed.
	hashes atomic.Int32
}

// wrap returns the backend that mvcc must use instead of be.
func (s *scans) wrap(be backend.Backend) backend.Backend {
	return &scannedBackend{Backend: be, scans: s, batch: &prefetchingBatchTx{BatchTx: be.BatchTx(), backend: be}}
}

// Hashes returns etcd's hashes of the key-value state. Entries are applied while a hash is computed.
func (s *Machine) Hashes() mvcc.HashStorage {
	return concurrentHashes{HashStorage: s.KV.HashStorage(), scans: &s.scans}
}

type concurrentHashes struct {
	mvcc.HashStorage
	scans *scans
}

// HashByRev implements mvcc.HashStorage.
func (h concurrentHashes) HashByRev(revision int64) (mvcc.KeyValueHash, int64, error) {
	h.scans.hashes.Add(1)
	defer h.scans.hashes.Add(-1)
	return h.HashStorage.HashByRev(revision)
}

type scannedBackend struct {
	backend.Backend
	scans *scans
	batch *prefetchingBatchTx
}

// ReadTx implements backend.Backend. It cannot tell a hash from mvcc's other readers, so during a hash each of them
// gets a concurrent transaction. They read the same data, at the cost of a copy of the write buffer.
func (b *scannedBackend) ReadTx() backend.ReadTx {
	if b.scans.hashes.Load() > 0 {
		return newConcurrentTx(b.Backend)
	}
	return b.Backend.ReadTx()
}

// BatchTx implements backend.Backend.
func (b *scannedBackend) BatchTx() backend.BatchTx { return b.batch }

type prefetchingBatchTx struct {
	backend.BatchTx
	backend backend.Backend
}

// UnsafeRange implements backend.BatchTx. Only a compaction reads a range of revisions in a write transaction, as the
// first operation of each batch. The lock can therefore be released while the batch is read from the disk.
func (tx *prefetchingBatchTx) UnsafeRange(bucket backend.Bucket, key, end []byte, limit int64) (keys, values [][]byte) {
	if bucket.ID() == schema.Key.ID() && end != nil {
		tx.Unlock()
		prefetch(tx.backend, key, end, limit)
		tx.LockOutsideApply()
	}
	return tx.BatchTx.UnsafeRange(bucket, key, end, limit)
}

// prefetch brings a range of revisions into the page cache by reading every page.
func prefetch(be backend.Backend, key, end []byte, limit int64) {
	tx := newConcurrentTx(be)
	tx.RLock()
	defer tx.RUnlock()
	_, values := tx.UnsafeRange(schema.Key, key, end, limit)
	var sum byte
	for _, value := range values {
		readAhead(value)
		for i := len(value) - 1; i >= 0; i -= os.Getpagesize() {
			sum += value[i]
		}
	}
	runtime.KeepAlive(sum)
}
