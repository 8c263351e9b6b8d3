// Package staging copies a restored database from its pod to a replica's volume, and later puts it in the place of the
// replica's data (docs/decisions/0074).
package staging

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/tardir"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/durable"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Paths on the volume. The database's sandbox can replace none of them.
const (
	dataDirectory   = "data"
	stagedDirectory = "data.staged"
	recordFile      = "tripod/staged.json"
)

const (
	// retryDelay spaces the attempts, each of which may restart the restored database.
	retryDelay = 15 * time.Second
	// maxReserve limits the tenth of the volume that a copy leaves to the running database.
	maxReserve = 2 << 30
	// spaceCheckBytes is how much is copied between two checks of that reserve.
	spaceCheckBytes = 16 << 20
)

// Database is what an Area needs from a kind of database.
type Database struct {
	Volume *volume.Volume
	// Secrets is the directory of the Dataset's credentials. Owner runs the database, and may be nil.
	Secrets string
	Owner   *syscall.Credential
	Room    func() (size, free int64)
	// Aside returns an unused path for the data directory that is replaced in an epoch.
	Aside func(epoch int64) (string, error)
	// Adapt fits a complete copy to this replica, while its database runs. Remove deletes a copy.
	Adapt, Remove func(directory string) error
	// Installed is called once the copy is the data directory. It may be nil, like Adapt.
	Installed func()
}

// record describes the copy. It is on the volume exactly while the copy is complete.
type record struct {
	ID string `json:"id"`
	Offer
	// Installing is set before the first rename.
	Installing bool `json:"installing,omitempty"`
}

// Area implements guard.Stager.
type Area struct {
	db     Database
	wake   chan struct{}
	copied atomic.Int64
	// files is held while the copy is deleted or installed.
	files sync.Mutex

	mu       sync.Mutex
	current  record
	complete bool
	failure  string
	// pending is the next step of Run, or nil. cancel ends the step in progress.
	pending   func(context.Context) error
	cancel    context.CancelFunc
	notBefore time.Time
}

// NewArea finds a complete copy. Run deletes an incomplete one.
func NewArea(db Database) *Area {
	a := &Area{db: db, wake: make(chan struct{}, 1)}
	text, _ := nofollow.ReadFile(db.Volume.Path(recordFile)) // Without a record, no copy is complete.
	if a.complete = json.Unmarshal(text, &a.current) == nil; !a.complete {
		a.current, a.pending = record{}, a.discard
		a.wake <- struct{}{}
	}
	return a
}

// Staged implements guard.Stager.
func (a *Area) Staged() *agentv1.RestoreStaging {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &agentv1.RestoreStaging{Id: a.current.ID, DoneBytes: a.copied.Load(), TotalBytes: a.current.Bytes, Complete: a.complete,
		LastCommitUnix: max(0, a.current.LastCommit.Unix()), Failure: a.failure}
}

// Request implements guard.Stager. It never replaces the copy of another run, so a delayed request cannot delete an approved copy.
func (a *Area) Request(dataset string, request *agentv1.StageRestore) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch id := request.GetId(); {
	case id == "":
		return fmt.Errorf("the request to copy a restored database has no ID: %w", guard.ErrRefused)
	case request.GetDiscard() && id != a.current.ID:
		return nil
	case request.GetDiscard():
		if a.complete, a.pending = false, a.discard; a.cancel != nil {
			a.cancel()
		}
	case id != a.current.ID && a.current.ID != "":
		return errors.New("the volume still has the restored database of another run")
	case a.complete || a.pending != nil || a.cancel != nil || time.Now().Before(a.notBefore):
		return nil
	default:
		a.current.ID = id
		a.pending = func(ctx context.Context) error {
			return a.stage(ctx, id, request.GetAddress(), Identity{Secrets: a.db.Secrets, Dataset: dataset, Restore: request.GetRestoreUid()})
		}
	}
	select {
	case a.wake <- struct{}{}:
	default:
	}
	return nil
}

// Run implements guard.Stager.
func (a *Area) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
			a.step(ctx)
		}
	}
}

func (a *Area) step(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var work func(context.Context) error
	if a.update(func() { work, a.pending, a.cancel = a.pending, nil, cancel }); work == nil {
		work = func(context.Context) error { return nil }
	}
	err := work(ctx)
	a.update(func() {
		if a.cancel = nil; err != nil && ctx.Err() == nil {
			a.failure, a.notBefore = err.Error(), time.Now().Add(retryDelay)
			slog.Warn("cannot copy or delete a restored database", "error", err)
		}
	})
}

