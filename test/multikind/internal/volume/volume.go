// Package volume gives a lab node ext4 file systems on loop devices: a system disk, and a
// volume that can be filled, failed and repaired while a database uses it. Both lose their
// unsynced writes in a power loss. The errors and losses that a database sees come from the
// kernel's own block layer and file system.
package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/multikind/machine"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

const (
	// size is the capacity in bytes. The image is a sparse file.
	size = 8 << 30
	// mountPoint is the file system's root on the node. Pods see only its subdirectory
	// "data", so they can neither see nor delete the filler.
	mountPoint = "/run/volume"
	filler     = mountPoint + "/filler"
)

// State is the condition of a volume.
type State string

// The states.
const (
	Unmounted State = "unmounted"
	Healthy   State = "healthy"
	Full      State = "full"
	Failed    State = "failed"
)

// Volume is the volume of one running node. Its methods must not run concurrently.
type Volume struct {
	// Image is the host file that stores the file system.
	Image string
	// Directory is where pods find the volume on the node.
	Directory string
	// Node is the node's address.
	Node string
	// PID is the host process ID of the node's init process.
	PID int
	// Toolbox has mke2fs and nsenter.
	Toolbox rootfs.Root
}

// State reads the volume's condition from the kernel.
func (v Volume) State() (State, error) {
	device, err := v.device()
	if errors.Is(err, errUnmounted) {
		return Unmounted, nil
	}
	if err != nil {
		return "", err
	}
	if failed, err := device.failed(); err != nil || failed {
		return Failed, err
	}
	if _, err := os.Stat(v.onNode(filler)); err == nil {
		return Full, nil
	}
	return Healthy, nil
}

// Fill allocates all free space. Writes that need a new block then fail with ENOSPC,
// also for root. Writes to blocks that are already allocated still succeed.
func (v Volume) Fill() error {
	if _, err := v.device(); err != nil {
		return err
	}
	file, err := os.OpenFile(v.onNode(filler), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("fill volume: %w", err)
	}
	defer file.Close()
	// ext4 keeps what it has allocated when it runs out of space.
	if err := unix.Fallocate(int(file.Fd()), 0, 0, size); err != nil && !errors.Is(err, unix.ENOSPC) {
		return fmt.Errorf("fill volume: %w", err)
	}
	return nil
}

// Fail makes every read and write of the block device fail with EIO. As with a real
// disk, cached pages can still be read, and ext4 aborts its journal at the next commit.
// Data that was synced before stays in the image.
func (v Volume) Fail() error {
	device, err := v.device()
	if err != nil {
		return err
	}
	return device.fail()
}

// Repair takes the volume from any state to Healthy, and formats it on first use. ext4
// cannot resume an aborted journal, so a failed volume is mounted again from a new device.
// Containers cannot see that mount, so Repair kills those of the node's processes that
// run in a container with the old one. The kubelet then restarts them.
func (v Volume) Repair(ctx context.Context, processes []int) error {
	state, err := v.State()
	if err != nil {
		return err
	}
	switch state {
	case Unmounted:
		err = v.mount(ctx)
	case Failed:
		err = v.replaceDevice(ctx, processes)
	}
	if err != nil {
		return err
	}
	if err := os.Remove(v.onNode(filler)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("free space on volume: %w", err)
	}
	if state == Healthy {
		return nil
	}
	// ext4 reuses freed blocks only after a journal commit.
	return run(ctx, v.Toolbox, "sync", "--file-system", v.onNode(mountPoint))
}

// mountScript mounts the device $1 at $2 and its data directory at $3. It mounts on top of
// a failed volume: after an unmount, a restarting container could find an empty directory.
const mountScript = `mkdir -p "$2" "$3"
mount -t ext4 -o ` + machine.DiskOptions + ` "$1" "$2"
mkdir -p "$2/data"
mount --bind "$2/data" "$3"
mount --make-private "$3"`

func (v Volume) mount(ctx context.Context) error {
	if err := format(ctx, v.Toolbox, v.Image, size); err != nil {
		return err
	}
	device, err := Attach(v.Image, DeviceName("volume", v.Node))
	if err != nil {
		return err
	}
	defer device.Close()
	out, err := machine.Command(ctx, v.Toolbox, v.PID, "sh", "-ec", mountScript, "sh", device.Name(), mountPoint, v.Directory).CombinedOutput()
	if err != nil {
		return fmt.Errorf("mount the volume at %s: %w: %s", v.Directory, err, out)
	}
	return nil
}

func (v Volume) replaceDevice(ctx context.Context, processes []int) error {
	old, err := v.device()
	if err != nil {
		return err
	}
	if err := v.mount(ctx); err != nil {
		return err
	}
	for _, pid := range processes {
		if mountNamespace(pid) == mountNamespace(v.PID) || !old.mountedBy(pid) {
			continue
		}
		if err := unix.Kill(pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("kill process %d, which uses the failed volume: %w", pid, err)
		}
	}
	return nil
}

var errUnmounted = errors.New("the volume is not mounted; run multikind up")

// device returns the loop device that is mounted at the volume's directory. It reads the
// mount table, because even stat may fail on a failed file system.
func (v Volume) device() (loopDevice, error) {
	table, err := mountTable(v.PID)
	if err != nil {
		return "", err
	}
	var newest loopDevice
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); fields[4] == v.Directory {
			newest = loopDevice(fields[2])
		}
	}
	if newest == "" {
		return "", errUnmounted
	}
	return newest, nil
}

// onNode returns the host's path to a file of the node.
func (v Volume) onNode(path string) string { return fmt.Sprintf("/proc/%d/root%s", v.PID, path) }

func mountTable(pid int) (string, error) {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", pid))
	if err != nil {
		return "", fmt.Errorf("read mount table: %w", err)
	}
	return string(table), nil
}

// mountNamespace identifies a process's mount namespace. It is empty after the process has exited.
func mountNamespace(pid int) string {
	name, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", pid))
	return name
}
