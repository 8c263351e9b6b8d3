package image

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// These images add a layer to PostgreSQLReference, and have the VOLUME, user, directories and locale
// of the images that people run. tripodctl protect is tested on them.
const (
	// OfficialReference is laid out like docker.io/library/postgres:15, and also has pgBackRest.
	OfficialReference = "tripod.dev/postgres:15"
	// BitnamiReference is laid out like docker.io/bitnami/postgresql:15.
	BitnamiReference = "tripod.dev/bitnami-postgresql:15"
)

var (
	//go:embed official-entrypoint.sh
	officialEntrypoint string
	//go:embed bitnami-entrypoint.sh
	bitnamiEntrypoint string
)

// layout is what an image adds to PostgreSQLReference.
type layout struct {
	reference string
	// packages are extracted without their dependencies, which the base image has.
	packages    []string
	directories map[string]os.FileMode
	links       map[string]string
	// files are executable or not by their first line.
	files  map[string]string
	config v1.Config
}

// Official makes OfficialReference from the archive that PostgreSQL returned.
func Official(ctx context.Context, cache string, base Archive) (Archive, error) {
	const data = "/var/lib/postgresql/data"
	return layout{
		reference:   OfficialReference,
		packages:    []string{"gosu", "libbz2-1.0", "locales", "pgbackrest"},
		directories: map[string]os.FileMode{data: 0o777 | os.ModeSticky, "/var/lib/postgresql": 0o777 | os.ModeSticky},
		files:       map[string]string{"/usr/local/bin/docker-entrypoint.sh": officialEntrypoint},
		config: v1.Config{
			Env:        []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:" + postgresqlPrograms, "LANG=en_US.utf8", "PGDATA=" + data},
			Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"postgres"},
			Volumes: map[string]struct{}{data: {}}, StopSignal: "SIGINT",
		},
	}.build(ctx, cache, base)
}

// Bitnami makes BitnamiReference from the archive that PostgreSQL returned.
func Bitnami(ctx context.Context, cache string, base Archive) (Archive, error) {
	const home, entrypoint = "/opt/bitnami/postgresql", "/opt/bitnami/scripts/postgresql/entrypoint.sh"
	return layout{
		reference:   BitnamiReference,
		packages:    []string{"libnss-wrapper", "locales"},
		directories: map[string]os.FileMode{"/bitnami/postgresql": 0o775, home + "/conf": 0o775, home + "/tmp": 0o775},
		links:       map[string]string{home + "/bin": postgresqlPrograms},
		files:       map[string]string{entrypoint: bitnamiEntrypoint, "/etc/passwd": "root:x:0:0:root:/root:/bin/bash\n", "/etc/group": "root:x:0:\n"},
		config: v1.Config{
			User: "1001", Env: []string{"PATH=" + home + "/bin:/usr/sbin:/usr/bin", "LANG=en_US.UTF-8", "HOME=/"},
			Entrypoint: []string{entrypoint}, Volumes: map[string]struct{}{"/bitnami/postgresql": {}, "/docker-entrypoint-initdb.d": {}},
		},
	}.build(ctx, cache, base)
}

func (l layout) build(ctx context.Context, cache string, base Archive) (Archive, error) {
	// The base image's key changes with the C library, and so with the locales.
	sum := sha256.Sum256(fmt.Append(nil, "layout 1", base.Key, l))
	return cached(cache, l.reference, hex.EncodeToString(sum[:]), func() (v1.Image, error) {
		content, err := l.layerContent(ctx, cache)
		if err != nil {
			return nil, err
		}
		added, err := layer(content)
		if err != nil {
			return nil, err
		}
		image, err := tarball.ImageFromPath(base.Path, nil)
		if err == nil {
			image, err = mutate.AppendLayers(image, added)
		}
		if err != nil {
			return nil, err
		}
		return mutate.Config(image, l.config)
	})
}

func (l layout) layerContent(ctx context.Context, cache string) ([]byte, error) {
	work, err := os.MkdirTemp(cache, "packages-")
	if err != nil {
		return nil, fmt.Errorf("create a working directory: %w", err)
	}
	defer os.RemoveAll(work)
	root := filepath.Join(work, "root")
	if err := unpack(ctx, work, root, l.packages); err != nil {
		return nil, err
	}
	sources := filepath.Join(root, "usr/share/i18n")
	errs := []error{os.MkdirAll(filepath.Join(root, "usr/lib/locale"), 0o755)}
	localedef := exec.CommandContext(ctx, "localedef", "-i", "en_US", "-f", "UTF-8", filepath.Join(root, "usr/lib/locale/en_US.utf8"))
	localedef.Env = append(os.Environ(), "I18NPATH="+sources)
	if out, err := localedef.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("compile the locale en_US: %w: %s", err, out)
	}
	// The base image's library cache stays in force.
	errs = append(errs, os.RemoveAll(sources), os.RemoveAll(filepath.Join(root, "etc/ld.so.cache")))
	for path, mode := range l.directories {
		errs = append(errs, os.MkdirAll(filepath.Join(root, path), 0o755), os.Chmod(filepath.Join(root, path), mode))
	}
	for path, target := range l.links {
		errs = append(errs, os.Symlink(target, filepath.Join(root, path)))
	}
	for path, content := range l.files {
		mode := os.FileMode(0o644)
		if content[0] == '#' {
			mode = 0o755
		}
		errs = append(errs, os.MkdirAll(filepath.Dir(filepath.Join(root, path)), 0o755), os.WriteFile(filepath.Join(root, path), []byte(content), mode))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("lay out %s: %w", l.reference, err)
	}
	return pack(root)
}
