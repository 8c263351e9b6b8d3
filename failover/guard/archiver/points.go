package archiver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// pointUploader copies the restore points that the guard has spooled to one store.
type pointUploader struct {
	volume string
	bucket bucket.Bucket
	// uploaded is the name of the newest point that this process has uploaded.
	uploaded string
}

func (u *pointUploader) upload(ctx context.Context) error {
	root, err := os.OpenRoot(u.volume)
	if err != nil {
		return err
	}
	defer root.Close()
	entries, _ := fs.ReadDir(root.FS(), archive.PointSpool) // Only the volumes of cells have it.
	for _, entry := range entries {
		if _, ok := archive.PointTime(entry.Name()); !ok || !entry.Type().IsRegular() || entry.Name() <= u.uploaded {
			continue
		}
		file, err := root.Open(path.Join(archive.PointSpool, entry.Name()))
		if errors.Is(err, fs.ErrNotExist) { // The guard has pruned the spool.
			continue
		} else if err != nil {
			return err
		}
		text, err := io.ReadAll(io.LimitReader(file, archive.MaxPointBytes))
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
		if err := u.bucket.Put(ctx, archive.PointPrefix+entry.Name(), bytes.NewReader(text)); err != nil {
			return err
		}
		u.uploaded = entry.Name()
	}
	return nil
}

// expirePoints deletes the restore points before a time.
func expirePoints(ctx context.Context, b bucket.Bucket, before time.Time) error {
	objects, err := b.List(ctx, archive.PointPrefix)
	for _, o := range objects {
		if at, ok := archive.PointTime(o.Name); err == nil && ok && at.Before(before) {
			err = b.Delete(ctx, o.Name)
		}
	}
	return err
}
