package postgresql

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"tripod.dev/tripod/internal/archive"
)

// spooledPoints is how many restore points wait for a store that is down. With the default interval, they cover a day.
const spooledPoints = 288

// spoolPoint leaves a restore point for the archiver.
func spoolPoint(volume, name string, point json.RawMessage) error {
	if _, ok := archive.PointTime(name); !ok || len(point) > archive.MaxPointBytes {
		return fmt.Errorf("the restore point %q has an invalid name, or exceeds %d bytes", name, archive.MaxPointBytes)
	}
	root, err := os.OpenRoot(volume)
	if err != nil {
		return err
	}
	defer root.Close()
	const partial = archive.PointSpool + ".partial"
	if err := errors.Join(root.MkdirAll(archive.PointSpool, 0o755), root.RemoveAll(partial)); err != nil {
		return err
	}
	file, err := root.OpenFile(partial, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(point)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := root.Rename(partial, path.Join(archive.PointSpool, path.Base(name))); err != nil {
		return err
	}
	entries, err := fs.ReadDir(root.FS(), archive.PointSpool)
	for _, entry := range entries[:max(0, len(entries)-spooledPoints)] {
		err = errors.Join(err, root.Remove(path.Join(archive.PointSpool, entry.Name())))
	}
	return err
}
