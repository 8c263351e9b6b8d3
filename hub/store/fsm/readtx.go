package fsm

import (
	"bytes"
	"math"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// concurrentTx is etcd's concurrent read transaction, made usable for ranges of revisions. mvcc itself reads only
// single revisions in such a transaction.
type concurrentTx struct{ backend.ReadTx }

func newConcurrentTx(be backend.Backend) concurrentTx { return concurrentTx{be.ConcurrentReadTx()} }

// revisionKey is the key of the first change of a revision.
func revisionKey(revision int64) []byte {
	return mvcc.RevToBytes(mvcc.Revision{Main: revision}, mvcc.NewRevBytes())
}

// UnsafeRange implements backend.ReadTx. Between a commit and the next write, etcd's version still has the committed
// write buffer, and returns its entries a second time after those of the file.
func (tx concurrentTx) UnsafeRange(bucket backend.Bucket, key, end []byte, limit int64) (keys, values [][]byte) {
	keys, values = tx.ReadTx.UnsafeRange(bucket, key, end, limit)
	for i := 1; i < len(keys); i++ {
		if bytes.Compare(keys[i], keys[i-1]) <= 0 {
			return keys[:i], values[:i]
		}
	}
	return keys, values
}

// UnsafeForEach implements backend.ReadTx. etcd's version holds a mutex that all read transactions share, and
// UnsafeRange does not. The range copies no key or value, so it needs less memory than mvcc's index of the revisions.
func (tx concurrentTx) UnsafeForEach(bucket backend.Bucket, visit func(key, value []byte) error) error {
	if bucket.ID() != schema.Key.ID() {
		return tx.ReadTx.UnsafeForEach(bucket, visit)
	}
	keys, values := tx.UnsafeRange(bucket, revisionKey(0), revisionKey(math.MaxInt64), 0)
	for i, key := range keys {
		readAhead(values[i])
		if err := visit(key, values[i]); err != nil {
			return err
		}
	}
	return nil
}
