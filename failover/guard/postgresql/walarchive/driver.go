// Package walarchive archives and restores PostgreSQL with pgBackRest. DESIGN.md describes the archive's layout and invariants.
package walarchive

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive/bucket"
)

type driver struct {
	place   archiver.Place
	started time.Time
	cleaned sync.Once
	// retained is the string of retainInputs for which the last Retain has succeeded.
	retained atomic.Value
	// slotChanges serializes changes of replication slots, because PostgreSQL refuses a slot that another session uses.
	slotChanges sync.Mutex
	// stores maps a storeKey to its *storeState.
	stores sync.Map
}

// New returns PostgreSQL's driver. It looks for pgbackrest in place.Programs, and then on the PATH.
func New(place archiver.Place) archiver.Driver { return &driver{place: place, started: time.Now()} }

func (d *driver) data(names ...string) string {
	return filepath.Join(d.place.Volume, "data", filepath.Join(names...))
}

type storeKey struct {
	endpoint, bucket, directory string
	asOf                        int64
}

type storeState struct {
	shipping, listing semaphore
	// unconfirmed belongs to the holder of shipping, and cache to the holder of listing.
	unconfirmed heartbeats
	cache       *cache
}

func (d *driver) state(store bucket.Bucket) *storeState {
	key := storeKey{store.Store.Endpoint, store.Store.Bucket, store.Directory(), store.AsOf.UnixMicro()}
	state, _ := d.stores.LoadOrStore(key, &storeState{shipping: make(semaphore, 1), listing: make(semaphore, 1), cache: newCache()})
	return state.(*storeState)
}

// semaphore is a lock for which a caller waits only until its context ends.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }
