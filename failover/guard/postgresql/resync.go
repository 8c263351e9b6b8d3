package postgresql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// complete marks a base copy that may take the old copy's place.
const complete = "tripod.complete"

// connectionWait is for how long a rewind waits until a client hangs up, where the source
// runs without the module. The copy that is made instead needs no client's connection.
const connectionWait = time.Minute

// patient are the settings of a transfer's connection. It outlasts a disk that stands
// still, and four minutes of a silent line.
const patient = "connect_timeout=10 tcp_user_timeout=0 keepalives_interval=2 keepalives_count=120 " +
	"options='-c wal_sender_timeout=0 -c tcp_user_timeout=0 -c tcp_keepalives_count=120 -c idle_session_timeout=0'"

// connect prepares a transfer from the source, and returns its connection string.
func (e *Copies) connect(ctx context.Context, source *agentv1.SourceFacts, more ...string) (string, error) {
	// pg_rewind first recovers a crashed copy, and then needs the log that this would recycle.
	c, _ := e.control(ctx) // an empty volume has none
	keepLog := &agentv1.DatabaseSettings{Options: recoveryOptions(c)}
	keepLog.Options["wal_keep_size"] = "1000TB"
	if err := e.writeConfiguration(keepLog, false); err != nil {
		return "", err
	}
	if err := (passwords{e.place}).follow(ctx, source.GetAddress()); err != nil {
		return "", err
	}
	return e.conninfo(source.GetAddress(), append(more, patient)...)
}

// Rewind keeps the log after the fork aside and runs pg_rewind.
func (e *Copies) Rewind(ctx context.Context, source *agentv1.SourceFacts, epoch int64) (torn bool, err error) {
	fork, err := e.findRewindPoint(ctx, source)
	if err != nil {
		return false, err
	}
	conninfo, err := e.connect(ctx, source)
	if err != nil {
		return false, err
	}
	folder, err := e.aside(epoch)
	if err != nil {
		return false, err
	}
	if err := e.keepLog(fork, source, epoch, folder); err != nil {
		return false, fmt.Errorf("cannot save a copy of the diverged WAL: %w", errors.Join(err, os.RemoveAll(folder)))
	}
	if err := errors.Join(unarchivedWAL{e.place}.save(ctx, source), e.removeLockFile()); err != nil {
		return false, errors.Join(err, os.RemoveAll(folder))
	}
	// With the signal PostgreSQL refuses to recover a killed replica for pg_rewind.
	if err := e.setStandbySignal(false); err != nil {
		return false, err
	}
	switch err := e.rewind(ctx, conninfo); {
	case err == nil:
		return false, e.setStandbySignal(true)
	case strings.Contains(err.Error(), "pg_rewind: error: connection to server at") && !noConnectionLeft(err.Error()):
		return false, fmt.Errorf("the rewind failed before it changed any data: %w", errors.Join(err, os.RemoveAll(folder)))
	default:
		return true, fmt.Errorf("cannot rewind the replica: %w", err)
	}
}

// rewindPoint is the last position that the replica shares with its source.
type rewindPoint struct {
	timeline int64
	at       wal.LSN
	// ownTimeline is the replica's current timeline.
	ownTimeline int64
}

// findRewindPoint rejects a replica on the source's current timeline, such as one that has just been rewound. pg_rewind
// would run crash recovery, which writes the replica's own checkpoint on that timeline, and would then take nothing back.
func (e *Copies) findRewindPoint(ctx context.Context, source *agentv1.SourceFacts) (rewindPoint, error) {
	c, err := e.control(ctx)
	if err != nil {
		return rewindPoint{}, err
	}
	own, err := e.history(ctx, c)
	if err != nil {
		return rewindPoint{}, err
	}
	theirs, reached, err := sourceHistory(source)
	if err != nil {
		return rewindPoint{}, err
	}
	timeline, at, shared := wal.Fork(own, theirs)
	switch {
	case !shared:
		return rewindPoint{}, errors.New("the replica shares no timeline history with the primary")
	case timeline == own.Current && own.Current == theirs.Current:
		return rewindPoint{}, fmt.Errorf("the replica was not rewound, because it is already on the primary's timeline %d. Tripod compares the two again", timeline)
	}
	return rewindPoint{timeline: timeline, at: min(at, reached), ownTimeline: own.Current}, nil
}

// rewind runs pg_rewind. That cannot come in as a log sender, so it is tried again for a
// while where clients hold every connection of the source; it has changed nothing then.
func (e *Copies) rewind(ctx context.Context, conninfo string) error {
	again := time.NewTicker(connectionWait / 500)
	defer again.Stop()
	for began := time.Now(); ; {
		err := e.transfer(ctx, "pg_rewind", "--target-pgdata="+e.data(), "--source-server="+conninfo, "--config-file="+e.configuration())
		if err == nil || !noConnectionLeft(err.Error()) || time.Since(began) > connectionWait {
			return err
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return err
		}
	}
}

