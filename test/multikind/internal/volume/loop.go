package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// failedSize is the capacity in bytes of a failed device. It is less than one file system
// block, so the block layer rejects every request. Zero would mean "no limit".
const failedSize = 512

// loopDevice is a loop device's MAJOR:MINOR.
type loopDevice string

// Attach returns a new, named loop device for image. The kernel detaches it when the returned file
// is closed and its last mount is gone, so a node that loses power leaves no device behind.
// mount(8) cannot do this for a repair: it refuses an image that a failed device still has.
func Attach(image, name string) (*os.File, error) {
	backing, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("open volume image: %w", err)
	}
	defer backing.Close()
	return attach(backing, name)
}

func attach(backing *os.File, name string) (*os.File, error) {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, fmt.Errorf("find a free loop device: %w", err)
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	copy(config.Info.File_name[:], name)
	for {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		device, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
		if err != nil {
			return nil, fmt.Errorf("open loop device: %w", err)
		}
		if err = unix.IoctlLoopConfigure(int(device.Fd()), &config); err == nil {
			defer device.Close()
			// A kernel without CONFIG_BLK_DEV_WRITE_MOUNTED does not mount a device that is open for writing.
			return os.Open(device.Name())
		}
		_ = device.Close()
		// EBUSY means that another node took the device first.
		if !errors.Is(err, unix.EBUSY) {
			return nil, fmt.Errorf("attach %s to %s: %w", backing.Name(), device.Name(), err)
		}
	}
}

func (d loopDevice) sysfs() string { return "/sys/dev/block/" + string(d) }

func (d loopDevice) open(flag int) (*os.File, error) {
	target, err := os.Readlink(d.sysfs())
	if err != nil {
		return nil, fmt.Errorf("find loop device: %w", err)
	}
	return os.OpenFile("/dev/"+filepath.Base(target), flag, 0)
}

// name returns the name that Attach gave the device. It is empty for a device that cannot be
// opened, as may be the case for the host's devices in a container.
func (d loopDevice) name() string {
	device, err := d.open(os.O_RDONLY)
	if err != nil {
		return ""
	}
	defer device.Close()
	info, err := unix.IoctlLoopGetStatus64(int(device.Fd()))
	if err != nil {
		return ""
	}
	return unix.ByteSliceToString(info.File_name[:])
}

func (d loopDevice) fail() error {
	device, err := d.open(os.O_RDWR)
	if err != nil {
		return err
	}
	defer device.Close()
	return SetFailed(device, true)
}

// SetFailed makes a loop device reject every request, or serve requests again.
func SetFailed(device *os.File, failed bool) error {
	info, err := unix.IoctlLoopGetStatus64(int(device.Fd()))
	if err == nil {
		if info.Sizelimit = 0; failed {
			info.Sizelimit = failedSize
		}
		err = unix.IoctlLoopSetStatus64(int(device.Fd()), info)
	}
	if err != nil {
		return fmt.Errorf("resize %s: %w", device.Name(), err)
	}
	return nil
}

func (d loopDevice) failed() (bool, error) {
	limit, err := os.ReadFile(d.sysfs() + "/loop/sizelimit")
	if err != nil {
		return false, fmt.Errorf("read size limit of loop device: %w", err)
	}
	return strings.TrimSpace(string(limit)) != "0", nil
}

// mountedBy reports whether the device is in a process's mount table. A process that has
// exited has no mounts.
func (d loopDevice) mountedBy(pid int) bool {
	table, _ := mountTable(pid)
	return strings.Contains(table, " "+string(d)+" ")
}
