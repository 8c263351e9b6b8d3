package volume

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

const (
	// loopMajor is the major number of all loop devices.
	loopMajor = 7
	// These are EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH from linux/ext4.h.
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// DeviceName returns the name of a loop device that belongs to the node with that address.
func DeviceName(purpose, node string) string { return purpose + "@" + node }

// Filesystem is an ext4 file system that a node has mounted from one of its own loop devices.
type Filesystem struct {
	device loopDevice
	// root is the host's path to one of its mount points.
	root string
}

// Filesystems returns those of a node: its disk, its volume and its LUNs. pid is the host process ID of
// the node's init process. A node also sees the host's file systems, so only the device's name identifies its own.
func Filesystems(pid int, node string) ([]Filesystem, error) {
	table, err := mountTable(pid)
	if err != nil {
		return nil, err
	}
	mounts, err := mountinfo.GetMountsFromReader(strings.NewReader(table), mountinfo.FSTypeFilter("ext4"))
	if err != nil {
		return nil, fmt.Errorf("parse mount table: %w", err)
	}
	var found []Filesystem
	for _, mount := range mounts {
		device := loopDevice(fmt.Sprintf("%d:%d", mount.Major, mount.Minor))
		if mount.Major != loopMajor || slices.ContainsFunc(found, func(f Filesystem) bool { return f.device == device }) {
			continue
		}
		if strings.HasSuffix(device.name(), DeviceName("", node)) {
			found = append(found, Filesystem{device: device, root: fmt.Sprintf("/proc/%d/root%s", pid, mount.Mountpoint)})
		}
	}
	return found, nil
}

// Device returns MAJOR:MINOR of the file system's loop device.
func (f Filesystem) Device() string { return string(f.device) }

// Crash stops the file system as a power loss does. It writes neither its dirty pages nor its
// running journal transaction, now or at the unmount. The next mount replays the journal.
func (f Filesystem) Crash() error {
	if failed, err := f.device.failed(); err != nil || failed {
		return err // a failed device accepts no writes anyway
	}
	root, err := os.Open(f.root)
	if err != nil {
		return fmt.Errorf("shut down file system: %w", err)
	}
	defer root.Close()
	// The ioctl must never reach another file system, such as the host's, that was mounted over this one.
	var stat unix.Stat_t
	if err := unix.Fstat(int(root.Fd()), &stat); err != nil || fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev)) != f.Device() {
		return errors.Join(err, fmt.Errorf("shut down file system: %s is not on the device %s", f.root, f.device))
	}
	if err := unix.IoctlSetPointerInt(int(root.Fd()), ext4Shutdown, ext4NoLogFlush); err != nil {
		return fmt.Errorf("shut down the file system at %s: %w", f.root, err)
	}
	return nil
}