// noConnectionLeft knows PostgreSQL's words for it.
func noConnectionLeft(message string) bool {
	return strings.Contains(message, "remaining connection slots are reserved") || strings.Contains(message, "too many clients already")
}

// keepLog copies every segment that holds log after the fork to folder.
func (e *Copies) keepLog(fork rewindPoint, source *agentv1.SourceFacts, epoch int64, folder string) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	segments, size, err := e.segments()
	if err != nil {
		return err
	}
	for _, s := range segments {
		if s.timeline < fork.timeline || s.start(size)+size <= int64(fork.at) || !e.holdsLog(s, size) {
			continue
		}
		if err := copyFile(e.data("pg_wal", s.name), filepath.Join(folder, s.name)); err != nil {
			return err
		}
	}
	note := fmt.Sprintf("fork: timeline %d at %v\nown timeline: %d\nsource: %s timeline %d\nepoch: %d\n",
		fork.timeline, fork.at, fork.ownTimeline, source.GetAddress(), source.GetTimeline(), epoch)
	if err := durable.WriteFile(filepath.Join(folder, "fork.txt"), []byte(note), 0o600); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(folder))
}

func copyFile(from, to string) error {
	in, err := nofollow.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}

// Copy makes a base copy beside the old one and swaps them.
func (e *Copies) Copy(ctx context.Context, source *agentv1.SourceFacts, epoch int64, keepAside bool) error {
	if err := e.spareAdopted(); err != nil {
		return err
	}
	if err := (unarchivedWAL{e.place}).save(ctx, source); err != nil {
		return err
	}
	fresh := e.volume.Path("data.new")
	err := e.baseCopy(ctx, source, fresh)
	if err != nil {
		return fmt.Errorf("cannot clone the database: %w", err)
	}
	for _, name := range []string{"standby.signal", complete} {
		if err := e.writeOwned(filepath.Join(fresh, name), nil, 0o600); err != nil {
			return err
		}
	}
	old := e.volume.Path("data.old")
	if keepAside {
		if old, err = e.aside(epoch); err != nil {
			return err
		}
	}
	if err := os.Rename(e.data(), old); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	e.lackingSource = ""
	return errors.Join(durable.SyncDir(filepath.Dir(old)), e.recoverSwap())
}

// baseCopy fills the folder fresh, or leaves nothing of it.
func (e *Copies) baseCopy(ctx context.Context, source *agentv1.SourceFacts, fresh string) error {
	conninfo, err := e.connect(ctx, source, "application_name="+wal.CopyPrefix+e.cfg.Cluster)
	if err != nil {
		return err
	}
	if err := errors.Join(e.removeDataDirectory(fresh), e.ownFolder(fresh)); err != nil {
		return err
	}
	if size, free := e.Room(); size > 0 && free < source.GetSizeBytes() {
		return fmt.Errorf("the clone requires %d MiB in addition to the old data directory, but the volume has only %d MiB free. Expand the volume, "+
			"or remove the old data saved in %s",
			source.GetSizeBytes()>>20, free>>20, e.volume.Path("tripod", "aside"))
	}
	args := []string{"-D", fresh, "-d", conninfo, "-X", "stream", "--checkpoint=fast"}
	if rate := source.GetCopyRate(); rate != "" {
		args = append(args, "--max-rate="+rate)
	}
	var walDirectory string
	if walVolume() != "" {
		if walDirectory, err = e.createWALDirectory(); err != nil {
			return fmt.Errorf("cannot create a directory on the WAL volume: %w", err)
		}
		args = append(args, "--waldir="+walDirectory)
	}
	if err := e.transfer(ctx, "pg_basebackup", args...); err != nil {
		return errors.Join(err, os.RemoveAll(walDirectory), os.RemoveAll(fresh))
	}
	return nil
}

// recoverSwap finishes a swap that a crash may have interrupted: a whole new copy takes an
// empty place. A folder data.old is the guard's only beside a copy that the guard has made.
func (e *Copies) recoverSwap() error {
	fresh := e.volume.Path("data.new")
	if !exists(e.data()) && exists(fresh, complete) {
		if err := os.Rename(fresh, e.data()); err != nil {
			return err
		}
	}
	if err := durable.SyncDir(e.volume.Path()); err != nil {
		return err
	}
	var errs []error
	if exists(e.data(complete)) {
		errs = append(errs, e.removeDataDirectory(e.volume.Path("data.old")))
	}
	for _, left := range []string{fresh, e.volume.Path("data.form")} {
		if e.unfinished(left) {
			errs = append(errs, e.removeDataDirectory(left))
		}
	}
	return errors.Join(errs...)
}
