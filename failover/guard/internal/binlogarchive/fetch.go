package binlogarchive

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

// Names on the volume of a restore. The first one marks that volume as a restore's.
const (
	restoreDirectory = "restore"
	planFile         = restoreDirectory + "/plan.json"
	relayDirectory   = restoreDirectory + "/relay"
)

// ErrUnreachable means that the store cannot restore the database to the target.
var ErrUnreachable = errors.New("the target cannot be restored")

// plan is the result of a complete Fetch.
type plan struct {
	Target archive.Target `json:"target"`
	// Backup has GTIDs that the base backup surely has, and End those that the restored database must have.
	Backup string `json:"backup"`
	End    string `json:"end"`
	// LastCommit is the time of the last transaction, or the end of the base backup if none is replayed.
	LastCommit time.Time `json:"lastCommit"`
	RelayFiles int       `json:"relayFiles"`
	Arguments  []string  `json:"arguments,omitempty"`
	// Replayed is true once the data directory has reached the target.
	Replayed bool `json:"replayed,omitempty"`
	// Failure says why the replay must not be continued.
	Failure string `json:"failure,omitempty"`
}

func readPlan(volume string) (p plan, _ error) {
	text, err := nofollow.ReadFile(filepath.Join(volume, planFile))
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	return p, err
}

func (p plan) save(volume string) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(volume, planFile), text, 0o600)
}

