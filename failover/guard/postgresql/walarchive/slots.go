package walarchive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/postgresql"
	"tripod.dev/tripod/internal/archive"
)

var notInSlotNames = regexp.MustCompile(`[^a-z0-9]`)

// slot is the physical replication slot that retains WAL for one store.
type slot struct {
	*driver
	db   *database
	name string
}

func (d *driver) slot(db *database, store string) slot {
	digest := sha256.Sum256([]byte(store))
	return slot{d, db, fmt.Sprintf("%s%.32s_%x", postgresql.ArchiveSlotPrefix, notInSlotNames.ReplaceAllString(store, "_"), digest[:4])}
}

// Retain succeeds while PostgreSQL is stopped, because no WAL is written or removed then.
func (d *driver) Retain(ctx context.Context, config archive.Config) error {
	d.cleaned.Do(d.removeStaleDirectories)
	var space syscall.Statfs_t
	spaceErr := syscall.Statfs(d.data("pg_wal"), &space)
	// A slot never holds more than is still free, whatever the budget and max_slot_wal_keep_size allow.
	limit := min(wal.LSN(config.LogBudget), wal.LSN(space.Bavail)*wal.LSN(space.Bsize))
	inputs := d.retainInputs(config, int64(limit))
	if inputs != "" && d.retained.Load() == inputs {
		return nil
	}
	d.retained.Store("")
	db, err := d.connect(ctx)
	if errors.Is(err, errNotRunning) {
		return nil
	} else if err != nil {
		return err
	}
	defer db.close(ctx)
	if spaceErr != nil {
		return fmt.Errorf("the archiver cannot read %s. Mount the WAL volume in its container: %w", d.data("pg_wal"), spaceErr)
	}
	// The inputs are kept only if this call has not changed them, so that a later return to them counts as a change.
	if err = d.retainSlots(ctx, db, config, limit); err == nil && d.retainInputs(config, int64(limit)) == inputs {
		d.retained.Store(inputs)
	}
	return err
}

func (d *driver) retainSlots(ctx context.Context, db *database, config archive.Config, limit wal.LSN) (err error) {
	var wanted []string
	for _, store := range config.Stores {
		s := d.slot(db, store.Name)
		wanted = append(wanted, s.name)
		if failed := s.retain(ctx, limit); failed != nil {
			err = errors.Join(err, fmt.Errorf("cannot retain WAL for the store %s in the replication slot %s: %w", store.Name, s.name, failed))
		}
	}
	_, dropErr := db.query(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "+
		"WHERE starts_with(slot_name, '%s') AND slot_name <> ALL ('{%s}')", postgresql.ArchiveSlotPrefix, strings.Join(wanted, ","))
	return errors.Join(err, dropErr)
}

func (s slot) retain(ctx context.Context, limit wal.LSN) error {
	position, exists, err := s.position(ctx)
	switch now := s.db.position; {
	case err != nil:
		return err
	case !exists:
		// A new slot starts at the last checkpoint, which may be further back than the budget.
		return errors.Join(s.create(ctx), s.advance(ctx, now-min(now, limit/2)))
	case position == 0: // PostgreSQL has invalidated the slot.
		return errors.Join(s.change(ctx, "SELECT pg_drop_replication_slot('%s')", s.name), s.create(ctx), s.markExceeded())
	case !s.exceededAt().IsZero():
		return s.advance(ctx, now)
	case position+limit < now:
		return errors.Join(s.advance(ctx, now), s.markExceeded())
	}
	return nil
}

// position is zero for a slot that is missing or invalid.
func (s slot) position(ctx context.Context) (position wal.LSN, exists bool, _ error) {
	err := s.db.scan(ctx, fmt.Sprintf(`SELECT coalesce(min(restart_lsn) FILTER (WHERE wal_status <> 'lost'), '0/0'), count(*) > 0
		FROM pg_replication_slots WHERE slot_name = '%s'`, s.name), &position, &exists)
	return position, exists, err
}

func (s slot) create(ctx context.Context) error {
	return s.change(ctx, "SELECT pg_create_physical_replication_slot('%s', true)", s.name)
}

// advance never moves the slot back.
func (s slot) advance(ctx context.Context, to wal.LSN) error {
	if !s.db.primary {
		to = min(to, s.db.position)
	}
	return s.change(ctx, `SELECT pg_replication_slot_advance(slot_name, '%[2]v') FROM pg_replication_slots
		WHERE slot_name = '%[1]s' AND restart_lsn < '%[2]v' AND wal_status <> 'lost'`, s.name, to)
}

func (s slot) change(ctx context.Context, format string, args ...any) error {
	s.slotChanges.Lock()
	defer s.slotChanges.Unlock()
	_, err := s.db.query(ctx, format, args...)
	return err
}

// exceededFile exists from the moment that the budget is exceeded until archiving resumes. The slot retains nothing meanwhile.
func (s slot) exceededFile() string {
	return filepath.Join(s.place.Volume, "archiver", s.name+".exceeded")
}

func (s slot) markExceeded() error {
	if err := os.MkdirAll(filepath.Dir(s.exceededFile()), 0o755); err != nil {
		return err
	}
	return nofollow.WriteFile(s.exceededFile(), nil, 0o600)
}

func (s slot) exceededAt() time.Time {
	info, err := os.Stat(s.exceededFile())
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// release frees the WAL that the primaries of the replica's lineage have archived or skipped.
func (s slot) release(ctx context.Context, tail []part) error {
	if err := s.advance(ctx, s.db.frontier(tail)); err != nil {
		return fmt.Errorf("cannot advance the replication slot %s: %w", s.name, err)
	}
	exceeded := s.exceededAt()
	for _, p := range tail {
		if !exceeded.IsZero() && s.db.includes(p) && p.through.After(exceeded) {
			if err := os.Remove(s.exceededFile()); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
