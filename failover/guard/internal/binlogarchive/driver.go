package binlogarchive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
)

// queryTimeout limits a login and a query together. It also bounds the error of a snapshot's time.
const queryTimeout = 3 * time.Second

// Driver implements archiver.Driver.
type Driver struct {
	dialect   Dialect
	place     archiver.Place
	positions positions
	// backupSlot admits one backup to the server at a time, and queuedBackups counts those that wait for it.
	backupSlot    *semaphore.Weighted
	queuedBackups atomic.Int32

	// observing protects last, and is held only for calls to the local server and reads of its files.
	observing *semaphore.Weighted
	last      snapshot

	mu     sync.Mutex
	stores map[string]*storeState
}

// New contacts neither the server nor a store.
func New(dialect Dialect, place archiver.Place) *Driver {
	return &Driver{dialect: dialect, place: place, backupSlot: semaphore.NewWeighted(1), observing: semaphore.NewWeighted(1), stores: map[string]*storeState{},
		positions: positions{file: filepath.Join(place.Volume, "archiver", "binlog-positions.json")}}
}

func (d *Driver) data() string { return filepath.Join(d.place.Volume, "data") }

// storeState is what the driver caches about one store. Ship and List have separate caches, so that neither waits for the other.
type storeState struct {
	identity storeIdentity

	shipping  *semaphore.Weighted
	shipIndex *index
	cursor    cursor
	through   time.Time

	listing   *semaphore.Weighted
	listIndex *index

	backingUp atomic.Bool
}

type storeIdentity struct {
	store archive.Store
	id    archive.ID
	key   archive.Key
	asOf  time.Time
}

func (d *Driver) state(store bucket.Bucket) *storeState {
	d.mu.Lock()
	defer d.mu.Unlock()
	identity := storeIdentity{store.Store, store.ID, store.Key, store.AsOf}
	if known := d.stores[store.Store.Name]; known == nil || known.identity != identity {
		d.stores[store.Store.Name] = &storeState{identity: identity, shipping: semaphore.NewWeighted(1), listing: semaphore.NewWeighted(1),
			shipIndex: newIndex(d.dialect.Format, store), listIndex: newIndex(d.dialect.Format, store)}
	}
	return d.stores[store.Store.Name]
}

// term names the time in which one replica was the primary.
type term struct {
	incarnation uint64
	epoch       int64
}

func (t term) compare(other term) int {
	return cmp.Or(cmp.Compare(t.incarnation, other.incarnation), cmp.Compare(t.epoch, other.epoch))
}

// snapshot is what a primary had committed at one moment.
type snapshot struct {
	term term
	at   time.Time
	tail tail
	// history has every committed transaction, including those that no binlog file mentions.
	history gtidset.Set
	files   []binlogFile
	samples samples
}

var errNotPrimary = errors.New("the replica is not a running primary")

// heldTerm reads the guard's state, because an administrator can make a standby writable.
func (d *Driver) heldTerm() (term, error) {
	var state guard.Memory
	if err := volume.Peek(d.place.Volume, &state); err != nil {
		return term{}, err
	}
	if !state.Formed || state.Standby || state.Fenced || state.Held == 0 {
		return term{}, errNotPrimary
	}
	return term{state.Incarnation, state.Held}, nil
}

// connect logs in as the guard does. The session writes no binlog. An open session would delay MySQL's shutdown, so callers close it soon.
func (d *Driver) connect(ctx context.Context) (db *server.Client, login server.Login, err error) {
	for _, login = range mysqlfamily.SidecarLogins(d.place.Volume, d.dialect.Product) {
		if db, _, err = server.Connect(ctx, login, []string{login.Password}); server.ErrorNumber(err) == 0 {
			break
		}
	}
	if err != nil {
		return nil, login, fmt.Errorf("cannot log in to %s at %s: %w", d.dialect.Product, login.Address, err)
	}
	return db, login, nil
}

func (d *Driver) askCommitted(ctx context.Context) (committed Committed, at time.Time, _ error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	db, _, err := d.connect(ctx)
	if err != nil {
		return committed, at, err
	}
	defer db.Close()
	if committed, err = d.dialect.Committed(ctx, db); err != nil {
		return committed, at, fmt.Errorf("cannot read the binlog position: %w", err)
	}
	at = time.Now().Truncate(time.Microsecond)
	// The guard ends a writable server before another replica is promoted, so no other primary has committed anything by that time.
	writable, err := db.Writable(ctx)
	if err == nil && !writable {
		err = errNotPrimary
	}
	return committed, at, err
}

// observe returns errNotPrimary on a standby, and does not log in there.
func (d *Driver) observe(ctx context.Context) (now snapshot, err error) {
	if err := d.observing.Acquire(ctx, 1); err != nil {
		return now, err
	}
	defer d.observing.Release(1)
	if now.term, err = d.heldTerm(); err != nil {
		return now, err
	}
	committed, at, err := d.askCommitted(ctx)
	if err != nil {
		return now, err
	}
	if d.last.term != now.term {
		d.last = snapshot{}
	}
	if now.files, _, err = listBinlogs(d.data()); err != nil {
		return now, err
	}
	if now.tail, err = d.last.tail.advance(d.dialect.Format, now.files, committed); err != nil {
		return now, err
	}
	if still, err := d.heldTerm(); err != nil || still != now.term {
		return now, cmp.Or(err, errNotPrimary)
	}
	now.at, now.history = at, now.tail.logged.Union(committed.Executed)
	if !d.dialect.Format.StampsCommits {
		now.samples = d.last.samples.with(sample{file: now.tail.file.number, offset: now.tail.offset, after: d.last.at, at: at})
	}
	d.last = now
	return now, nil
}
