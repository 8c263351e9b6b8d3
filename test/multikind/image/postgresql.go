package image

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/test/toolbox/debian"
)

// PostgreSQLReference is the lab's PostgreSQL image.
const PostgreSQLReference = "tripod.dev/postgresql:15"

// PostgreSQLUser is the uid and gid that PostgreSQL runs under in the image.
const PostgreSQLUser = 999

const postgresqlPrograms = "/usr/lib/postgresql/15/bin"

// postgresqlFolders belong to PostgreSQL's user.
var postgresqlFolders = []string{"var/lib/postgresql", "run/postgresql"}

// PostgreSQL makes the image PostgreSQLReference.
func (b Builder) PostgreSQL(ctx context.Context) (Archive, error) {
	return b.build(ctx, packageImage{
		reference: PostgreSQLReference, set: debian.PostgreSQLImage,
		adapt: func(root string) error {
			for _, path := range postgresqlFolders {
				if err := os.MkdirAll(filepath.Join(root, path), 0o755); err != nil {
					return err
				}
			}
			return b.addUsers(ctx, root, fmt.Sprintf("postgres:x:%d:%[1]d:PostgreSQL:/var/lib/postgresql:/bin/bash\n", PostgreSQLUser),
				fmt.Sprintf("postgres:x:%d:\n", PostgreSQLUser))
		},
		finish: func(files v1.Layer) (v1.Image, error) {
			return assemble(files, v1.Config{
				User:       fmt.Sprintf("%d:%[1]d", PostgreSQLUser),
				Env:        []string{"PATH=" + postgresqlPrograms + ":/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", "PGDATA=/var/lib/postgresql/data"},
				Cmd:        []string{"postgres"},
				WorkingDir: "/var/lib/postgresql",
			})
		},
	})
}
