package archiver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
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

// FindPoint returns the last restore point up to a time.
func FindPoint(ctx context.Context, b bucket.Bucket, until time.Time) (point archive.Point, _ error) {
	objects, err := b.List(ctx, archive.PointPrefix)
	if err != nil {
		return point, err
	}
	var earliest time.Time
	for _, o := range slices.Backward(objects) {
		if at, ok := archive.PointTime(o.Name); ok && !at.After(until) {
			err := b.GetJSON(ctx, o.Name, &point)
			return point, err
		} else if ok {
			earliest = at
		}
	}
	if earliest.IsZero() {
		return point, fmt.Errorf("the archive of Dataset %s has no restore points. The hub records them only while every cell of a KeySpace is archived",
			b.ID.Dataset)
	}
	return point, fmt.Errorf("the earliest restore point is from %s", earliest.Format(time.RFC3339Nano))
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
