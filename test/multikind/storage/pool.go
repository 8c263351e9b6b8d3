package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/multikind/internal/san"
)

// diskBytes is the size of a pool. Its file is sparse.
const diskBytes = 32 << 30

// Folders of a pool.
const (
	volumesDir   = "volumes"
	snapshotsDir = "snapshots"
	setsDir      = "sets"
)

// Pool is one center's array. Its methods are safe for concurrent use.
type Pool struct {
	// SAN serves the volumes whose handles begin with san.Prefix. It may be nil, and is set before the pool is used.
	SAN *san.SAN

	root string

	// mu is held for every short change of the pool, and never during a transfer.
	mu   sync.Mutex
	sets map[string]*set
}

// MountDisk mounts the file folder/disk at folder/pool and returns that path. It makes the
// file system the first time. The loop device goes with the last mount, so a power cut
// leaves none behind.
func MountDisk(ctx context.Context, folder string) (string, error) {
	disk, root := filepath.Join(folder, "disk"), filepath.Join(folder, "pool")
	if err := os.MkdirAll(root, 0o755); err != nil {
		return "", fmt.Errorf("make the pool's folder: %w", err)
	}
	if run(ctx, "mountpoint", "--quiet", root) == nil {
		return root, nil
	}
	if !exists(disk) {
		if err := format(ctx, disk); err != nil {
			return "", err
		}
	}
	// Without noatime a volume that was only read would differ from its snapshot.
	return root, run(ctx, "mount", "-t", "btrfs", "-o", "loop,noatime", disk, root)
}

func format(ctx context.Context, disk string) error {
	fresh := disk + ".new"
	if err := errors.Join(os.WriteFile(fresh, nil, 0o600), os.Truncate(fresh, diskBytes)); err != nil {
		return fmt.Errorf("make the disk: %w", err)
	}
	if err := run(ctx, "mkfs.btrfs", "--quiet", "--metadata", "single", fresh); err != nil {
		return err
	}
	return os.Rename(fresh, disk)
}

// OpenPool opens the pool at root, a mounted btrfs.
func OpenPool(root string) (*Pool, error) {
	for _, folder := range []string{volumesDir, snapshotsDir, setsDir} {
		if err := os.MkdirAll(filepath.Join(root, folder), 0o755); err != nil {
			return nil, fmt.Errorf("open the pool: %w", err)
		}
	}
	p := &Pool{root: root, sets: map[string]*set{}}
	return p, p.loadSets()
}

// VolumePath is the folder with a volume's files.
func (p *Pool) VolumePath(id string) string { return filepath.Join(p.root, volumesDir, id) }

func (p *Pool) snapshotPath(id string) string { return filepath.Join(p.root, snapshotsDir, id) }

// contentLocked is where the newest state of a volume lies: a secondary's is in the
// last point that it received.
func (p *Pool) contentLocked(id string) string {
	if s, claim := p.setOfLocked(id); s != nil && s.Received {
		return s.pointPath(s.newest(), claim)
	}
	return p.VolumePath(id)
}

func (p *Pool) setOfLocked(id string) (_ *set, claim string) {
	for _, s := range p.sets {
		for claim, volume := range s.Volumes {
			if volume == id {
				return s, claim
			}
		}
	}
	return nil, ""
}

func (p *Pool) isLUN(id string) bool { return p.SAN != nil && strings.HasPrefix(id, san.Prefix) }

// snapshotLUN stores the files of a LUN as a snapshot of this pool.
func (p *Pool) snapshotLUN(ctx context.Context, id, path string) error {
	if err := run(ctx, "btrfs", "subvolume", "create", path); err != nil {
		return err
	}
	if err := p.SAN.Export(ctx, id, path); err != nil {
		return errors.Join(err, remove(context.WithoutCancel(ctx), path))
	}
	return nil
}

// syncFilesystem makes everything in the pool durable, as an array does before it acknowledges a change.
func syncFilesystem(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(file.Fd())), file.Close())
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func snapshot(ctx context.Context, from, to string) error {
	return run(ctx, "btrfs", "subvolume", "snapshot", "-r", from, to)
}

func clone(ctx context.Context, from, to string) error {
	return run(ctx, "btrfs", "subvolume", "snapshot", from, to)
}

func remove(ctx context.Context, subvolume string) error {
	if !exists(subvolume) {
		return nil
	}
	return run(ctx, "btrfs", "subvolume", "delete", subvolume)
}

func setWritable(ctx context.Context, subvolume string, writable bool) error {
	return run(ctx, "btrfs", "property", "set", "-ts", subvolume, "ro", fmt.Sprint(!writable))
}

func run(ctx context.Context, argv ...string) error { return pipe(ctx, nil, nil, argv...) }

func pipe(ctx context.Context, in io.Reader, out io.Writer, argv ...string) error {
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	var complaint bytes.Buffer
	command.Stdin, command.Stdout, command.Stderr = in, out, &complaint
	if err := command.Run(); err != nil {
		return fmt.Errorf("run %s: %w: %s", strings.Join(argv, " "), err, bytes.TrimSpace(complaint.Bytes()))
	}
	return nil
}

// mirrors is true for a volume of a set, also while a promotion replaces its subvolume.
func (p *Pool) mirrors(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, _ := p.setOfLocked(id)
	return s != nil
}

// LacksBtrfs reports whether MountDisk failed because the kernel has no btrfs, as on RHEL.
func LacksBtrfs(err error) bool {
	return err != nil && strings.Contains(err.Error(), "unknown filesystem type")
}
