package lab

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/test/multikind/image"
)

// applicationImages builds the images of other projects' applications. The make targets miniflux and gitea put their binaries into binDir.
var applicationImages = map[string]func(ctx context.Context, b image.Builder, binDir string) (image.Archive, error){
	"gitea": func(ctx context.Context, b image.Builder, binDir string) (image.Archive, error) {
		return b.Gitea(ctx, filepath.Join(binDir, "gitea"))
	},
	"java":      func(ctx context.Context, b image.Builder, _ string) (image.Archive, error) { return b.Java(ctx) },
	"mediawiki": func(ctx context.Context, b image.Builder, _ string) (image.Archive, error) { return b.MediaWiki(ctx) },
	"miniflux": func(_ context.Context, b image.Builder, binDir string) (image.Archive, error) {
		return image.Static(b.Cache, "example.test/miniflux:2", filepath.Join(binDir, "miniflux.app"))
	},
	"pgbouncer": func(ctx context.Context, b image.Builder, _ string) (image.Archive, error) { return b.PgBouncer(ctx) },
}

// Applications returns the names that LoadApplication accepts.
func Applications() []string { return slices.Sorted(maps.Keys(applicationImages)) }

// LoadApplication gives every node the image of an application.
func (l *Lab) LoadApplication(ctx context.Context, name string) error {
	build, builder := applicationImages[name], l.imageBuilder()
	if build == nil {
		return fmt.Errorf("the lab has no image of %q; choose one of %v", name, Applications())
	}
	unlock, err := lock(ctx, builder.Cache, name, l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := build(ctx, builder, l.state.BinDir)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
