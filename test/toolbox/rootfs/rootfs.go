// Package rootfs is the toolbox: a Debian 12 file system of pinned packages in the user's cache
// directory. Lab nodes and tests see it in the place of the host's /usr and /etc, so the host's
// distribution does not matter and nothing is installed on it.
package rootfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/toolbox/debian"
)

// Root is the directory of a toolbox.
type Root string

// sets are all that a toolbox can hold. A toolbox gets a new directory when one of their pins changes.
var sets = []debian.Set{debian.Lab, debian.Compiler, debian.Tests, debian.Peers, debian.Emulator}

// Ensure returns the toolbox, after it has unpacked the lab's set and the extra ones where they are missing.
func (c Cache) Ensure(ctx context.Context, report func(string), extra ...debian.Set) (Root, error) {
	for _, set := range extra {
		if !slices.Contains(sets, set) {
			return "", fmt.Errorf("the toolbox has no set %q, only %v", set, sets)
		}
	}
	all, err := debian.Pinned(runtime.GOARCH, sets...)
	if err != nil {
		return "", err
	}
	wanted, err := debian.Pinned(runtime.GOARCH, append(extra, debian.Lab)...)
	if err != nil {
		return "", err
	}
	root := Root(filepath.Join(string(c), fmt.Sprintf("toolbox-%d-%s", configurationVersion, debian.Digest(all)[:12])))
	if !slices.ContainsFunc(wanted, root.lacks) {
		return root, nil
	}
	unlock, err := root.lock()
	if err != nil {
		return "", fmt.Errorf("lock the toolbox: %w", err)
	}
	defer unlock()
	if missing := slices.DeleteFunc(wanted, func(p debian.Package) bool { return !root.lacks(p) }); len(missing) > 0 {
		report(fmt.Sprintf("unpacking %d Debian packages into %s", len(missing), root))
		err = errors.Join(root.add(ctx, c.Archive(ctx, report), missing), c.ReturnToOwner())
	}
	return root, err
}

// Path returns the host's path of a file in the toolbox.
func (r Root) Path(name string) string { return filepath.Join(string(r), name) }

func (r Root) marker(p debian.Package) string { return r.Path("unpacked/" + p.Name) }

func (r Root) lacks(p debian.Package) bool {
	_, err := os.Stat(r.marker(p))
	return err != nil
}

// add marks the packages last, so that an interrupted call is repeated.
func (r Root) add(ctx context.Context, archive *debian.Archive, packages []debian.Package) error {
	if err := archive.Unpack(ctx, string(r), packages); err != nil {
		return err
	}
	if err := r.configure(ctx); err != nil {
		return fmt.Errorf("configure the toolbox: %w", err)
	}
	for _, p := range packages {
		if err := os.WriteFile(r.marker(p), nil, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (r Root) lock() (unlock func(), err error) {
	if err := os.MkdirAll(r.Path("unpacked"), 0o755); err != nil {
		return nil, err
	}
	directory, err := os.Open(string(r))
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(directory.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, directory.Close())
	}
	return func() { _ = directory.Close() }, nil
}

// Command prepares a program of the toolbox to run in the caller's mount namespace. The toolbox's own
// dynamic loader starts it, so the host's libraries are not used.
func (r Root) Command(ctx context.Context, program string, arguments ...string) *exec.Cmd {
	libraries, loader := r.Path("usr/lib/x86_64-linux-gnu"), "ld-linux-x86-64.so.2"
	if runtime.GOARCH == "arm64" {
		libraries, loader = r.Path("usr/lib/aarch64-linux-gnu"), "ld-linux-aarch64.so.1"
	}
	path := r.Path("usr/bin/" + program)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		path = r.Path("usr/sbin/" + program)
	}
	return exec.CommandContext(ctx, filepath.Join(libraries, loader), append([]string{"--library-path", libraries, path}, arguments...)...)
}

// CacheLibraries writes /etc/ld.so.cache in another tree of unpacked packages, or in the toolbox.
func (r Root) CacheLibraries(ctx context.Context, tree string) error {
	// ldconfig is a static program.
	if out, err := exec.CommandContext(ctx, r.Path("usr/sbin/ldconfig"), "-r", tree).CombinedOutput(); err != nil {
		return fmt.Errorf("run ldconfig: %w: %s", err, out)
	}
	return nil
}
