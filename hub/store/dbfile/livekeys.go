package dbfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// LiveKeys lists the keys below a prefix, without it, at the last revision of a database that
// nobody has open.
func LiveKeys(path, prefix string) ([]string, error) {
	db, err := bolt.Open(path, 0o400, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return nil, fmt.Errorf("cannot read the database %s: %w", path, err)
	}
	defer func() { _ = db.Close() }() // only read
	live := map[string]bool{}
	err = db.View(func(tx *bolt.Tx) error {
		revisions := tx.Bucket(schema.Key.Name())
		if revisions == nil {
			return nil
		}
		return revisions.ForEach(func(revision, value []byte) error {
			var kv mvccpb.KeyValue
			err := kv.Unmarshal(value)
			if name, below := strings.CutPrefix(string(kv.Key), prefix); below && mvcc.IsTombstone(revision) {
				delete(live, name)
			} else if below {
				live[name] = true
			}
			return err
		})
	})
	return slices.Sorted(maps.Keys(live)), err
}
