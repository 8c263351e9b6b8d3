package datadir

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/dbfile"
	"tripod.dev/tripod/hub/store/diskspace"
	"tripod.dev/tripod/hub/store/election"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/logbridge"
	"tripod.dev/tripod/hub/store/raftlog"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/filelock"
)

// Dir is what a member keeps under its data directory besides the database:
//
//	LOCK                held while a process uses the directory
//	name                the member that it belongs to
//	altered             why the data are not to be used; see auditor
//	admission           how much of the member's memory this is; see admission
//	set-aside           what was set aside last
//	raft/log            Raft's log, votes and term
//	raft/snapshots      Raft's snapshots
type Dir struct {
	dir   string
	lock  *filelock.Lock
	Space *diskspace.Space
	Log   *raftlog.GuardedLog
	// logMeta is closed here because raft-wal 0.4.0 leaves it open, locked.
	logMeta   metadb.BoltMetaDB
	Recent    *raftlog.RecentLog
	snapshots raft.SnapshotStore
	Admission *admission.File
	slog      *slog.Logger
}

func Open(cfg settings.Config) (_ *Dir, err error) {
	d := &Dir{dir: cfg.DataDir, slog: cfg.Logger}
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create data directory: %w", err)
	}
	if d.lock, err = lockDir(cfg.DataDir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Close())
		}
	}()
	if err := claimName(cfg.DataDir, cfg.Name); err != nil {
		return nil, err
	}
	if err := admission.DoubtAltered(cfg.DataDir); err != nil {
		return nil, err
	}
	if err := keepObsolete(cfg.DataDir); err != nil {
		return nil, err
	}
	if err := admission.SetAside(cfg.DataDir); err != nil {
		return nil, err
	}
	if d.Space, err = diskspace.New(cfg.DataDir, cfg.SpaceReserve, cfg.Quota, cfg.Logger); err != nil {
		return nil, err
	}
	if err := d.openLog(cfg, filepath.Join(cfg.DataDir, "raft", "log")); err != nil {
		return nil, err
	}
	d.Recent = raftlog.NewRecentLog(d.Log, raftlog.RecentBytes)
	if d.snapshots, err = raftlog.OpenSnapshots(cfg.DataDir, cfg.Logger); err != nil {
		return nil, err
	}
	return d, nil
}

// openLog opens the Raft log and reads it whole.
func (d *Dir) openLog(cfg settings.Config, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("cannot create the directory of the Raft log: %w", err)
	}
	if err := dbfile.Check(filepath.Join(dir, "wal-meta.db")); err != nil {
		return err
	}
	err := dbfile.WithoutPanic(func() error {
		files := raftlog.NewSegments(dir, cfg.Fail)
		if err := raftlog.FinishRotation(dir, files, &d.logMeta, cfg.SegmentBytes); err != nil {
			return err
		}
		w, err := wal.Open(dir, wal.WithSegmentSize(cfg.SegmentBytes), wal.WithMetaStore(&d.logMeta),
			wal.WithSegmentFiler(files), wal.WithLogger(logbridge.RaftLogTo(cfg.Logger)))
		if err != nil {
			return err
		}
		d.Log = &raftlog.GuardedLog{WAL: w, Space: d.Space, Points: cfg.Fail, Fail: func(error) {}}
		return d.Log.Verify()
	})
	if err != nil {
		return fmt.Errorf("cannot open the Raft log in %s: %w. To recover, %s", dir, err, storeerr.StartAfresh)
	}
	return nil
}

func lockDir(dir string) (*filelock.Lock, error) {
	lock, err := filelock.Acquire(filepath.Join(dir, "LOCK"))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("data directory %s is in use by another process (%w). Stop that process, or choose another directory", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock data directory: %w", err)
	}
	return lock, nil
}

