// Package archiver is the sidecar that archives a guarded database continuously, and the restore from such an archive.
// It schedules the work for each store independently, and a Driver does what is specific to the database.
//
// The sidecar shares the replica's volume with the guard, but neither of them waits for the other. Only the sidecar has
// the credentials of the stores.
package archiver

import (
	"context"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// Place says where a Driver finds the database, and where it may write.
type Place struct {
	// Volume is the guard's --volume. The directory "archiver" in it belongs to the sidecar.
	Volume string
	// Secrets is the guard's --secrets, and Port its --port.
	Secrets string
	Port    int
	// Programs is the directory of the database's programs in this container. It may be empty.
	Programs string
	// Scratch is a private directory that the database's container does not mount. Files with credentials belong here.
	Scratch string
}

// Driver archives and restores one kind of database. Its methods are called concurrently for different stores. For one
// store, Ship runs concurrently with Backup or Expire, and with List. Every method returns soon after its context ends,
// and the process may be killed at any moment.
type Driver interface {
	Archiver
	Restorer
}

// Archiver runs in the sidecar of every replica.
type Archiver interface {
	// Retain makes the replica retain its log for exactly the stores of config, and enforces the budget. It is called
	// every few seconds and before the first Ship, and never contacts a store.
	Retain(ctx context.Context, config archive.Config) error
	// Ship is called a few times in each config.MaxLag. On the primary, it uploads all log that the store lacks, including
	// what an earlier primary did not archive, and makes the present moment restorable even if the database is idle. On a
	// standby, it releases the log that the store has. The Shipment is valid even with an error.
	Ship(ctx context.Context, config archive.Config, store bucket.Bucket) (archive.Shipment, error)
	// Backup takes a base backup. It is called only after Ship has reported a primary.
	Backup(ctx context.Context, config archive.Config, store bucket.Bucket) error
	// Expire deletes these base backups, and the log that only they need. It is called only on the primary.
	Expire(ctx context.Context, store bucket.Bucket, backups []string) error
}

// Restorer needs no running replica, and honors the store's AsOf.
type Restorer interface {
	// List computes the catalog from the store. It is called twice a minute, so it caches what cannot change.
	List(ctx context.Context, store bucket.Bucket) (archive.Catalog, error)
	// Transactions calls visit for the commits of a period, in their order.
	Transactions(ctx context.Context, store bucket.Bucket, from, to time.Time, visit func(archive.Transaction)) error
	// Fetch downloads a base backup and the log up to the target into the volume, which it requires to be empty or to
	// hold an interrupted Fetch. It runs in a container like the sidecar, and succeeds at once if it has completed before.
	Fetch(ctx context.Context, store bucket.Bucket, target archive.Target, report func(archive.Progress)) error
	// Recover runs in the database's image, without access to the store. It replays what Fetch has downloaded, fails
	// unless it reaches the target, and calls ready with the time of the last commit. It then serves clients on the
	// place's port until ctx ends, and does only that when it is called again. The database neither replicates nor
	// archives, and starts no scheduler, subscription or other background job.
	Recover(ctx context.Context, at guard.Place, report func(archive.Progress), ready func(lastCommit time.Time)) error
	// BeginHistory prepares a recovered database that has stopped to replace production. Afterwards a guard can start its
	// data directory as a primary, which shares no history with the original. Recover can still serve it.
	BeginHistory(ctx context.Context, at guard.Place) error
}
