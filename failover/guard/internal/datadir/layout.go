// Package datadir moves the data directory of a database that is taken over into the guard's directory,
// and back. It only renames, so the duration does not depend on the size. An interrupted move can be repeated.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/internal/durable"
)

// signpost keeps an image's entrypoint from creating a database in the directory that was left.
const (
	signpost     = "MOVED-BY-TRIPOD"
	signpostText = "tripod-guard moved this database to the directory \"data\" on this volume. `tripodctl remove protection` moves it back here.\n"
)

// fileSystemEntries belong to the file system, and the database's user often cannot read them.
var fileSystemEntries = []string{"lost+found", ".snapshot"}

// reserved are the entries of a volume's root that belong to the guard or to the file system.
var reserved = append([]string{"tripod", "data", "run"}, fileSystemEntries...)

// Layout describes where a volume holds its database.
type Layout struct {
	// Root is the volume. Original is the data directory without the guard, and Data the one with it.
	Root, Original, Data string
	// Essential are the entries without which the server does not start. They leave Original first,
	// and return last. The first of them identifies a data directory.
	Essential []string
	// Aside is another entry of Root that does not belong to the database.
	Aside string
}

// MoveIn moves the database to Data. It first flushes what the database's installer and server have left unflushed.
func (l Layout) MoveIn() error {
	if err := Flush(l.Root); err != nil {
		return err
	}
	switch l.Original {
	case l.Data:
		return nil
	case l.Root:
		if err := os.MkdirAll(l.Data, 0o700); err != nil {
			return err
		}
		return l.moveEntries(l.Root, l.Data)
	}
	if exists(l.Original, l.Essential[0]) {
		if err := errors.Join(removeEmpty(l.Data), os.Rename(l.Original, l.Data)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(l.Original, 0o755); err != nil {
		return err
	}
	return errors.Join(durable.WriteFile(filepath.Join(l.Original, signpost), []byte(signpostText), 0o644),
		durable.SyncDir(filepath.Dir(l.Original)), durable.SyncDir(l.Root))
}

// MoveOut moves the database to Original, which a former standby's volume does not have yet.
func (l Layout) MoveOut() error {
	if l.Original == l.Data || !exists(l.Data) {
		return nil
	}
	if l.Original != l.Root && exists(l.Original, l.Essential[0]) && !exists(l.Data, l.Essential[0]) {
		return nil // MoveIn failed before the rename, for example because the target is a mount point
	}
	if l.Original == l.Root {
		if err := l.moveEntries(l.Data, l.Root); err != nil {
			return err
		}
		return errors.Join(os.Remove(l.Data), durable.SyncDir(l.Root))
	}
	err := errors.Join(os.MkdirAll(filepath.Dir(l.Original), 0o755), os.RemoveAll(filepath.Join(l.Original, signpost)), removeEmpty(l.Original))
	if err != nil {
		return err
	}
	return errors.Join(os.Rename(l.Data, l.Original), durable.SyncDir(filepath.Dir(l.Original)), durable.SyncDir(l.Root))
}

// moveEntries moves a database between Root and Data. It never replaces a file in Data.
func (l Layout) moveEntries(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	inward := to == l.Data
	for _, essential := range []bool{inward, !inward} {
		for _, entry := range entries {
			name := entry.Name()
			if slices.Contains(l.Essential, name) != essential || inward && (name == l.Aside || slices.Contains(reserved, name)) {
				continue
			}
			if inward && exists(to, name) {
				return fmt.Errorf("cannot move the database, because both %s and %s contain %s", from, to, name)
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

// removeEmpty fails for a directory that holds anything.
func removeEmpty(directory string) error {
	if err := os.Remove(directory); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func exists(elements ...string) bool {
	_, err := os.Lstat(filepath.Join(elements...))
	return err == nil
}
