package lab

import (
	"context"
	"path/filepath"
)

// LoadArchiver gives every node the image of PostgreSQL's archiver sidecar, which a new lab does not have.
func (l *Lab) LoadArchiver(ctx context.Context) error {
	builder := l.imageBuilder()
	unlock, err := lock(ctx, builder.Cache, "archiver", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := builder.Archiver(ctx, filepath.Join(l.state.BinDir, "tripod-guard"))
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
