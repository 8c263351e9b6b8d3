package image

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// MariaDBReference is the lab's MariaDB image.
const MariaDBReference = "tripod.dev/mariadb:10.11"

// mariadbWanted are the packages of the image; mariadb-install-db is a shell script.
var mariadbWanted = []string{"mariadb-server-core", "mariadb-client", "base-files", "bash", "coreutils", "dash", "grep", "hostname", "libc-bin", "sed", "tzdata"}

const (
	mariadbUsers  = "root:x:0:0:root:/root:/bin/bash\nmysql:x:999:999:MariaDB:/nonexistent:/bin/false\n"
	mariadbGroups = "root:x:0:\nmysql:x:999:\n"
)

// MariaDB makes the image from the Debian packages that apt would install now.
func MariaDB(ctx context.Context, cache string) (Archive, error) {
	packages, err := closure(ctx, mariadbWanted)
	if err == nil {
		packages, err = versions(ctx, packages)
	}
	if err != nil {
		return Archive{}, fmt.Errorf("find packages of MariaDB: %w", err)
	}
	sum := sha256.Sum256(fmt.Append(nil, recipe, mariadbUsers, packages))
	return cached(cache, MariaDBReference, hex.EncodeToString(sum[:]), func() (v1.Image, error) {
		content, err := mariadbFiles(ctx, cache, packages)
		if err != nil {
			return nil, err
		}
		files, err := layer(content)
		if err != nil {
			return nil, err
		}
		return assemble(files, v1.Config{User: "999:999", Env: []string{"PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8"}, Cmd: []string{"mariadbd"}})
	})
}

func mariadbFiles(ctx context.Context, cache string, packages []string) ([]byte, error) {
	folder, err := os.MkdirTemp(cache, "packages-")
	if err != nil {
		return nil, fmt.Errorf("make folder: %w", err)
	}
	defer os.RemoveAll(folder)
	root := filepath.Join(folder, "root")
	if err := unpack(ctx, folder, root, packages); err != nil {
		return nil, err
	}
	for path, content := range map[string]string{"etc/passwd": mariadbUsers, "etc/group": mariadbGroups} {
		if err := os.WriteFile(filepath.Join(root, path), []byte(content), 0o644); err != nil {
			return nil, fmt.Errorf("add user: %w", err)
		}
	}
	return pack(root)
}
