package lab

import (
	"context"
	"path/filepath"
)

// LoadMariaDB gives every center the image of MariaDB, which a lab does not have by itself.
func (l *Lab) LoadMariaDB(ctx context.Context) error {
	cache := filepath.Join(l.root, cacheName)
	unlock, err := lock(ctx, cache, "mariadb", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := l.imageBuilder().MariaDB(ctx)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
