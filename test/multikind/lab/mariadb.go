package lab

import (
	"context"
	"path/filepath"

	"tripod.dev/tripod/test/multikind/image"
)

// LoadMariaDB gives every center the image of MariaDB, which a lab does not have by itself.
func (l *Lab) LoadMariaDB(ctx context.Context) error {
	cache := filepath.Join(l.root, cacheName)
	unlock, err := lock(ctx, cache, "mariadb", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := image.MariaDB(ctx, cache)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