func (a *Area) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

func (a *Area) discard(context.Context) error {
	if err := a.remove(); err != nil {
		return err
	}
	a.update(func() { a.current, a.complete, a.failure, a.notBefore = record{}, false, "", time.Time{} })
	return nil
}

// remove deletes the record first, so that a partly deleted copy never counts as complete.
func (a *Area) remove() error {
	a.files.Lock()
	defer a.files.Unlock()
	a.copied.Store(0)
	if err := os.Remove(a.db.Volume.Path(recordFile)); err == nil {
		if err := durable.SyncDir(filepath.Dir(a.db.Volume.Path(recordFile))); err != nil {
			return err
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return a.db.Remove(a.db.Volume.Path(stagedDirectory))
}

func (a *Area) save(r record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return durable.WriteFile(a.db.Volume.Path(recordFile), text, 0o600)
}

func (a *Area) stage(ctx context.Context, id, address string, identity Identity) error {
	if err := a.remove(); err != nil {
		return err
	}
	channel, err := dial(ctx, address, identity)
	if err != nil {
		return err
	}
	defer channel.Close()
	defer context.AfterFunc(ctx, channel.Close)()
	r := record{ID: id}
	if err := channel.read(&r.Offer); err != nil {
		return err
	}
	if err := channel.report(a.checkSpace(r.Bytes)); err != nil {
		return err
	}
	a.update(func() { a.current, a.failure = r, "" })
	if err = a.receive(ctx, channel); err == nil {
		r.Bytes = a.copied.Load()
		err = errors.Join(durable.SyncDir(a.db.Volume.Path()), a.save(r))
	}
	if err != nil {
		return errors.Join(err, a.remove())
	}
	a.update(func() { a.current, a.complete = r, ctx.Err() == nil })
	return nil
}

func (a *Area) receive(ctx context.Context, channel *Channel) error {
	directory := a.db.Volume.Path(stagedDirectory)
	if err := channel.awaitOutcome(); err != nil {
		return fmt.Errorf("the restore cannot prepare its database: %w", err)
	}
	if err := os.Mkdir(directory, 0o700); err != nil {
		return err
	}
	if err := tardir.Unpack(ctx, meteredReader{channel.reader, a}, directory, a.db.Owner); err != nil {
		return fmt.Errorf("cannot write the copy: %w", err)
	}
	if err := channel.awaitOutcome(); err != nil || a.db.Adapt == nil {
		return err
	}
	return a.db.Adapt(directory)
}

func (a *Area) checkSpace(needed int64) error {
	size, free := a.db.Room()
	if reserve := min(size/10, maxReserve); size > 0 && free-reserve < needed {
		return fmt.Errorf("the volume needs %d MiB of free space for the restored database and a reserve. Expand it, or delete old data in tripod/aside",
			(needed+reserve)>>20+1)
	}
	return nil
}

// meteredReader counts the progress, and fails before the copy takes the running database's last free space.
type meteredReader struct {
	io.Reader
	area *Area
}

func (r meteredReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if copied := r.area.copied.Add(int64(n)); err == nil && copied%spaceCheckBytes < int64(n) {
		err = r.area.checkSpace(0)
	}
	return n, err
}

// Install implements guard.Stager.
func (a *Area) Install(id string, epoch int64) (changed bool, err error) {
	a.files.Lock()
	defer a.files.Unlock()
	var r record
	var complete bool
	a.update(func() { r, complete = a.current, a.complete })
	staged, data := a.db.Volume.Path(stagedDirectory), a.db.Volume.Path(dataDirectory)
	_, statErr := os.Lstat(staged)
	if moved := r.Installing && errors.Is(statErr, fs.ErrNotExist); r.ID != id || !complete || statErr != nil && !moved {
		return false, fmt.Errorf("the volume no longer has the copy of the restored database: %w", guard.ErrRefused)
	} else if !moved {
		if err := a.swap(r, staged, data, epoch); err != nil {
			return true, err
		}
	}
	if a.db.Installed != nil {
		a.db.Installed()
	}
	return true, durable.SyncDir(a.db.Volume.Path())
}

func (a *Area) swap(r record, staged, data string, epoch int64) error {
	aside, err := a.db.Aside(epoch)
	if r.Installing = true; err == nil {
		err = errors.Join(os.MkdirAll(filepath.Dir(aside), 0o700), a.save(r))
	}
	if err != nil {
		return err
	}
	a.update(func() { a.current = r })
	if err := durable.Rename(data, aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(staged, data)
}