// Fetch extracts the base backup to the directory data, and writes the transactions up to the target into a relay log.
func (d *Driver) Fetch(ctx context.Context, store bucket.Bucket, target archive.Target, report func(archive.Progress)) error {
	switch fetched, err := readPlan(d.place.Volume); {
	case err == nil && (!fetched.Target.Time.Equal(target.Time) || fetched.Target.BeforeTransaction != target.BeforeTransaction):
		return fmt.Errorf("the volume %s holds a restore to another target. Use an empty volume", d.place.Volume)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := d.claimVolume(); err != nil {
		return err
	}
	f := &fetcher{index: newIndex(d.dialect.Format, store), target: target, report: report}
	segments, err := f.choose(ctx)
	if err != nil {
		return err
	}
	if f.backup.Product != d.dialect.Product {
		return fmt.Errorf("%w: the base backup %s is of %s, not of %s", ErrUnreachable, f.backup.Name, f.backup.Product, d.dialect.Product)
	}
	if err := d.fetchBackup(ctx, f); err != nil {
		return fmt.Errorf("cannot restore the base backup %s: %w", f.backup.Name, err)
	}
	if err := f.writeRelayLog(ctx, segments, filepath.Join(d.place.Volume, relayDirectory)); err != nil {
		return err
	}
	if err := errors.Join(datadir.FlushEachFile(d.data()), datadir.FlushEachFile(filepath.Join(d.place.Volume, restoreDirectory))); err != nil {
		return err
	}
	return plan{Target: target, Backup: f.backup.AtLeast, End: f.format.FormatSet(f.end), LastCommit: f.lastCommit,
		RelayFiles: f.relay.files, Arguments: f.backup.Arguments}.save(d.place.Volume)
}

// claimVolume deletes only what an interrupted Fetch has written.
func (d *Driver) claimVolume() error {
	volume := d.place.Volume
	entries, err := os.ReadDir(volume)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	interrupted := mysqlfamily.Exists(filepath.Join(volume, relayDirectory))
	for _, entry := range entries {
		if name := entry.Name(); name != "lost+found" && name != restoreDirectory && (!interrupted || name != "data") {
			return fmt.Errorf("the volume %s is not empty, because it contains %s; nothing was changed. Restore to an empty volume", volume, name)
		}
	}
	if err := errors.Join(os.MkdirAll(filepath.Join(volume, relayDirectory), 0o700), durable.SyncDir(volume), os.RemoveAll(d.data())); err != nil {
		return err
	}
	return os.Mkdir(d.data(), 0o700)
}

// fetcher is one call of Fetch.
type fetcher struct {
	*index
	target archive.Target
	report func(archive.Progress)
	// before is the target's transaction, or zero.
	before GTID
	backup manifest

	// end holds the transactions of the backup and of the relay log so far.
	end        gtidset.Set
	lastCommit time.Time
	// stopped is true when the next transaction is beyond the target, and found is true if that is the transaction before.
	stopped, found bool
	relay          *relayWriter
}

// choose selects the newest base backup before the target, and returns the segments from there to the target.
func (f *fetcher) choose(ctx context.Context) (_ []segment, err error) {
	if f.target.BeforeTransaction != "" {
		if f.before, err = f.format.parseGTID(f.target.BeforeTransaction); err != nil {
			return nil, err
		}
	}
	c, err := f.read(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(c.periods, func(p period) bool { return p.Contains(f.target.Time) })
	if i < 0 {
		return nil, fmt.Errorf("%w: no interval of the store %s contains %s", ErrUnreachable, f.store.Store.Name, f.target.Time.Format(time.RFC3339Nano))
	}
	chain := c.periods[i].chain
	for _, backup := range slices.Backward(c.periods[i].backups) {
		if !backup.FinishedAt.After(f.target.Time) && !has(backup.atMost, f.before) {
			f.backup, f.end, f.lastCommit = backup, clone(backup.atLeast), backup.FinishedAt
			first, err := f.replayStart(ctx, chain, backup)
			return chain.between(chain.segments[first].through, f.target.Time), err
		}
	}
	return nil, fmt.Errorf("%w: every base backup of the interval may already contain the transaction %s", ErrUnreachable, f.target.BeforeTransaction)
}

func (d *Driver) fetchBackup(ctx context.Context, f *fetcher) error {
	parts := &partsReader{count: f.backup.Parts, open: func(number int) (io.ReadCloser, error) { return f.store.Get(ctx, partName(f.backup.Name, number)) }}
	defer parts.Close()
	decoder, err := decompressor(parts)
	if err != nil {
		return err
	}
	defer decoder.Close()
	progress, reported := archive.Progress{Step: archive.StepBackup, Total: f.backup.Bytes}, time.Time{}
	counted := io.TeeReader(decoder, writerFunc(func(p []byte) (int, error) {
		if progress.Done += int64(len(p)); time.Since(reported) >= time.Second || progress.Done == progress.Total {
			f.report(progress)
			reported = time.Now()
		}
		return len(p), nil
	}))
	if err := d.dialect.Extract(ctx, d.place.Programs, counted, d.data()); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, counted); err != nil || progress.Done != progress.Total {
		return errors.Join(fmt.Errorf("it has %d bytes instead of %d", progress.Done, progress.Total), err)
	}
	return nil
}

// partsReader joins the parts of a base backup.
type partsReader struct {
	open        func(number int) (io.ReadCloser, error)
	next, count int
	current     io.ReadCloser
}

func (r *partsReader) Read(p []byte) (n int, err error) {
	if r.current == nil {
		if r.next == r.count {
			return 0, io.EOF
		}
		if r.current, err = r.open(r.next); err != nil {
			return 0, err
		}
		r.next++
	}
	if n, err = r.current.Read(p); err == io.EOF { //nolint:errorlint // A wrapped EOF is a truncated object.
		return n, r.Close()
	}
	return n, err
}

func (r *partsReader) Close() (err error) {
	if r.current != nil {
		err, r.current = r.current.Close(), nil
	}
	return err
}

func (f *fetcher) writeRelayLog(ctx context.Context, segments []segment, directory string) error {
	f.relay = &relayWriter{format: f.format, directory: directory}
	defer f.relay.Close()
	for _, s := range segments {
		if f.report(archive.Progress{Step: archive.StepLogs, Done: f.relay.bytes}); s.idle || f.stopped {
			continue
		}
		if err := readSegment(ctx, f.format, f.store, s.name, f.copySegment); err != nil {
			return err
		}
	}
	if missing := f.backup.atMost.Subtract(f.end); len(missing) > 0 {
		return fmt.Errorf("%w: the base backup may contain the later transactions %.200s", ErrUnreachable, f.format.FormatSet(missing))
	}
	if f.target.BeforeTransaction != "" && !f.found {
		return fmt.Errorf("%w: the transaction %s did not commit between %s and %s", ErrUnreachable, f.target.BeforeTransaction,
			f.backup.FinishedAt.Format(time.RFC3339Nano), f.target.Time.Format(time.RFC3339Nano))
	}
	return f.relay.Close()
}

func (f *fetcher) copySegment(h header, content *bufio.Reader) error {
	if missing := h.start.Subtract(f.end); len(missing) > 0 {
		return fmt.Errorf("%w: the transactions up to GTID %.200s are missing before the segment", ErrUnreachable, f.format.FormatSet(missing))
	}
	b, err := openBinlogOf(f.format, content)
	if err != nil {
		return err
	}
	for _, c := range b.commits {
		// The backup ended before the target, whatever time was estimated for its transactions.
		late := c.time().After(f.target.Time) && !has(f.backup.atMost, c.GTID)
		if f.found = !late && c.GTID == f.before; late || f.found {
			f.stopped = true
			return nil
		}
		if b.copyTo = nil; !has(f.end, c.GTID) {
			b.copyTo, f.lastCommit = f.relay, c.time()
			f.format.add(f.end, c.GTID)
			if err := f.relay.continueWith(b.preamble); err != nil {
				return err
			}
		}
		if _, err := b.read(c); err != nil {
			return err
		}
	}
	return nil
}
