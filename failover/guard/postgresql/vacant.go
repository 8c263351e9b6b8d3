package postgresql

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Vacant fails when PostgreSQL's files are anywhere on a volume of which the guard remembers
// no copy. A new database would hide them, and a base copy might replace them. The database
// that is to be taken over does not count: Copy looks for that itself.
func (e *Copies) Vacant() error {
	root := e.volume.Path() + "/" // the volume may be a link
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist), err != nil && filepath.Base(path) == "lost+found":
			return nil
		case err != nil:
			return fmt.Errorf("cannot check whether the volume already holds a database: %w", err)
		case entry.Type().IsRegular():
			return nil
		case entry.IsDir() && adopter(*e).holds(path), entry.IsDir() && e.unfinished(path):
			return fs.SkipDir
		case exists(path, "PG_VERSION") || exists(path, "global", "pg_control"):
			return fmt.Errorf("the directory %s contains a PostgreSQL database that Tripod did not create, so nothing was changed. "+
				"Let Tripod manage that database with `tripodctl protect`, or move its files off the volume", path)
		}
		return nil
	})
}

// spareAdopted keeps a base copy from a volume whose database was to be taken over: the
// Dataset names another cluster first, or this cluster has a database of the same name.
func (e *Copies) spareAdopted() error {
	var memory struct{ Formed bool }
	if err := e.volume.Load(&memory); err != nil || memory.Formed || e.cfg.Adopt == "" {
		return err
	}
	if exists(adopter(*e).begun()) || exists(e.cfg.Adopt, "PG_VERSION") && !e.unfinished(filepath.Clean(e.cfg.Adopt)) {
		return fmt.Errorf("a standby needs an empty volume, but the directory %s contains a PostgreSQL database, so nothing was changed. "+
			"Only the first entry in the Dataset's spec.members can keep an existing database",
			e.cfg.Adopt)
	}
	return nil
}

// unfinished is true for a folder that a guard was filling when it ended. No server has run
// in such a folder.
func (e *Copies) unfinished(path string) bool {
	switch path {
	case e.volume.Path("data.form"), e.volume.Path("data.new"):
	case e.data():
		if !exists(path, formed) && !exists(path, complete) {
			return false
		}
	default:
		return false
	}
	return !exists(path, "postmaster.opts")
}

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}
