package image

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"tripod.dev/tripod/test/toolbox/debian"
	"tripod.dev/tripod/test/toolbox/rootfs"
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
	reference   string
	packages    debian.Set
	directories map[string]os.FileMode
	links       map[string]string
	// files are executable or not by their first line.
	files  map[string]string
	config v1.Config
}

// Official makes OfficialReference from the archive that PostgreSQL returned.
func (b Builder) Official(ctx context.Context, base Archive) (Archive, error) {
	const data = "/var/lib/postgresql/data"
	return layout{
		reference:   OfficialReference,
		packages:    debian.OfficialLayer,
		directories: map[string]os.FileMode{data: 0o777 | os.ModeSticky, "/var/lib/postgresql": 0o777 | os.ModeSticky},
		files:       map[string]string{"/usr/local/bin/docker-entrypoint.sh": officialEntrypoint},
		config: v1.Config{
			Env:        []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:" + postgresqlPrograms, "LANG=en_US.utf8", "PGDATA=" + data},
			Entrypoint: []string{"docker-entrypoint.sh"}, Cmd: []string{"postgres"},
			Volumes: map[string]struct{}{data: {}}, StopSignal: "SIGINT",
		},
	}.build(ctx, b, base)
}

// Bitnami makes BitnamiReference from the archive that PostgreSQL returned.
func (b Builder) Bitnami(ctx context.Context, base Archive) (Archive, error) {
	const home, entrypoint = "/opt/bitnami/postgresql", "/opt/bitnami/scripts/postgresql/entrypoint.sh"
	return layout{
		reference:   BitnamiReference,
		packages:    debian.BitnamiLayer,
		directories: map[string]os.FileMode{"/bitnami/postgresql": 0o775, home + "/conf": 0o775, home + "/tmp": 0o775},
		links:       map[string]string{home + "/bin": postgresqlPrograms},
		files:       map[string]string{entrypoint: bitnamiEntrypoint, "/etc/passwd": "root:x:0:0:root:/root:/bin/bash\n", "/etc/group": "root:x:0:\n"},
		config: v1.Config{
			User: "1001", Env: []string{"PATH=" + home + "/bin:/usr/sbin:/usr/bin", "LANG=en_US.UTF-8", "HOME=/"},
			Entrypoint: []string{entrypoint}, Volumes: map[string]struct{}{"/bitnami/postgresql": {}, "/docker-entrypoint-initdb.d": {}},
		},
	}.build(ctx, b, base)
}

func (l layout) build(ctx context.Context, b Builder, base Archive) (Archive, error) {
	return b.build(ctx, packageImage{
		// The base image's key changes with the C library, and so with the locales.
		reference: l.reference, set: l.packages, inputs: fmt.Sprint(base.Key, l),
		adapt: func(root string) error { return l.apply(ctx, b.Toolbox, root) },
		finish: func(added v1.Layer) (v1.Image, error) {
			image, err := tarball.ImageFromPath(base.Path, nil)
			if err == nil {
				image, err = mutate.AppendLayers(image, added)
			}
			if err != nil {
				return nil, err
			}
			return mutate.Config(image, l.config)
		},
	})
}

func (l layout) apply(ctx context.Context, toolbox rootfs.Root, root string) error {
	sources := filepath.Join(root, "usr/share/i18n")
	errs := []error{os.MkdirAll(filepath.Join(root, "usr/lib/locale"), 0o755)}
	localedef := toolbox.Command(ctx, "localedef", "-i", "en_US", "-f", "UTF-8", filepath.Join(root, "usr/lib/locale/en_US.utf8"))
	localedef.Env = append(os.Environ(), "I18NPATH="+sources)
	if out, err := localedef.CombinedOutput(); err != nil {
		return fmt.Errorf("compile the locale en_US: %w: %s", err, out)
	}
	errs = append(errs, os.RemoveAll(sources))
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
		return fmt.Errorf("lay out %s: %w", l.reference, err)
	}
	return nil
}
