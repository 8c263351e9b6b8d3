package image

import (
	"context"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/toolbox/debian"
)

// PgBouncer makes a stand-in for the default image of poolers, from Debian's build of the same version.
func (b Builder) PgBouncer(ctx context.Context) (Archive, error) {
	return b.build(ctx, packageImage{
		reference: v1alpha1.DefaultPoolerImage, set: debian.PgBouncerImage,
		adapt: func(root string) error { return b.addUsers(ctx, root, "", "") },
		finish: func(files v1.Layer) (v1.Image, error) {
			return assemble(files, v1.Config{Env: []string{"PATH=/usr/sbin:/usr/bin"}})
		},
	})
}
