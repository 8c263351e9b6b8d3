package fsm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/pkg/v3/wait"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/dbfile"
	"tripod.dev/tripod/hub/store/failpoint"
	"tripod.dev/tripod/hub/store/logbridge"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
)

// keys of this store in etcd's meta bucket, beside the consistent index.
var (
	incarnationKey = []byte("tripodIncarnation")
	clusterIDKey   = []byte("tripodClusterID")
)

// Machine is the replicated state machine: etcd's mvcc store and lessor over
// one bbolt file. Only Raft's apply goroutine writes to it.
//
// The index of the last applied entry is saved in the same bbolt transaction as
// its effects: the hook that etcd calls after locking the transaction moves the
// index forward, and the hook before a commit writes it. So after a crash the
// file holds the effects of exactly the entries up to its index.
type Machine struct {
	// Readers are those who read the database beside the log.
	Readers   Gate
	log       *slog.Logger
	zap       *zap.Logger
	Path      string
	onRenewal func(settings.RenewalApplied)
	onRestore func()
	Metrics   *Metrics
	Fail      failpoint.Failpoints
	Admission *admission.File
	// OnCommit, if set, receives the last entry of each committed batch before the batch is applied. It must not block.
	OnCommit func(index, term uint64)
	// member is this member's name, understands the highest level of the command
	// set that it may apply.
	member      string
	understands uint32

	Index  cindex.ConsistentIndexer
	hooks  backend.Hooks
	KV     mvcc.WatchableKV
	scans  scans
	Lessor lease.Lessor
	// Alarms are the committed ones; Full is true while one says NOSPACE.
	Alarms atomic.Pointer[v3alarm.AlarmStore]
	Full   atomic.Bool

	// mu guards be, which a snapshot replaces. Held for reading while be is used.
	mu      sync.RWMutex
	be      backend.Backend
	closing sync.WaitGroup
	// Copying is held for reading while the file is copied, however long that
	// takes, and for writing while it is rewritten, which never waits for it.
	Copying sync.RWMutex

	Applied     atomic.Uint64
	progress    wait.WaitTime
	Incarnation atomic.Uint64
	ClusterID   atomic.Uint64
	levels      atomic.Pointer[levels]
	Chain       chain

	// Replayed is the last entry that was in the log at the start.
	Replayed uint64

	Halted  atomic.Bool
	HaltErr chan error
}

// etcdVersion tells the lessor which of its formats to write: 3.6 persists the
// remaining time of leases.
type etcdVersion struct{}

func (etcdVersion) Version() *semver.Version { return semver.New(settings.EtcdVersion) }

func Open(cfg settings.Config, m *Metrics) (*Machine, error) {
	path := filepath.Join(cfg.DataDir, "db")
	if err := removeLeftovers(path); err != nil {
		return nil, err
	}
	s := &Machine{
		log:       cfg.Logger,
		zap:       logbridge.ZapTo(cfg.Logger),
		Path:      path,
		onRenewal: cfg.OnRenewal,
		onRestore: cfg.OnRestore,
		Metrics:   m,
		Fail:      cfg.Fail,
		member:    cfg.Name, understands: cfg.Understands,
		progress: wait.NewTimeList(),
		HaltErr:  make(chan error, 1),
	}
	s.Index = cindex.NewConsistentIndex(nil)
	s.Chain.fail = cfg.Fail
	s.hooks = s.commitHooks()
	if err := dbfile.Check(path); err != nil {
		return nil, err
	}
	if err := dbfile.WithoutPanic(func() error { return s.open(cfg) }); err != nil {
		return nil, fmt.Errorf("cannot open the database %s: %w. To recover, %s", path, err, storeerr.StartAfresh)
	}
	if err := s.loadMeta(); err != nil {
		return nil, errors.Join(fmt.Errorf("refusing to start: %w", err), s.Close())
	}
	return s, nil
}

// open reads the database into memory; etcd's packages panic if it makes no sense.
func (s *Machine) open(cfg settings.Config) error {
	s.be = s.openBackend()
	s.Index.SetBackend(s.be)
	s.Applied.Store(s.Index.ConsistentIndex())
	s.Lessor = lease.NewLessor(s.zap, s.be, etcdVersion{}, lease.LessorConfig{
		MinLeaseTTL:        minLeaseTTL(cfg.Timing),
		CheckpointInterval: cfg.LeaseCheckpoint,
		CheckpointPersist:  true,
	})
	s.KV = mvcc.New(s.zap, s.scans.wrap(s.be), s.Lessor, mvcc.StoreConfig{})
	s.be.SetTxPostLockInsideApplyHook(s.entering)
	return s.loadAlarms(s.be)
}

// commitHooks write the applied index, and the chain up to it, with their effects.
func (s *Machine) commitHooks() backend.Hooks {
	hooks := storage.NewBackendHooks(s.zap, s.Index)
	return backend.NewHooks(func(tx backend.UnsafeReadWriter) {
		if err := s.Fail.At(failpoint.BeforeCommit); err != nil {
			s.zap.Fatal("failed to commit tx", zap.Error(err)) // as etcd's backend does
		}
		s.Chain.save(tx, hooks.OnPreCommitUnsafe)
	})
}

