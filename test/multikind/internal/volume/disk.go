package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/toolbox/rootfs"
)

// diskSize is the capacity in bytes of a node's system disk. The image is a sparse file.
const diskSize = 64 << 30

// Disk is the system disk of a node.
type Disk struct {
	// Image is the host file that stores the file system.
	Image string
	// Node is the node's address.
	Node string
	// Toolbox has mke2fs.
	Toolbox rootfs.Root
}

// Attach returns a new loop device for the disk, and formats the disk on first use. It waits
// until the device of the previous boot is detached, because two mounts would corrupt the image.
func (d Disk) Attach(ctx context.Context) (*os.File, error) {
	if err := format(ctx, d.Toolbox, d.Image, diskSize); err != nil {
		return nil, err
	}
	image, err := os.OpenFile(d.Image, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("open disk image: %w", err)
	}
	defer image.Close()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for {
		// The loop device keeps the open file, and with it this lock.
		err := unix.Flock(int(image.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return attach(image, DeviceName("disk", d.Node))
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock %s: %w", d.Image, err)
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%s is still mounted; close the files and shells that use it on the host: %w", d.Image, ctx.Err())
		case <-ticker.C:
		}
	}
}

// format creates an ext4 image of size bytes, unless the image exists.
func format(ctx context.Context, toolbox rootfs.Root, image string, size int64) error {
	if _, err := os.Stat(image); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	fresh := image + ".new"
	if err := errors.Join(os.WriteFile(fresh, nil, 0o600), os.Truncate(fresh, size)); err != nil {
		return fmt.Errorf("create disk image: %w", err)
	}
	err := run(ctx, toolbox, "mke2fs", "-t", "ext4", "-q", "-m", "0", "-J", "size=64", "-E", "lazy_itable_init=1,lazy_journal_init=1", fresh)
	if err != nil {
		return err
	}
	return os.Rename(fresh, image)
}

func run(ctx context.Context, toolbox rootfs.Root, program string, arguments ...string) error {
	command := toolbox.Command(ctx, program, arguments...)
	command.Env = append(os.Environ(), "MKE2FS_CONFIG="+toolbox.Path("etc/mke2fs.conf"))
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("run %s: %w: %s", program, err, out)
	}
	return nil
}
