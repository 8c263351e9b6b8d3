package lab

import (
	"context"
	"path/filepath"
)

// LoadBitnami gives every center the image with Bitnami's layout, which a lab does not have by default.
func (l *Lab) LoadBitnami(ctx context.Context) error {
	cache := filepath.Join(l.root, cacheName)
	unlock, err := lock(ctx, cache, "images", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	base, err := l.imageBuilder().PostgreSQL(ctx)
	if err != nil {
		return err
	}
	archive, err := l.imageBuilder().Bitnami(ctx, base)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