// claimName refuses a directory of another member: its votes are not ours.
func claimName(dir, name string) error {
	path := filepath.Join(dir, "name")
	have, err := os.ReadFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return durable.WriteFile(path, []byte(name+"\n"), 0o600)
	case err != nil:
		return fmt.Errorf("cannot read member name: %w", err)
	case len(have) == 0:
		// An earlier release did not sync the file, so a crash could leave it empty.
		return durable.WriteFile(path, []byte(name+"\n"), 0o600)
	case strings.TrimSpace(string(have)) != name:
		return fmt.Errorf("data directory %s belongs to member %q, not to %q. Correct \"name\" in the configuration file, "+
			"or give hub member %q an empty directory",
			dir, strings.TrimSpace(string(have)), name, name)
	}
	return nil
}

// Reconcile brings the database and Raft's files to where Raft may start from
// them. Raft is told not to restore its snapshot at the start, because the
// database normally is ahead of it; here the other cases are handled.
func (d *Dir) Reconcile(m *fsm.Machine) error {
	snapshots, err := d.snapshots.List()
	if err != nil {
		return fmt.Errorf("cannot list snapshots: %w", err)
	}
	last, err := d.Log.LastIndex()
	if err != nil {
		return fmt.Errorf("cannot read the Raft log: %w", err)
	}
	applied := m.Applied.Load()
	m.Replayed = last
	if err := d.continuous(snapshots); err != nil {
		return err
	}
	if len(snapshots) > 0 {
		newest := snapshots[0]
		if last, err = d.forgetBefore(newest.Index, last); err != nil {
			return err
		}
		// A crash came between keeping a received snapshot and restoring it.
		if lastVisible(d, newest.Index) > applied {
			if err := d.restore(m, newest); err != nil {
				return err
			}
		}
	}
	if applied > last {
		return fmt.Errorf("the database in %s has applied entry %d but the Raft log ends at %d, so %w", d.dir, applied, last, ErrLostLog)
	}
	return nil
}

// ErrLostLog says that entries which this member acknowledged are missing.
var ErrLostLog = errors.New("part of the Raft log is lost")

// forgetBefore drops a log that ends at last, before the newest snapshot does: a
// crash came between keeping a received snapshot and dropping what it replaces, and
// the log takes no entry that does not follow its last. It returns where log and
// snapshot end together.
func (d *Dir) forgetBefore(snapshot, last uint64) (uint64, error) {
	if last >= snapshot {
		return last, nil
	}
	if last > 0 {
		first, err := d.Log.FirstIndex()
		if err == nil {
			err = d.Log.DeleteRange(first, last)
		}
		if err != nil {
			return 0, fmt.Errorf("cannot drop the Raft log before entry %d: %w", snapshot, err)
		}
	}
	return snapshot, nil
}

// continuous says whether the log begins where the newest snapshot ends, or before.
func (d *Dir) continuous(snapshots []*raft.SnapshotMeta) error {
	first, err := d.Log.FirstIndex()
	if err != nil {
		return fmt.Errorf("cannot read the Raft log: %w", err)
	}
	end := uint64(0)
	if len(snapshots) > 0 {
		end = snapshots[0].Index
	}
	if first > end+1 {
		return fmt.Errorf("this hub member's data is incomplete, because the Raft log in %s begins at entry %d "+
			"but the newest snapshot ends at entry %d. To recover, %s",
			d.dir, first, end, storeerr.StartAfresh)
	}
	return nil
}

// lastVisible is index, less the no-ops and barriers at the end that the state
// machine never sees, as far as the log still knows them.
func lastVisible(d *Dir, index uint64) uint64 {
	for ; index > 0; index-- {
		var entry raft.Log
		if err := d.Log.GetLog(index, &entry); err != nil {
			return index
		}
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			return index
		}
	}
	return 0
}

func (d *Dir) restore(m *fsm.Machine, meta *raft.SnapshotMeta) error {
	path := filepath.Join(d.dir, "raft", "snapshots", meta.ID)
	_, source, err := d.snapshots.Open(meta.ID)
	if err == nil {
		defer source.Close()
		err = m.Restore(source)
	}
	if errors.Is(err, commandset.ErrTooOld) {
		return fmt.Errorf("refusing to start: %w", err)
	}
	if err != nil {
		return fmt.Errorf("snapshot %s is newer than the database and cannot be used: %w. To recover, %s", path, err, storeerr.StartAfresh)
	}
	return nil
}

