package walarchive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/durable"
)

// planFile is on the volume of a restore. It marks the volume as one that Fetch may erase until the plan is complete.
const planFile = "archiver/recovery.json"

// plan is what Fetch tells Recover.
type plan struct {
	Target   archive.Target `json:"target"`
	Complete bool           `json:"complete"`
	// Lineage ends with the timeline of Stop. The recovery replays the records from Start to just before Stop.
	Lineage    lineage           `json:"lineage"`
	Start      wal.LSN           `json:"start"`
	Stop       wal.LSN           `json:"stop"`
	LastCommit time.Time         `json:"lastCommit"`
	Options    map[string]string `json:"options,omitempty"`
}

func readPlan(volume string) (p plan, _ error) {
	content, err := nofollow.ReadFile(filepath.Join(volume, planFile))
	if err != nil {
		return p, err
	}
	return p, json.Unmarshal(content, &p)
}

func (p plan) write(volume string) error {
	name := filepath.Join(volume, planFile)
	content, err := json.Marshal(p)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o755), durable.SyncDir(volume)); err != nil {
		return err
	}
	return durable.WriteFile(name, content, 0o600)
}

func (d *driver) Fetch(ctx context.Context, store bucket.Bucket, target archive.Target, report func(archive.Progress)) error {
	switch earlier, err := readPlan(d.place.Volume); {
	case errors.Is(err, fs.ErrNotExist):
		if err := requireEmpty(d.place.Volume); err != nil {
			return err
		}
	case err != nil:
		return err
	case earlier.Complete && earlier.Target.Time.Equal(target.Time) && earlier.Target.BeforeTransaction == target.BeforeTransaction:
		return nil
	case earlier.Complete:
		return fmt.Errorf("the volume %s holds a restore to another target. Use a new volume", d.place.Volume)
	}
	r := d.open(store)
	found, err := r.survey(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(found.spans, func(s span) bool { return s.Contains(target.Time) })
	if i < 0 {
		return fmt.Errorf("the store %s cannot restore %s, because that time is in none of its intervals", store.Store.Name, target.Time.Format(time.RFC3339Nano))
	}
	s, b := found.spans[i], found.spans[i].newestBackup(target.Time)
	isTarget, err := matcher(target)
	if err != nil {
		return err
	}
	p := plan{Target: target, Start: b.Start, Options: b.Options}
	if err := p.write(d.place.Volume); err != nil {
		return err
	}
	if err := r.fetchBackup(ctx, b, report); err != nil {
		return err
	}
	stop, end, err := r.fetchWAL(ctx, s, b, isTarget, report)
	if err != nil {
		return err
	}
	p.Complete, p.Lineage, p.Stop, p.LastCommit = true, s.until(stop.lsn), stop.lsn, stop.lastCommit
	if err := d.prepareRecovery(s.lineage, p, end); err != nil {
		return fmt.Errorf("cannot prepare the recovery: %w", err)
	}
	return p.write(d.place.Volume)
}

func requireEmpty(volume string) error {
	entries, err := os.ReadDir(volume)
	for _, entry := range entries {
		if entry.Name() != "lost+found" && entry.Name() != filepath.Dir(planFile) {
			return fmt.Errorf("a restore needs an empty volume, but %s contains %s. Nothing was changed", volume, entry.Name())
		}
	}
	return err
}

var errNotReached = errors.New("the archived WAL does not reach the target")

// matcher returns a function that recognizes the point at which the recovery stops.
func matcher(target archive.Target) (func(commit) (point, bool, error), error) {
	if target.BeforeTransaction == "" {
		return func(c commit) (point, bool, error) {
			if c.at.After(target.Time) {
				return c.before, true, nil
			}
			return point{}, false, nil
		}, nil
	}
	// pg_current_xact_id() has an epoch in its upper half, which the WAL lacks.
	xid, err := strconv.ParseUint(target.BeforeTransaction, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%q is not a transaction ID of PostgreSQL, which is a number", target.BeforeTransaction)
	}
	return func(c commit) (point, bool, error) {
		if c.at.After(target.Time.Add(disorder)) {
			return point{}, false, errNotReached
		}
		return c.before, c.xid == uint32(xid) && !c.at.After(target.Time), nil
	}, nil
}

// restoredShare matches the end of pgBackRest's message about a restored file.
var restoredShare = regexp.MustCompile(`, (\d+\.\d+)%\)`)

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

func (r *repository) fetchBackup(ctx context.Context, b backup, report func(archive.Progress)) error {
	tablespaces := filepath.Join(r.place.Volume, "tablespaces")
	if err := errors.Join(os.RemoveAll(r.data()), os.RemoveAll(tablespaces), os.Mkdir(r.data(), 0o700)); err != nil {
		return err
	}
	report(archive.Progress{Step: archive.StepBackup, Total: b.Bytes})
	return r.run(ctx, command{name: "restore", stanza: b.Stanza,
		args: []string{"--pg1-path=" + r.data(), "--set=" + b.Label, "--type=none", "--tablespace-map-all=" + tablespaces,
			"--process-max=2", "--log-level-console=detail"},
		stdout: writerFunc(func(log []byte) {
			if matches := restoredShare.FindAllSubmatch(log, -1); matches != nil {
				percent, _ := strconv.ParseFloat(string(matches[len(matches)-1][1]), 64)
				report(archive.Progress{Step: archive.StepBackup, Done: int64(percent / 100 * float64(b.Bytes)), Total: b.Bytes})
			}
		})})
}

// fetchWAL downloads segments into pg_wal until it finds the target. It also returns the end of the last segment.
func (r *repository) fetchWAL(ctx context.Context, s span, b backup, isTarget func(commit) (point, bool, error), report func(archive.Progress)) (
	stop point, end wal.LSN, _ error) {
	reader := newCommitReader(s.Version, func(c commit) (err error) {
		var found bool
		// The data is not consistent before the end of the backup.
		if stop, found, err = isTarget(c); found && c.lsn >= b.Stop {
			return errStop
		}
		return err
	})
	first := s.segmentOf(b.Start)
	report(archive.Progress{Step: archive.StepLogs})
	err := r.stream(ctx, s, first, func(segment wal.LSN, content []byte) error {
		end = segment + s.SegmentSize
		padded := make([]byte, s.SegmentSize)
		copy(padded, content)
		if err := durable.WriteFile(r.data("pg_wal", s.fileName(segment)), padded, 0o600); err != nil {
			return err
		}
		report(archive.Progress{Step: archive.StepLogs, Done: int64(end - first)})
		return reader.read(segment, content)
	})
	switch {
	case errors.Is(err, errStop):
		if stop.lastCommit.IsZero() { // Nothing was committed since the start of the backup.
			stop.lastCommit = b.StartedAt
		}
		stop.lsn = max(stop.lsn, b.Stop)
		return stop, end, nil
	case err == nil || errors.Is(err, errNotReached):
		return stop, end, fmt.Errorf("%w: it has no such commit after the base backup %s. Check the transaction ID and the time", errNotReached, b.Name)
	}
	return stop, end, err
}

// prepareRecovery writes the files with which PostgreSQL follows the plan's lineage. The WAL was downloaded along a
// longer one, so the last segment may have the name of a timeline that starts after the target.
func (d *driver) prepareRecovery(downloaded lineage, p plan, end wal.LSN) error {
	for segment := downloaded.segmentOf(p.Stop); segment < end; segment += downloaded.SegmentSize {
		if err := durable.Rename(d.data("pg_wal", downloaded.fileName(segment)), d.data("pg_wal", p.Lineage.fileName(segment))); err != nil {
			return err
		}
	}
	// The settings of ALTER SYSTEM would override the restore's isolation.
	files := map[string]string{"recovery.signal": "", "postgresql.auto.conf": ""}
	for l := p.Lineage; len(l.Timelines) > 1; l.Timelines = l.Timelines[:len(l.Timelines)-1] {
		name, content := l.historyFile()
		files[filepath.Join("pg_wal", name)] = content
	}
	for name, content := range files {
		if err := durable.WriteFile(d.data(name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	return nil
}
