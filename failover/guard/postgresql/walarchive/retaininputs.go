package walarchive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/postgresql"
	"tripod.dev/tripod/internal/archive"
)

// retainInputs describes the files that change before Retain has new work, so that most ticks start no PostgreSQL backend.
// PostgreSQL rewrites pg_control at each start and at each checkpoint, and only a checkpoint invalidates a slot.
// The result is empty if a slot may hold more than limit, or has exceeded it, because only the database can tell then.
func (d *driver) retainInputs(config archive.Config, limit int64) string {
	control, controlErr := os.Stat(d.data("global", "pg_control"))
	files, walErr := os.ReadDir(d.data("pg_wal"))
	if errors.Join(controlErr, walErr) != nil {
		return ""
	}
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			limit -= info.Size()
		}
	}
	var stores []string
	for _, store := range config.Stores {
		if stores = append(stores, store.Name); !d.slot(nil, store.Name).exceededAt().IsZero() {
			return ""
		}
	}
	if limit < 0 {
		return ""
	}
	slots, _ := filepath.Glob(d.data("pg_replslot", postgresql.ArchiveSlotPrefix+"*"))
	return fmt.Sprint(control.ModTime(), slots, stores)
}
