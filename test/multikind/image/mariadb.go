package image

import (
	"context"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/test/toolbox/debian"
)

// MariaDBReference is the lab's MariaDB image.
const MariaDBReference = "tripod.dev/mariadb:10.11"

// MariaDB makes the image MariaDBReference.
func (b Builder) MariaDB(ctx context.Context) (Archive, error) {
	return b.build(ctx, packageImage{
		reference: MariaDBReference, set: debian.MariaDBImage,
		adapt: func(root string) error {
			return b.addUsers(ctx, root, "mysql:x:999:999:MariaDB:/nonexistent:/bin/false\n", "mysql:x:999:\n")
		},
		finish: func(files v1.Layer) (v1.Image, error) {
			return assemble(files, v1.Config{User: "999:999", Env: []string{"PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8"}, Cmd: []string{"mariadbd"}})
		},
	})
}
