package rootfs

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// configurationVersion must be raised when this file changes what it writes.
const configurationVersion = 1

// files are what maintainer scripts or Debian's installer would write. The empty ones are mount points.
var files = map[string]string{
	"etc/passwd": "root:x:0:0:root:/root:/bin/bash\npostgres:x:999:999::/var/lib/postgresql:/bin/bash\n" +
		"mysql:x:998:998::/nonexistent:/bin/false\nnobody:x:65534:65534::/nonexistent:/bin/false\n",
	"etc/group":         "root:x:0:\ntty:x:5:\npostgres:x:999:\nmysql:x:998:\nnogroup:x:65534:\n",
	"etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
	"etc/hosts":         "127.0.0.1 localhost\n::1 localhost\n",
	"etc/resolv.conf":   "",
	certificates:        "",
}

const certificates = "etc/ssl/certs/ca-certificates.crt"

// links are what update-alternatives and postgresql-common would provide. One exists only if its target does.
var links = map[string]string{
	"usr/bin/awk":               "mawk",
	"usr/bin/cc":                "gcc",
	"usr/bin/pg_dump":           "../lib/postgresql/15/bin/pg_dump",
	"usr/bin/pg_isready":        "../lib/postgresql/15/bin/pg_isready",
	"usr/bin/psql":              "../lib/postgresql/15/bin/psql",
	"usr/sbin/iptables":         "iptables-nft",
	"usr/sbin/iptables-restore": "iptables-nft-restore",
	"usr/sbin/iptables-save":    "iptables-nft-save",
	"usr/sbin/ip6tables":        "ip6tables-nft",
}

// configure does the work of the maintainer scripts. It keeps existing files, which may be mounted.
func (r Root) configure(ctx context.Context) error {
	for _, directory := range []string{hostUsr, "etc/ssl", "etc/ssl/certs"} {
		if err := errors.Join(os.MkdirAll(r.Path(directory), 0o755), os.Chmod(r.Path(directory), 0o755)); err != nil {
			return err
		}
	}
	for name, content := range files {
		if _, err := os.Stat(r.Path(name)); err == nil {
			continue
		}
		partial := r.Path(name + ".partial")
		if err := errors.Join(os.WriteFile(partial, []byte(content), 0o644), os.Chmod(partial, 0o644), os.Rename(partial, r.Path(name))); err != nil {
			return err
		}
	}
	for name, target := range links {
		if _, err := os.Lstat(r.Path(filepath.Join(filepath.Dir(name), target))); err != nil {
			continue
		}
		if err := os.Symlink(target, r.Path(name)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return r.CacheLibraries(ctx, string(r))
}