// minLeaseTTL is etcd's rule: a lease outlives one and a half elections.
func minLeaseTTL(t settings.Timing) int64 {
	seconds := (3*t.Election/2 + time.Second - 1) / time.Second
	return max(int64(seconds), 1)
}

// The database is committed after this time or as many changes. Nothing is lost if it
// is not, because the log is synced with every entry and read again from the last commit;
// but no entry is applied during a commit, which syncs twice, and a reader copies what is
// not committed yet. etcd's 100 ms and 10,000 changes keep a slow disk busy with little
// else (decision 0017).
const (
	commitEvery  = time.Second
	commitBeyond = 1000
)

func (s *Machine) openBackend() backend.Backend {
	c := backend.DefaultBackendConfig(s.zap)
	c.Path = s.Path
	c.Hooks = s.hooks
	c.BatchInterval, c.BatchLimit = commitEvery, commitBeyond
	return backend.New(c)
}

// entering runs whenever applying an entry has locked the transaction that its
// effects go into.
func (s *Machine) entering() {
	index, term := s.Index.ConsistentApplyingIndex()
	if index > s.Index.UnsafeConsistentIndex() {
		s.Chain.advance(func() { s.Index.SetConsistentIndex(index, term) })
	}
}

// loadMeta reads what lies beside the keys. It fails when this member's program
// does not understand the level that the data are of.
func (s *Machine) loadMeta() error {
	revision := s.KV.Rev() // which takes the lock, too
	tx := s.be.ReadTx()
	tx.RLock()
	defer tx.RUnlock()
	raised, err := readLevels(tx)
	if err == nil {
		err = s.understood(raised, "the data in "+s.Path)
	}
	if err != nil {
		return err
	}
	s.levels.Store(&raised)
	s.Incarnation.Store(readUint64(tx, incarnationKey))
	s.ClusterID.Store(readUint64(tx, clusterIDKey))
	s.Chain.begin(readLink(tx), raised, revision)
	return nil
}

// Lineage is the history that the state belongs to.
func (s *Machine) Lineage() Lineage { return Lineage{s.ClusterID.Load(), s.Incarnation.Load()} }

func readUint64(tx backend.UnsafeReader, key []byte) uint64 {
	_, values := tx.UnsafeRange(schema.Meta, key, nil, 0)
	if len(values) == 0 || len(values[0]) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(values[0])
}

// WaitApplied returns when the entry at index is applied here.
func (s *Machine) WaitApplied(ctx context.Context, index uint64) error {
	if s.Applied.Load() >= index {
		return nil
	}
	select {
	case <-s.progress.Wait(index):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Machine) advanced(index uint64) {
	if index > s.Applied.Load() {
		s.Applied.Store(index)
	}
	s.progress.Trigger(s.Applied.Load())
}

// Halt stops applying for good: going on would make this member differ from
// the others. Run returns err.
func (s *Machine) Halt(err error) {
	if s.Halted.CompareAndSwap(false, true) {
		s.HaltErr <- err
	}
}

// Use calls f with the backend, which is not replaced meanwhile.
func (s *Machine) Use(f func(backend.Backend)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f(s.be)
}

// Size returns the size of the file and the part of it in use, in bytes.
func (s *Machine) Size() (size, used int64) {
	s.Use(func(b backend.Backend) { size, used = b.Size(), b.SizeInUse() })
	return size, used
}

// Close flushes the state to disk. Nothing may be applied any more.
func (s *Machine) Close() error {
	s.Readers.Close()
	s.Lessor.Stop()
	s.KV.Commit()
	err := s.KV.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.be.Close(); err == nil {
		err = e
	}
	s.closing.Wait()
	if err != nil {
		return fmt.Errorf("cannot close %s: %w", s.Path, err)
	}
	return nil
}

// removeLeftovers removes what a crash left of a snapshot that was received or of a
// file that was rewritten: neither was in the database's place.
func removeLeftovers(path string) error {
	for _, pattern := range []string{path + ".restore-*", path + ".tmp.*"} {
		leftovers, err := filepath.Glob(pattern)
		if err != nil {
			return fmt.Errorf("cannot list %s: %w", pattern, err)
		}
		for _, f := range leftovers {
			if err := os.Remove(f); err != nil {
				return fmt.Errorf("cannot remove a half-written database: %w", err)
			}
		}
	}
	return nil
}

// Members tell each other the lineage of their state before a word of Raft is
// spoken. A hub that was recovered from the loss of its majority, or restored
// from a backup, is of a new incarnation; the members that were given up may
// still run, with a log of their own, a quorum among themselves and a higher
// term. Raft alone would let one of them append to a member of the new hub:
// it checks the leader's term, not whether the leader is in the configuration.

// Lineage says which history a state belongs to. Incarnation 0 is a member
// without any state yet; it may learn any.
type Lineage struct{ ClusterID, Incarnation uint64 }

// Forget is Forget for a member that runs: it counts in no majority from now on, and Run
// fails with ErrStartAgain. If that cannot be noted, the next start finds out again what
// was wrong.
func (s *Machine) Forget(why string) {
	if err := s.Admission.Doubts(why); err != nil {
		s.log.Error("cannot record on disk that this hub member's data is unusable and must be resynchronized", "error", err)
	}
	s.Halt(fmt.Errorf("%w. Cause: %s", storeerr.ErrStartAgain, why))
}
