package lab

import (
	"context"
	"path/filepath"

	"tripod.dev/tripod/test/multikind/image"
)

// LoadMiniflux gives every node the image example.test/miniflux:2, which holds the binary that `make miniflux` builds.
func (l *Lab) LoadMiniflux(ctx context.Context) error {
	cache := l.imageBuilder().Cache
	unlock, err := lock(ctx, cache, "miniflux", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := image.Static(cache, "example.test/miniflux:2", filepath.Join(l.state.BinDir, "miniflux.app"))
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
