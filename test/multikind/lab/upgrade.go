package lab

import (
	"context"
	"path/filepath"

	"tripod.dev/tripod/test/multikind/image"
)

// ReplaceHubMember ends a center's hub member in order, if BinDir has another tripod-hub by
// now, and starts that program. It does not wait until the member is ready.
func (l *Lab) ReplaceHubMember(ctx context.Context, center string) error {
	plan, err := l.plan(center)
	if err != nil {
		return err
	}
	b, err := l.ensurePower(ctx, plan)
	if err != nil {
		return err
	}
	defer b.Close()
	return l.startHub(ctx, b)
}

// AwaitHub waits until every hub member is ready. It fails with the end of the log of a
// member that has ended.
func (l *Lab) AwaitHub(ctx context.Context) error {
	_, err := l.awaitHub(ctx)
	return err
}

// LoadImage gives every node an image of one static program. No pod is replaced.
func (l *Lab) LoadImage(ctx context.Context, reference, program string) error {
	archive, err := image.Static(filepath.Join(l.root, cacheName), reference, program)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}

func (l *Lab) loadEverywhere(ctx context.Context, archive image.Archive) error {
	images := newImagery(l)
	images.archives = []image.Archive{archive}
	close(images.done)
	for _, plan := range l.machines() {
		b, err := l.ensurePower(ctx, plan)
		if err != nil {
			return err
		}
		_, err = images.load(ctx, b)
		_ = b.Close() // only read from
		if err != nil {
			return err
		}
	}
	return nil
}
