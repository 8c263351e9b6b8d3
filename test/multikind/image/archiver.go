package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"runtime"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	released "tripod.dev/tripod/deploy/image"
	"tripod.dev/tripod/test/toolbox/debian"
)

// ArchiverReference is the image of PostgreSQL's archiver sidecar.
const ArchiverReference = "tripod.dev/archiver:dev"

// Archiver makes the image ArchiverReference as a release does. guardPath is the binary of tripod-guard.
func (b Builder) Archiver(ctx context.Context, guardPath string) (Archive, error) {
	guard, readErr := os.ReadFile(guardPath)
	packages, err := debian.Pinned(runtime.GOARCH, debian.ArchiverImage)
	if err := errors.Join(readErr, err); err != nil {
		return Archive{}, err
	}
	sum := sha256.Sum256(fmt.Append(nil, recipe, debian.Digest(packages), sha256.Sum256(guard)))
	return cached(b.Cache, ArchiverReference, hex.EncodeToString(sum[:]), func() (v1.Image, error) {
		root, err := b.unpack(ctx, ArchiverReference, packages)
		defer os.RemoveAll(root)
		if err != nil {
			return nil, err
		}
		return released.Archiver(0, guard, root)
	})
}
