package postgresql

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tripod.dev/tripod/internal/archive"
)

// ArchiveSlotPrefix starts the names of the replication slots in which the archiver sidecar retains WAL.
const ArchiveSlotPrefix = "tripod_archive_"

const (
	// archiverStartup is how long after the database the sidecar may start.
	archiverStartup = time.Minute
	// archiverAbsence is the age of the sidecar's last report at which the sidecar counts as removed.
	archiverAbsence = time.Hour
)

// dropOrphanedArchiveSlots frees the WAL of an archiver that has been removed from the pod, and so cannot do that itself.
func (u *upkeep) dropOrphanedArchiveSlots(ctx context.Context, started time.Time) error {
	if slots, _ := filepath.Glob(u.data("pg_replslot", ArchiveSlotPrefix+"*")); len(slots) == 0 || time.Since(started) < archiverStartup {
		return nil
	}
	if report, err := os.Stat(u.volume.Path(archive.StatusFile)); err != nil || time.Since(report.ModTime()) < archiverAbsence {
		return nil // A new sidecar creates its slots before its first report.
	}
	const drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE starts_with(slot_name, '" + ArchiveSlotPrefix + "')"
	if _, err := u.ask(ctx, drop); err != nil {
		return fmt.Errorf("cannot drop the replication slots of a removed archiver: %w", err)
	}
	return nil
}
