// Package saved lists, queries and deletes the data that re-clones and rewinds have saved on a volume.
// It runs beside the guard, and touches neither the guard's state nor the live database.
package saved

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"tripod.dev/tripod/failover/guard"
)

// Store is the saved data of one volume.
type Store struct {
	// Volume is an absolute path.
	Volume string
	Kind   guard.Kind
	Place  guard.Place
}

// Entry is a whole data directory, or else the WAL or binlog files that a rewind has saved.
type Entry struct {
	Name, Path string
	Database   bool
	// paths are the entry's own files and directories. MariaDB saves data directories beside the binlog files of the same epoch.
	paths []string
}

// Size returns the bytes of the entry's readable files on the volume.
func (e Entry) Size() (size int64) {
	for _, path := range e.paths {
		_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error { // the callback never fails
			if err == nil && info.Mode().IsRegular() {
				size += info.Size()
			}
			return nil
		})
	}
	return size
}

func (s Store) root() string { return filepath.Join(s.Volume, "tripod", "aside") }

// List returns all entries.
func (s Store) List() ([]Entry, error) {
	if _, err := os.Stat(filepath.Dir(s.root())); err != nil {
		return nil, fmt.Errorf("cannot find tripod-guard's volume. Run this command in the database container, or set --volume: %w", err)
	}
	return s.scan("")
}

func (s Store) scan(name string) (entries []Entry, _ error) {
	own := Entry{Name: name, Path: filepath.Join(s.root(), name)}
	children, err := os.ReadDir(own.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	own.Database = slices.ContainsFunc(children, func(c fs.DirEntry) bool { return c.Name() == "PG_VERSION" || c.Name() == "mysql" })
	for _, child := range children {
		if nested := name == "" || !own.Database && strings.HasPrefix(child.Name(), "data-"); !nested || !child.IsDir() {
			own.paths = append(own.paths, filepath.Join(own.Path, child.Name()))
			continue
		}
		found, err := s.scan(filepath.Join(name, child.Name()))
		if err != nil {
			return nil, err
		}
		entries = append(entries, found...)
	}
	if name != "" && len(own.paths) > 0 {
		entries = append(entries, own)
	}
	return entries, nil
}

func (s Store) find(name string) (Entry, error) {
	entries, err := s.List()
	if err != nil {
		return Entry{}, err
	}
	if i := slices.IndexFunc(entries, func(e Entry) bool { return e.Name == name }); i >= 0 {
		return entries[i], nil
	}
	return Entry{}, fmt.Errorf("the volume has no saved data named %q. To see the names: tripod-guard saved list", name)
}

// lock excludes other queries and deletions until every process has closed the file.
func (s Store) lock() (*os.File, error) {
	directory, err := os.Open(s.root()) // a lock file could not be created on a full volume
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(directory.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		directory.Close()
		return nil, fmt.Errorf("another tripod-guard saved command is using the saved data. Try again when it has ended: %w", err)
	}
	return directory, nil
}

// Delete removes an entry permanently. It fails while a query runs.
func (s Store) Delete(name string) error {
	entry, err := s.find(name)
	if err != nil {
		return err
	}
	lock, err := s.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if entry.Database && s.Kind.DeleteSaved != nil {
		return s.Kind.DeleteSaved(s.Volume, entry.Path)
	}
	for _, path := range entry.paths {
		err = errors.Join(err, os.RemoveAll(path))
	}
	_ = os.Remove(entry.Path) // the directory stays if it contains another entry
	return err
}
