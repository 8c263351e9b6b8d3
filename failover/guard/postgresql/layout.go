package postgresql

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/internal/durable"
)

// A database that is taken over moves from its own folder to the guard's, and back at a release.
// Only names change, so a move takes the same time at any size. Every move may be killed and
// repeated, and no folder in between can be started or passes for an empty one.

// signpost keeps an image's entry point from making a new database in the folder that was left.
const (
	signpost     = "MOVED-BY-TRIPOD"
	signpostText = "tripod-guard moved this database to the directory \"data\" on this volume. `tripodctl remove protection` moves it back here.\n"
)

// vital are the entries without which PostgreSQL does not start: they leave first and arrive last.
var vital = []string{"global", "PG_VERSION"}

// notOfTheDatabase are the entries of a volume's root that stay there.
var notOfTheDatabase = []string{"tripod", "data", "run", "aside", "lost+found", ".snapshot"}

// layout is where a volume has a database without a guard, and where with one.
type layout struct{ root, own, data string }

// moveIn brings the database to the guard's folder.
func (l layout) moveIn() error {
	switch l.own {
	case l.data:
		return nil
	case l.root:
		if err := os.MkdirAll(l.data, 0o700); err != nil {
			return err
		}
		return moveEntries(l.root, l.data, true)
	}
	if exists(l.own, "PG_VERSION") {
		if err := errors.Join(removeEmpty(l.data), os.Rename(l.own, l.data)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(l.own, 0o755); err != nil {
		return err
	}
	return errors.Join(durable.WriteFile(filepath.Join(l.own, signpost), []byte(signpostText), 0o644),
		durable.SyncDir(filepath.Dir(l.own)), durable.SyncDir(l.root))
}

// moveOut is the way back, also on a standby's volume, which never had the database's own folder.
func (l layout) moveOut() error {
	if l.own == l.data || !exists(l.data) {
		return nil
	}
	if l.own != l.root && exists(l.own, "PG_VERSION") && !exists(l.data, "PG_VERSION") {
		return nil // moveIn failed before the rename, for example because the target is a mount point
	}
	if l.own == l.root {
		if err := moveEntries(l.data, l.root, false); err != nil {
			return err
		}
		return errors.Join(os.Remove(l.data), durable.SyncDir(l.root))
	}
	err := errors.Join(os.MkdirAll(filepath.Dir(l.own), 0o755), os.RemoveAll(filepath.Join(l.own, signpost)), removeEmpty(l.own))
	if err != nil {
		return err
	}
	return errors.Join(os.Rename(l.data, l.own), durable.SyncDir(filepath.Dir(l.own)), durable.SyncDir(l.root))
}

// moveEntries moves a database between a volume's root and a folder.
func moveEntries(from, to string, vitalFirst bool) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, vitals := range []bool{vitalFirst, !vitalFirst} {
		for _, entry := range entries {
			name := entry.Name()
			if slices.Contains(vital, name) != vitals || vitalFirst && slices.Contains(notOfTheDatabase, name) {
				continue
			}
			if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				return fmt.Errorf("cannot move the database: %w", err)
			}
		}
		if err := errors.Join(durable.SyncDir(to), durable.SyncDir(from)); err != nil {
			return err
		}
	}
	return nil
}

// removeEmpty fails for a folder that holds anything.
func removeEmpty(folder string) error {
	if err := os.Remove(folder); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
