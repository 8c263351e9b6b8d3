package lab

import (
	"context"
	"path/filepath"

	"tripod.dev/tripod/test/multikind/image"
)

// LoadNetworkTools gives every node the stand-ins for the images socat and netshoot.
func (l *Lab) LoadNetworkTools(ctx context.Context) error {
	unlock, err := lock(ctx, filepath.Join(l.root, cacheName), "network-tools", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	for _, reference := range []string{image.SocatReference, image.NetshootReference} {
		archive, err := l.imageBuilder().NetworkTools(ctx, reference)
		if err != nil {
			return err
		}
		if err := l.loadEverywhere(ctx, archive); err != nil {
			return err
		}
	}
	return nil
}
