package mysqlfamily

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
)

const (
	// UnusedMarker marks a data directory that is complete, and that no client has reached yet.
	UnusedMarker = "tripod.unused"
	// ApplyFailureFile says why the replica cannot follow its primary. A start that succeeds removes it.
	ApplyFailureFile = "tripod.apply-failure"
	// NewData is the directory in which a data directory is built.
	NewData = "data.new"
	// OldData briefly holds the data directory that is replaced.
	OldData = "data.old"
)

// RememberApplyFailure records on the volume why the copy needs a new clone, and returns the reason.
func (p *Place) RememberApplyFailure(reason error) error {
	return errors.Join(reason, durable.WriteFile(p.Data(ApplyFailureFile), []byte(reason.Error()), 0o600))
}

// Aside returns the directory for the data that is set aside at an epoch.
func (p *Place) Aside(epoch int64) string {
	return p.Volume.Path("tripod", "aside", fmt.Sprint("epoch-", epoch))
}

// RetiredPath returns where a clone moves the present data directory.
func (p *Place) RetiredPath(epoch int64, keepAside bool) (string, error) {
	old := p.Volume.Path(OldData)
	switch {
	case keepAside:
		old = filepath.Join(p.Aside(epoch), "data-"+time.Now().UTC().Format("20060102T150405Z"))
	case Exists(p.Data(ApplyFailureFile)):
		// The applier may have failed because the primary lacks a row that only this copy has. The
		// latest such copy is kept, so that the volume never needs space for more than two.
		old = p.Volume.Path("tripod", "aside", "apply-failure")
		if err := os.RemoveAll(old); err != nil {
			return "", err
		}
	}
	return old, nil
}

// Swap moves the present copy to old, and the new one into its place.
func (p *Place) Swap(old string) error {
	if err := errors.Join(os.MkdirAll(filepath.Dir(old), 0o700), os.RemoveAll(p.Volume.Path(OldData))); err != nil {
		return err
	}
	if err := os.Rename(p.Data(), old); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Dir(old)), p.FinishSwap())
}

// FinishSwap also ends a swap that a crash has interrupted.
func (p *Place) FinishSwap() error {
	if !Exists(p.Data()) && Exists(p.Volume.Path(NewData, UnusedMarker)) {
		if err := os.Rename(p.Volume.Path(NewData), p.Data()); err != nil {
			return err
		}
	}
	if err := durable.SyncDir(p.Volume.Path()); err != nil || !Exists(p.Data(UnusedMarker)) {
		return err
	}
	return os.RemoveAll(p.Volume.Path(OldData))
}

// Vacant fails when the volume, of which the guard remembers no copy, holds a database or
// anything else where the copy would go.
func (p *Place) Vacant() error {
	root := p.Volume.Path() + "/" // the volume may be a link
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil && filepath.Base(path) != "lost+found":
			return fmt.Errorf("cannot check whether the volume already holds a database: %w", err)
		case path == p.Volume.Path(NewData), path == p.Data() && Exists(p.Data(UnusedMarker)), path == p.Volume.Path("tripod"):
			return fs.SkipDir
		case entry.Name() == "ibdata1", entry.Name() == "aria_log_control", filepath.Dir(path) == p.Data(), filepath.Dir(path) == p.Volume.Path(OldData):
			return fmt.Errorf("cannot create the database, because the directory %s contains files that Tripod did not create; nothing was changed. "+
				"Use an empty volume and restore a dump into the new database, or move those files off the volume", filepath.Dir(path))
		}
		return nil
	})
}

// KeepCopy copies a file into a directory, unless an earlier attempt has: that copy may hold more.
func KeepCopy(file, directory string) error {
	kept := filepath.Join(directory, filepath.Base(file))
	if err := os.MkdirAll(directory, 0o700); err != nil || Exists(kept) {
		return err
	}
	in, err := nofollow.Open(file)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := nofollow.Create(kept + ".new")
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return err
	}
	return errors.Join(durable.Rename(out.Name(), kept), durable.SyncDir(filepath.Dir(directory)))
}