// Start bootstraps if asked to and starts Raft.
func (d *Dir) Start(cfg settings.Config, m *fsm.Machine, transport raft.Transport, changes chan bool) (*raft.Raft, error) {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(cfg.Name)
	c.HeartbeatTimeout, c.ElectionTimeout = election.Timeouts(cfg.Timing, false)
	c.LeaderLeaseTimeout, c.CommitTimeout = cfg.Timing.LeaderLease, cfg.Timing.Commit
	c.MaxAppendEntries = 256
	c.BatchApplyCh = true
	c.SnapshotThreshold, c.TrailingLogs, c.SnapshotInterval = cfg.SnapshotThreshold, cfg.TrailingLogs, cfg.SnapshotInterval
	c.NoSnapshotRestoreOnStart = true
	c.NotifyCh = changes
	c.Logger = logbridge.RaftLogTo(cfg.Logger)
	c.NoLegacyTelemetry = true
	if cfg.Bootstrap && d.Admission.Now.Load().MayFound() {
		if err := d.bootstrap(cfg, c, transport); err != nil {
			return nil, err
		}
	}
	if d.Admission.Founding() || d.Admission.Now.Load().Sleeps() {
		c.HeartbeatTimeout, c.ElectionTimeout = election.Timeouts(cfg.Timing, true)
	}
	start := time.Now()
	r, err := raft.NewRaft(c, m, d.Recent, d.Log, d.snapshots, transport)
	if err != nil {
		return nil, fmt.Errorf("cannot start Raft: %w", err)
	}
	d.Recent.Early.RaftState.Store(raftlog.RaftStateOf(r))
	d.slog.Info("opened the hub's database", "index", m.Applied.Load(), "took", time.Since(start))
	return r, nil
}

func (d *Dir) bootstrap(cfg settings.Config, c *raft.Config, transport raft.Transport) error {
	d.Admission.Founder.Store(true)
	if exists, err := d.hasState(); err != nil || exists {
		return err
	}
	var first raft.Configuration
	for _, m := range cfg.Members {
		first.Servers = append(first.Servers, raft.Server{
			Suffrage: raft.Voter, ID: raft.ServerID(m.Name), Address: raft.ServerAddress(m.RaftAddress),
		})
	}
	if err := raft.BootstrapCluster(c, d.Log, d.Log, d.snapshots, transport, first); err != nil {
		return fmt.Errorf("cannot write the initial Raft configuration: %w", err)
	}
	if len(first.Servers) == 1 {
		return d.Admission.Founds() // it elects itself
	}
	return nil
}

// Recall reads how much of the member's memory this is, and notes the start.
func (d *Dir) Recall() error {
	exists, err := d.hasState()
	if err != nil {
		return err
	}
	term, err1 := d.Log.GetUint64([]byte("CurrentTerm"))
	last, err2 := d.Log.LastIndex()
	snapshots, err3 := d.snapshots.List()
	if err := errors.Join(err1, err2, err3); err != nil {
		return fmt.Errorf("cannot read the stored Raft state: %w", err)
	}
	if len(snapshots) > 0 {
		last = max(last, snapshots[0].Index)
	}
	d.Admission, err = admission.Open(d.dir, exists, term, last)
	return err
}

// hasState says whether Raft has ever written anything here.
func (d *Dir) hasState() (bool, error) {
	exists, err := raft.HasExistingState(d.Log, d.Log, d.snapshots)
	if err != nil {
		return false, fmt.Errorf("cannot look for existing state: %w", err)
	}
	return exists, nil
}

func (d *Dir) Close() error {
	var errs []error
	if d.Recent != nil {
		_ = d.Recent.Early.Flush() // a failure has stopped the member and was told
	}
	if d.Log != nil {
		errs = append(errs, d.Log.Close(), d.logMeta.Close())
	}
	if d.lock != nil {
		errs = append(errs, d.lock.Close())
	}
	return errors.Join(errs...)
}
