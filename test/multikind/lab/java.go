package lab

import (
	"context"
	"path/filepath"
)

// LoadJava gives every node the image with a JVM, HikariCP and pgJDBC.
func (l *Lab) LoadJava(ctx context.Context) error {
	unlock, err := lock(ctx, filepath.Join(l.root, cacheName), "java", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := l.imageBuilder().Java(ctx)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
