package image

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/test/toolbox/debian"
)

// The images that the MCS conformance suite names. The lab builds stand-ins, and pulls nothing.
const (
	SocatReference    = "docker.io/alpine/socat:1.7.4.4"
	NetshootReference = "docker.io/nicolaka/netshoot:v0.15"
)

// NetworkTools makes an image with a shell, socat, nc and nslookup.
func (b Builder) NetworkTools(ctx context.Context, reference string) (Archive, error) {
	return b.build(ctx, packageImage{
		reference: reference, set: debian.NetworkToolsImage,
		adapt: func(root string) error {
			return errors.Join(
				os.Symlink("mawk", filepath.Join(root, "usr/bin/awk")),
				os.Symlink("nc.openbsd", filepath.Join(root, "usr/bin/nc")),
				b.addUsers(ctx, root, "", ""),
			)
		},
		finish: func(files v1.Layer) (v1.Image, error) {
			return assemble(files, v1.Config{Env: []string{"PATH=/usr/sbin:/usr/bin"}, Cmd: []string{"sh"}})
		},
	})
}
