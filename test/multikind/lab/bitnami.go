package lab

import (
	"context"
	"path/filepath"

	"tripod.dev/tripod/test/multikind/image"
)

// LoadBitnami gives every center the image with Bitnami's layout, which a lab does not have by default.
func (l *Lab) LoadBitnami(ctx context.Context) error {
	cache := filepath.Join(l.root, cacheName)
	unlock, err := lock(ctx, cache, "images", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	base, err := image.PostgreSQL(ctx, cache, func() {})
	if err != nil {
		return err
	}
	archive, err := image.Bitnami(ctx, cache, base)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
