package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/multikind/image"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

// imageStore is the root directory of a containerd: a node's, or the template in the cache from which
// new nodes start. The images are thus unpacked once, and not once per node.
type imageStore struct {
	directory string
	toolbox   rootfs.Root
}

// templateConfig leaves out the plugins that would probe or change the host.
const templateConfig = `version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs",
  "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
`

// storeDatabases are the only files that containerd changes in place.
var storeDatabases = []string{"io.containerd.metadata.v1.bolt/meta.db", "io.containerd.snapshotter.v1.overlayfs/metadata.db"}

func (l *Lab) templateStore() imageStore {
	return imageStore{filepath.Join(l.root, cacheName, "containerd"), l.state.Toolbox}
}

func (l *Lab) nodeStore(node string) imageStore {
	return imageStore{l.path(node, "lib", "containerd"), l.state.Toolbox}
}

func (s imageStore) keyFile(archive image.Archive) string {
	return filepath.Join(s.directory, "tripod-image-keys", filepath.Base(archive.Reference))
}

// key identifies the content that the store has under the archive's reference. It is empty if there is none.
func (s imageStore) key(archive image.Archive) string {
	key, _ := os.ReadFile(s.keyFile(archive)) // an unreadable key only repeats the import
	return string(key)
}

// outdated returns the archives that the store lacks or has with another content.
func (s imageStore) outdated(archives []image.Archive) []image.Archive {
	return slices.DeleteFunc(slices.Clone(archives), func(a image.Archive) bool { return s.key(a) == a.Key })
}

// add imports an archive through the containerd that serves the store at socket.
func (s imageStore) add(ctx context.Context, socket string, archive image.Archive) error {
	naming := []string{"--digests=false"}
	if archive.Reference == image.OfficialReference { // as if pulled from a registry, it is also known by its digest
		repository, _, _ := strings.Cut(archive.Reference, ":")
		naming = []string{"--digests", "--base-name", repository}
	}
	if err := s.ctr(ctx, socket, slices.Concat([]string{"images", "import"}, naming, []string{archive.Path})...); err != nil {
		return fmt.Errorf("import %s: %w", archive.Reference, err)
	}
	return replaceFile(s.keyFile(archive), []byte(archive.Key), 0o644)
}

func (s imageStore) ctr(ctx context.Context, socket string, arguments ...string) error {
	command := s.toolbox.Command(ctx, "ctr", append([]string{"--address", socket, "--namespace", "k8s.io"}, arguments...)...)
	// A lab whose multikind is killed must not keep an import waiting.
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// update brings a store that no containerd serves up to date.
func (s imageStore) update(ctx context.Context, archives []image.Archive) error {
	if archives = s.outdated(archives); len(archives) == 0 {
		return nil
	}
	return s.serve(ctx, func(ctx context.Context, socket string) error {
		for _, archive := range archives {
			if s.key(archive) != "" { // without --sync the old content would outlive this containerd
				if err := errors.Join(os.Remove(s.keyFile(archive)), s.ctr(ctx, socket, "images", "remove", "--sync", archive.Reference)); err != nil {
					return fmt.Errorf("remove the old %s: %w", archive.Reference, err)
				}
			}
			if err := s.add(ctx, socket, archive); err != nil {
				return err
			}
		}
		return nil
	})
}

// serve runs a containerd on the store for the duration of use.
func (s imageStore) serve(ctx context.Context, use func(ctx context.Context, socket string) error) error {
	state, err := os.MkdirTemp("", "tripod-images-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(state)
	config, socket := filepath.Join(state, "config.toml"), filepath.Join(state, "containerd.sock")
	if err := os.WriteFile(config, []byte(templateConfig), 0o600); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var log bytes.Buffer
	daemon := s.toolbox.Command(ctx, "containerd", "--config", config, "--root", s.directory, "--state", state, "--address", socket, "--log-level", "error")
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Unshareflags: syscall.CLONE_NEWNS}
	daemon.Stderr = &log
	if err := daemon.Start(); err != nil {
		return fmt.Errorf("start containerd: %w", err)
	}
	ended := make(chan struct{})
	go func() { _ = daemon.Wait(); stop(); close(ended) }()
	err = wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, func(context.Context) (bool, error) {
		_, err := os.Stat(socket)
		return err == nil, nil
	})
	if err == nil {
		err = use(ctx, socket)
	}
	stop()
	if <-ended; err != nil {
		return fmt.Errorf("unpack the images into %s: %w; containerd's log: %s", s.directory, err, &log)
	}
	return nil
}

// initialize creates a missing store from hard links to the template's files.
func (s imageStore) initialize(ctx context.Context, template imageStore) error {
	if _, err := os.Stat(s.directory); err == nil {
		return nil
	}
	partial := s.directory + ".new"
	if err := errors.Join(os.RemoveAll(partial), os.MkdirAll(filepath.Dir(partial), 0o755)); err != nil {
		return err
	}
	if out, err := s.toolbox.Command(ctx, "cp", "--archive", "--link", template.directory, partial).CombinedOutput(); err != nil {
		return fmt.Errorf("link the images into %s: %w: %s", partial, err, out)
	}
	for _, name := range storeDatabases {
		content, err := os.ReadFile(filepath.Join(template.directory, name))
		if err == nil {
			err = replaceFile(filepath.Join(partial, name), content, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return os.Rename(partial, s.directory)
}
