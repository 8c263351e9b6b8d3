package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/image"
)

// programImages are the images that hold one static program, by the program's name in
// BinDir.
var programImages = map[string]string{
	"pause":        "tripod.dev/pause:dev",
	"ledger-api":   "tripod.dev/ledger-api:dev",
	"register":     "tripod.dev/register:dev",
	"scribe":       "tripod.dev/scribe:dev",
	"coredns":      "tripod.dev/coredns:dev",
	"tripod-agent": "tripod.dev/agent:dev",
	"tripod-guard": "tripod.dev/guard:dev",
}

// renewed are the programs whose pods are replaced when their image is: a developer's
// `multikind up` runs what was just built. Databases keep running what they run.
var renewed = []string{"coredns", "ledger-api", "tripod-agent"}

// BuildImages fills the image cache below config's state root, as Up would.
func BuildImages(ctx context.Context, config Config, progress func(string)) error {
	config, err := config.withDefaults()
	if err != nil {
		return err
	}
	l := &Lab{root: config.StateRoot, state: state{BinDir: config.BinDir}, report: serially(progress)}
	if err := l.ensureToolbox(ctx); err != nil {
		return err
	}
	return l.withImages(ctx, func([]image.Archive) error { return nil })
}

// imagery makes the lab's images while the centers boot.
type imagery struct {
	lab      *Lab
	done     chan struct{}
	archives []image.Archive
}

func newImagery(l *Lab) *imagery { return &imagery{lab: l, done: make(chan struct{})} }

// make fills archives and closes done; after an error done stays open and the context
// of the waiting centers ends.
func (i *imagery) make(ctx context.Context) error {
	return i.lab.withImages(ctx, func(archives []image.Archive) error {
		i.archives = archives
		if err := i.hold(); err != nil {
			return err
		}
		for _, node := range i.lab.machines() {
			if err := i.lab.nodeStore(node.Name).initialize(ctx, i.lab.templateStore()); err != nil {
				return err
			}
		}
		close(i.done)
		return nil
	})
}

// withImages builds and unpacks the images that the cache lacks, and calls use while the cache is locked.
func (l *Lab) withImages(ctx context.Context, use func([]image.Archive) error) error {
	builder := l.imageBuilder()
	unlock, err := lock(ctx, builder.Cache, "images", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	var archives []image.Archive
	for program, reference := range programImages {
		path := filepath.Join(l.state.BinDir, program)
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue // buildPrograms has refused the ones that must exist
		}
		archive, err := image.Static(builder.Cache, reference, path)
		if err != nil {
			return err
		}
		archives = append(archives, archive)
	}
	postgresql, err := builder.PostgreSQL(ctx)
	if err != nil {
		return err
	}
	official, err := builder.Official(ctx, postgresql)
	if err != nil {
		return err
	}
	haproxy, err := builder.HAProxy(ctx)
	if err != nil {
		return err
	}
	archives = append(archives, postgresql, official, haproxy)
	if err := l.templateStore().update(ctx, archives); err != nil {
		return err
	}
	return use(archives)
}

func (l *Lab) imageBuilder() image.Builder {
	return image.Builder{Cache: filepath.Join(l.root, cacheName), Toolbox: l.state.Toolbox, Report: l.report}
}

// hold links the archives into the lab's own folder while the cache is locked: a lab with other
// programs removes them from the cache, perhaps before every center has imported them.
func (i *imagery) hold() error {
	folder := i.lab.path("images")
	if err := errors.Join(os.RemoveAll(folder), os.MkdirAll(folder, 0o755)); err != nil {
		return fmt.Errorf("make the lab's folder of images: %w", err)
	}
	for n, archive := range i.archives {
		i.archives[n].Path = filepath.Join(folder, filepath.Base(archive.Path))
		if err := os.Link(archive.Path, i.archives[n].Path); err != nil {
			return fmt.Errorf("hold image %s: %w", archive.Reference, err)
		}
	}
	return nil
}

// load starts the node's containerd, and imports what changed since its last import. It returns the
// references that had another content before.
func (i *imagery) load(ctx context.Context, b *box) ([]string, error) {
	select {
	case <-i.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := i.lab.ensure(ctx, b, b.plan.Runtime()); err != nil {
		return nil, err
	}
	store, socket := i.lab.nodeStore(b.plan.Name), b.root(center.ContainerdSocket)
	err := await(ctx, b, center.Containerd, "containerd to answer", func(ctx context.Context) error { return checkRuntime(ctx, socket) })
	if err != nil {
		return nil, err
	}
	var replaced []string
	for _, archive := range store.outdated(i.archives) {
		if store.key(archive) != "" {
			replaced = append(replaced, archive.Reference)
		}
		if err := store.add(ctx, socket, archive); err != nil {
			return nil, err
		}
	}
	return replaced, nil
}
